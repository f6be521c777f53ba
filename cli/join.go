package cli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"weir/cli/console"
	"weir/cli/internal/remote"
	"weir/keys"
	"weir/service"
	"weir/service/agent"
	"weir/service/member"
)

type joinCmd struct {
	Invitation member.Invitation `arg:"" optional:"" help:"The invitation printed by weir invite, in quotes; needed only the first time."`
	logFlags
}

func (joinCmd) Help() string {
	return `Makes this machine a site of a service, and keeps running: it starts a worker for each run that the site takes part in. It
makes only outbound connections, to one port, through the proxy in HTTPS_PROXY if that is set.

The first time, it writes site.yaml in ~/.weir/site, or in $WEIR_SERVICE/site. That file sets whose programs may run, in which
sandbox, and what data may leave the site. By default nothing runs until you approve it with weir allow.

Ctrl-C or SIGTERM stops this command but not its workers: the next weir join adopts them.

Examples:

  weir join 'https://srv1.example.org:443/#st-mary.SECRET.KEY'
  weir join`
}

func siteFolderPath() (string, error) {
	dir, err := remote.ServiceFolder()
	return filepath.Join(dir, remote.SiteFolder), err
}

// Run runs the site's agent until ctx is cancelled.
func (c *joinCmd) Run(ctx context.Context, term console.Terminal) error {
	dir, err := siteFolderPath()
	if err != nil {
		return err
	}
	folder, err := lockServiceFolder(dir, "weir join is already running in %s: for a second site, set WEIR_SERVICE to another folder")
	if err != nil {
		return err
	}
	defer folder.Close() //nolint:errcheck // the lock is also released when the process exits
	a := agent.Config{Dir: dir, Log: c.newLogger(term.Err, false)}
	if c.Invitation.Name != "" {
		a.Link, err = member.Join(ctx, dir, c.Invitation, service.Member{Role: service.RoleSite})
	} else if a.Link, err = member.Open(dir); errors.Is(err, member.ErrNotMember) {
		return console.Usagef("this machine has not joined a service yet: pass the invitation that weir invite NAME prints on a server")
	}
	if err != nil {
		return remote.RefusalAsUsageError(err)
	}
	if first, err := agent.WriteDefaultSite(dir); err != nil {
		return err
	} else if first {
		fmt.Fprintf(term.Err, "weir: wrote %s: nothing runs here until you approve it with weir allow\n", filepath.Join(dir, agent.SiteFile))
	}
	card := a.Link.Membership()
	fmt.Fprintf(term.Err, "weir: for a group, other sites know this one as %s:%s\n", card.Me.Name, keys.Fingerprint(a.Link.Key.Leaf))
	a.Ready = func() { fmt.Fprintf(term.Err, "weir: %s is connected to %s\n", card.Me.Name, card.Service) }
	return agent.Run(ctx, a)
}
