package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"weir/cli/console"
	"weir/config"
	"weir/internal/words"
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
	dir, err := serviceFolder()
	return filepath.Join(dir, siteFolder), err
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
		return refusalAsUsageError(err)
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

type allowCmd struct {
	ID     string `arg:"" optional:"" name:"review" help:"ID of the review to approve, as listed by weir allow."`
	Budget bool   `help:"Show the account of the site's privacy budget (leaves.epsilon in site.yaml), and open it if there is none."`
}

func (allowCmd) Help() string {
	return `Run it at a site. It lists the programs that are waiting for review, with their signer, command and files, the
settings of the first waiting run, and the difference from the last allowed program.

An approved program runs whenever the same person submits it again, with any settings and problem.args. Any change to a file
or to the command needs a new review.

Examples:

  weir allow
  weir allow 3fa9c2d07be1465a90cd
  weir allow --budget`
}

// Run lists the pending reviews, approves one, or shows the privacy budget.
func (c *allowCmd) Run(ctx context.Context, term console.Terminal) error {
	dir, err := findJoinedSite()
	if err != nil {
		return err
	}
	switch {
	case c.Budget && c.ID != "":
		return console.Usagef("--budget takes no review: run weir allow %s by itself", c.ID)
	case c.Budget:
		return showPrivacyBudget(ctx, term.Out, dir)
	case c.ID != "":
		file, err := agent.ApproveReview(dir, c.ID)
		if err != nil {
			return console.Usagef("%v", err)
		}
		_, err = fmt.Fprintf(term.Out, "allowed; to revoke the approval, remove %s\n", file)
		return err
	}
	all, err := agent.PendingReviews(dir)
	if err == nil && len(all) == 0 {
		_, err = fmt.Fprintln(term.Out, "no run is waiting for review")
	}
	for _, r := range all {
		err = errors.Join(err, printColumns(term.Out, formatReview(dir, &r)))
	}
	return err
}

func formatReview(dir string, r *agent.Review) [][]string {
	rows := [][]string{{"run", fmt.Sprint(r.Run, ", ", r.Name)}, {"signed by", r.By + ":" + r.Key}}
	if len(r.Code.Command) == 0 {
		rows = append(rows, []string{"command", "none: built-in models, on the data sets of " + agent.SiteFile})
	} else {
		var command []string
		for _, word := range r.Code.Command {
			command = append(command, shellQuote(word))
		}
		rows = append(rows, []string{"command", strings.Join(command, " ")}, []string{"files in", r.FilesFolder(dir)})
	}
	for _, f := range r.Code.Files {
		rows = append(rows, []string{"", f.Name + ", " + words.Bytes(uint64(f.Size))})
	}
	addLines := func(title string, lines []string) {
		for _, line := range lines {
			rows, title = append(rows, []string{title, strings.ReplaceAll(line, "\t", "    ")}), ""
		}
	}
	if text, err := os.ReadFile(r.ConfigPath(dir)); err == nil {
		addLines("config", append([]string{r.ConfigPath(dir)}, formatSettings(text)...))
	}
	if last, found := r.LastApproved(dir); found && len(r.Code.Command) > 0 {
		since := fmt.Sprintf("since the program allowed for run %d, %s", last.Run, last.Name)
		addLines("changes", append([]string{since}, r.DiffFrom(dir, &last)...))
	}
	return append(rows, []string{"to allow it", "weir allow " + r.ID}, nil)
}

// formatSettings returns a line for each key of a config's problem section, and for each other
// section. It shows the defaults too, since the submitter decides which values are marked as such.
func formatSettings(text []byte) (lines []string) {
	settings, err := config.Flatten(text)
	if err != nil {
		return []string{err.Error()}
	}
	previous := ""
	for _, s := range settings {
		section, key, isNested := strings.Cut(s.Key, ".")
		switch {
		case !isNested || section == "problem":
			lines = append(lines, s.Key+": "+s.Value)
		case section == previous:
			lines[len(lines)-1] += ", " + key + "=" + s.Value
		default:
			lines = append(lines, section+": "+key+"="+s.Value)
		}
		previous = section
	}
	return lines
}
