package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"go.uber.org/zap"

	"weir/cli/console"
	"weir/config"
	"weir/service"
	"weir/service/member"
	"weir/service/server"
)

// unattendedSetupFlags separate the creation of a service, which happens once, from the command
// that Kubernetes or systemd repeats whatever has become of the server's folder.
type unattendedSetupFlags struct {
	JoinFile string `xor:"origin" placeholder:"FILE" help:"Never create a service: in an empty folder, wait until FILE holds a valid invitation, or until --init has been run."`
	Init     bool   `xor:"origin" help:"Create a new service in the folder, and exit without serving it."`
}

const (
	joinFilePollInterval = 250 * time.Millisecond
	joinRetryInterval    = 10 * time.Second // for an invitation that has failed
)

// createService makes dir the folder of a new service's first server, unless the servers of an
// existing service expect a member at this address.
func createService(ctx context.Context, dir, name string, me service.Member, notices io.Writer) (*member.Link, error) {
	peer, err := server.DetectPeer(ctx, me)
	if err != nil {
		return nil, err
	}
	if peer != "" {
		return nil, console.Usagef("%s holds no service, but a server at %s expects one of its peers at %s; no second service was created\n"+
			"  to rejoin after a lost folder: run weir invite NAME --role server on another server (weir members shows NAME), and add --join here\n"+
			"  to create another service: choose other --ports", dir, peer, member.NodeInSlot(me, 0).RaftAddr())
	}
	link, err := member.CreateFirstServer(dir, name, rand.Text(), me)
	if err == nil {
		fmt.Fprintf(notices, "weir: created the new service %s in %s; a server that has lost its folder needs --join instead\n", name, dir)
	}
	return link, err
}

// prepareUnattendedSetup validates --init and --join-file. With --join-file it returns once dir is
// a server's folder.
func (c *serveCmd) prepareUnattendedSetup(ctx context.Context, dir string, log *zap.Logger) error {
	if !c.Init && c.JoinFile == "" {
		return nil
	}
	stored, err := member.ReadMembership(dir)
	switch {
	case err != nil && !errors.Is(err, member.ErrNotMember):
		return err
	case c.Host == "" || c.Join.Name != "":
		return console.Usagef("--init and --join-file need --host, and cannot be combined with --join")
	case c.Init && stored.ID != "":
		return console.Usagef("--init: %s already belongs to the service %s", dir, stored.Service)
	}
	if _, _, err := c.resolveIdentity(&stored, dir); err != nil || c.Init {
		return err
	}
	return c.awaitMembership(ctx, dir, log)
}

// awaitMembership waits until dir is a server's folder, and meanwhile tries the invitation in the
// file. A failure does not end the wait: after a lost folder the file still holds the used invitation.
func (c *serveCmd) awaitMembership(ctx context.Context, dir string, log *zap.Logger) error {
	var tried member.Invitation
	var retryAt time.Time
	for logged := ""; ; {
		invitation, problem := readInvitationFile(c.JoinFile)
		if stored, err := member.ReadMembership(dir); !errors.Is(err, member.ErrNotMember) {
			if problem == nil && stored.Invitation == member.HashSecret(invitation.Secret) {
				c.Join = invitation // completes a join that was interrupted
			}
			return err
		}
		if problem == nil && (invitation.Secret != tried.Secret || time.Now().After(retryAt)) {
			if problem = c.tryInvitation(ctx, dir, invitation); problem == nil {
				continue
			}
			tried, retryAt = invitation, time.Now().Add(joinRetryInterval)
		}
		if problem != nil && problem.Error() != logged && ctx.Err() == nil {
			logged = problem.Error()
			log.Warn("waiting for an invitation from weir invite --role server, or for weir serve --init to create a new service",
				zap.String("file", c.JoinFile), zap.Error(problem))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(joinFilePollInterval):
		}
	}
}

func readInvitationFile(path string) (invitation member.Invitation, err error) {
	text, err := config.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return invitation, errors.New("the file does not exist")
	} else if err != nil {
		return invitation, err
	}
	if invitation.UnmarshalText(text) != nil {
		return invitation, errors.New("the file must hold only the invitation, without quotes: https://HOST:PORT/#NAME.SECRET.KEY")
	}
	return invitation, nil
}

// tryInvitation redeems an invitation. It locks dir only meanwhile, so that --init can run beside the wait.
func (c *serveCmd) tryInvitation(ctx context.Context, dir string, invitation member.Invitation) error {
	folder, err := lockServiceFolder(dir, folderInUseFormat)
	if err != nil {
		return err
	}
	defer folder.Close() //nolint:errcheck // the next lock would report it
	joining := *c
	joining.Join = invitation
	link, listener, err := joining.setUpServer(ctx, dir, io.Discard)
	if err != nil {
		return err
	}
	link.Close()
	return listener.Close()
}
