package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"strconv"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/remote"
	"weir/config"
	"weir/internal/dirlock"
	"weir/internal/words"
	"weir/service"
	"weir/service/member"
	"weir/service/server"
)

type serveCmd struct {
	Host  string            `placeholder:"HOST[:PORT]" help:"The name or address at which sites and people reach this machine; the default port is 8080. Without it, the service is a queue for this machine only."`
	Name  string            `placeholder:"NAME" help:"Name of a new service with --host, used as the prefix of its run addresses (default: team)."`
	Join  member.Invitation `placeholder:"INVITATION" help:"Join an existing service as another server, with an invitation from weir invite --role server."`
	Ports int               `placeholder:"PORT" help:"The first of 100 consecutive ports for traffic between the servers (default: 7100)."`
	Runs  int               `placeholder:"N" help:"Maximum number of concurrent runs; the others wait (default: 10 with --host, otherwise one per four cores, at most four)."`

	Retention time.Duration `placeholder:"TIME" help:"Delete each run and its model this long after its end, such as 720h for 30 days. Give all servers the same value (default: keep runs)."`
	TLSCert   string        `name:"tls-cert" and:"tls" placeholder:"FILE" help:"PEM certificate chain that browsers see on the live pages, in place of the self-signed one. Needs --tls-key."`
	TLSKey    string        `name:"tls-key" and:"tls" placeholder:"FILE" help:"PEM private key of --tls-cert."`
	unattendedSetupFlags
	logFlags
}

func (serveCmd) Help() string {
	return `Serves a queue of runs. weir submit adds a run to it.

Without --host, each run is executed by weir up on this machine, and only the user who started the service can submit. With
--host, this is a server for a team: sites join it and train (weir join), and people log in and submit (weir login). With
three servers the service tolerates the failure of any one. weir invite admits new members.

Ctrl-C or SIGTERM stops the service but not its runs: they continue, and the next weir serve adopts them. The service
remembers --host, --name, --join and --ports.

In an empty folder, --host without --join creates a new service. A server that has lost its folder must be invited again,
and started with --join. A service manager, which repeats one command, should use --join-file: that never creates a service.

All commands keep the service's state in ~/.weir, or in $WEIR_SERVICE if that is set.

Examples:

  weir serve
  weir serve --host srv1.example.org:443
  weir serve --host srv2.example.org:443 --join 'https://srv1.example.org:443/#srv2.SECRET.KEY'`
}

// Defaults for the flags of a team's server.
const (
	defaultServicePort    = 8080
	defaultFirstPeerPort  = 7100
	defaultServiceName    = "team"
	defaultConcurrentRuns = 10
)

const folderInUseFormat = "a service already works in %s: weir submit finds it; for a second one, set WEIR_SERVICE"

// Run serves until ctx is cancelled.
func (c *serveCmd) Run(ctx context.Context, term console.Terminal) error {
	if c.Runs < 0 || c.Runs > service.MaxActiveRuns {
		return console.Usagef("--runs %d: must be at least 1, and at most %d", c.Runs, service.MaxActiveRuns)
	}
	browser, err := c.loadBrowserCertificate()
	if err != nil {
		return err
	}
	if c.Retention != 0 && c.Retention < time.Second {
		return console.Usagef("--retention %v: must be at least 1s, such as 720h for 30 days", c.Retention)
	}
	dir, err := remote.ServiceFolder()
	if err != nil {
		return err
	}
	log := c.newLogger(term.Err, false)
	if err := c.prepareUnattendedSetup(ctx, dir, log); err != nil {
		return err
	}
	folder, err := lockServiceFolder(dir, folderInUseFormat)
	if err != nil {
		return err
	}
	defer folder.Close() //nolint:errcheck // the lock is also released when the process exits
	s := server.Config{Dir: dir, Log: log, Retention: c.Retention, Browser: browser}
	if s.Link, s.HTTP, err = c.setUpServer(ctx, dir, term.Err); err != nil {
		return err
	}
	if c.Init {
		return s.HTTP.Close()
	}
	card := s.Link.Membership()
	next := fmt.Sprintf("%s serves %s at %s; add sites, people and servers with weir invite NAME",
		card.Me.Name, card.Service, member.URL(card.Me))
	if s.Runs = cmp.Or(c.Runs, defaultConcurrentRuns); card.Service == service.LocalName {
		s.Runs = cmp.Or(c.Runs, min(max(1, runtime.GOMAXPROCS(0)/4), 4))
		next = words.Count(s.Runs, "run") + " at a time; weir submit CONFIG adds one, and weir runs local: lists them"
	}
	s.Ready = func() { fmt.Fprintln(term.Err, "weir:", next) }
	if err := server.Run(ctx, s); err != nil {
		return err
	}
	fmt.Fprintln(term.Err, "weir: active runs continue without the service, and the next weir serve adopts them")
	return nil
}

// loadBrowserCertificate loads the files of --tls-cert and --tls-key, or returns nil without them.
func (c *serveCmd) loadBrowserCertificate() (*server.BrowserCertificate, error) {
	if c.TLSCert == "" {
		return nil, nil //nolint:nilnil // the server then shows its own certificate
	}
	browser, err := server.LoadBrowserCertificate(c.TLSCert, c.TLSKey)
	if err != nil {
		return nil, console.Usagef("--tls-cert %s, --tls-key %s: %v", c.TLSCert, c.TLSKey, err)
	}
	return browser, nil
}

// lockServiceFolder locks the folder of a server or a site. It retries for a second, since a
// process that is exiting, or a command that probes the lock, may hold it briefly.
func lockServiceFolder(dir, lockedFormat string) (*dirlock.Folder, error) {
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		folder, err := dirlock.Lock(dir)
		if !errors.Is(err, dirlock.ErrLocked) {
			restrictToOwner(dir)
			return folder, err
		}
		if time.Since(began) > time.Second {
			return nil, console.Usagef(lockedFormat, dir)
		}
	}
}

// setUpServer opens the server's port, and initialises dir as a server's folder unless it is one.
func (c *serveCmd) setUpServer(ctx context.Context, dir string, notices io.Writer) (link *member.Link, l net.Listener, err error) {
	was, err := member.ReadMembership(dir)
	if err != nil && !errors.Is(err, member.ErrNotMember) {
		return nil, nil, err
	}
	me, name, err := c.resolveIdentity(&was, dir)
	if err != nil {
		return nil, nil, err
	}
	if l, err = net.Listen("tcp", net.JoinHostPort(member.NodeInSlot(me, 0).Bind(), strconv.Itoa(me.Port))); err != nil {
		return nil, nil, fmt.Errorf("%w (--host %s:PORT sets another port)", err, me.Host)
	}
	me.Port = l.Addr().(*net.TCPAddr).Port
	switch {
	case c.Join.Name != "":
		link, err = member.Join(ctx, dir, c.Join, me)
	case name == service.LocalName:
		link, err = member.CreateFirstServer(dir, name, cmp.Or(was.ID, rand.Text()), me)
	case was.ID == "":
		link, err = createService(ctx, dir, name, me, notices)
	default:
		link, err = member.Open(dir)
	}
	if err != nil {
		return nil, nil, errors.Join(err, l.Close())
	}
	return link, l, nil
}

// resolveIdentity merges the flags with the stored membership, and returns the description of this
// server and the name of its service.
func (c *serveCmd) resolveIdentity(stored *member.Membership, dir string) (me service.Member, name string, err error) {
	me, name = stored.Me, cmp.Or(c.Name, stored.Service, defaultServiceName)
	if c.Host == "" && (stored.ID == "" || stored.Service == service.LocalName) {
		if c.Name != "" || c.Ports != 0 || c.Join.Name != "" {
			return me, "", console.Usagef("--name, --ports and --join need --host: the name or address at which others reach this machine")
		}
		// port 0 selects any free port
		return service.Member{Name: "you", Role: service.RoleServer, Host: "127.0.0.1"}, service.LocalName, nil
	}
	if c.Host != "" {
		me.Host, me.Port = strings.Trim(c.Host, "[]"), defaultServicePort
		if host, port, err := net.SplitHostPort(c.Host); err == nil {
			me.Host = host
			me.Port, _ = strconv.Atoi(port) //nolint:errcheck // an invalid port becomes 0, which is rejected below
		}
	}
	me.Name, me.Role = cmp.Or(me.Name, defaultServerName(me.Host)), service.RoleServer
	me.Ports = cmp.Or(c.Ports, me.Ports, defaultFirstPeerPort)
	moved := me.Host != stored.Me.Host || me.Port != stored.Me.Port || me.Ports != stored.Me.Ports || name != stored.Service
	switch {
	case stored.Service == service.LocalName:
		return me, "", console.Usagef("%s has the queue of this machine: for a team's service, set WEIR_SERVICE to another folder", dir)
	case stored.ID != "" && moved && (c.Join.Name == "" || stored.Invitation == member.HashSecret(c.Join.Secret)):
		return me, "", console.Usagef("%s belongs to server %s of %s, with --host %s:%d --ports %d: to move it, invite it again and add --join",
			dir, stored.Me.Name, stored.Service, stored.Me.Host, stored.Me.Port, stored.Me.Ports)
	case name == service.LocalName || service.CheckName(name) != nil:
		return me, "", console.Usagef("--name %s: must be letters, digits and -, and not local", name)
	case me.Ports < 1 || member.NodeInSlot(me, service.MaxActiveRuns).HTTP > 65535:
		return me, "", console.Usagef("--ports %d: must be the first of 100 ports, such as %d", me.Ports, defaultFirstPeerPort)
	case me.Port < 1 || me.Port > 65535 || config.Cluster{Nodes: []config.Node{member.NodeInSlot(me, 0)}}.Validate() != nil:
		return me, "", console.Usagef("--host %s: must be the name or address by which others reach this machine, such as srv1.example.org:443", c.Host)
	}
	return me, name, nil
}

// defaultServerName names a service's first server after the first label of its host name.
func defaultServerName(host string) string {
	if name, _, _ := strings.Cut(host, "."); net.ParseIP(host) == nil && service.CheckName(name) == nil {
		return name
	}
	return "srv1"
}
