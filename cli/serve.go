package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"runtime"
	"strconv"
	"strings"
	"time"

	"weir/config"
	"weir/internal/dirlock"
	"weir/internal/words"
	"weir/service"
	"weir/service/member"
	"weir/service/server"
)

type serveCmd struct {
	Host  string            `placeholder:"HOST[:PORT]" help:"This machine's name or address, as sites and people call it; the port is 8080 unless it is named. Without it the service is a queue for this machine alone."`
	Name  string            `placeholder:"NAME" help:"Name of a new service with --host, which begins the addresses of its runs (default: team)."`
	Join  member.Invitation `placeholder:"INVITATION" help:"Become a further server of a service, with the invitation that weir invite --role server has printed."`
	Ports int               `placeholder:"PORT" help:"The first of 100 ports at which the servers reach each other (default: 7100)."`
	Runs  int               `placeholder:"N" help:"Runs at work at the same time; the others wait (default: 10 with --host, else one for four cores, at most four)."`
	logFlags
}

func (serveCmd) Help() string {
	return `Keeps a queue of runs. weir submit adds one.

Without --host each run is what weir up makes of its config on this machine, and only the user who started the service can
submit. With --host it is a server for a team: sites join it and train (weir join), people log in and submit (weir login),
and with three servers it survives the loss of any one. weir invite lets them in.

Ctrl-C or SIGTERM ends the service, and not its runs: they go on, and the next weir serve takes them back. It remembers
--host, --name, --join and --ports.

The service keeps everything in ~/.weir, or in the folder that the variable WEIR_SERVICE names, for all commands.

Examples:

  weir serve
  weir serve --host srv1.example.org:443
  weir serve --host srv2.example.org:443 --join 'https://srv1.example.org:443/#srv2.SECRET.KEY'`
}

// Defaults of a server.
const (
	servicePort  = 8080
	servicePorts = 7100
	serviceName  = "team"
	serviceRuns  = 10
)

// Run serves until it is told to end.
func (c *serveCmd) Run(ctx context.Context, term terminal) error {
	if c.Runs < 0 || c.Runs > service.Slots {
		return usage("--runs %d: must be at least 1, and at most %d", c.Runs, service.Slots)
	}
	dir, err := serviceFolder()
	if err != nil {
		return err
	}
	folder, err := takeService(dir, "a service already works in %s: weir submit finds it; another needs another folder, in WEIR_SERVICE")
	if err != nil {
		return err
	}
	defer folder.Close() //nolint:errcheck // the end of the process releases it too
	s := server.Config{Dir: dir, Log: c.newLog(term.err, false)}
	if s.Link, s.HTTP, err = c.become(ctx, dir); err != nil {
		return err
	}
	card := s.Link.Card()
	next := fmt.Sprintf("%s serves %s at %s; weir invite NAME lets sites, people and servers in", card.Me.Name, card.Service, member.URL(card.Me))
	if s.Runs = cmp.Or(c.Runs, serviceRuns); card.Service == service.Local {
		s.Runs = cmp.Or(c.Runs, min(max(1, runtime.GOMAXPROCS(0)/4), 4))
		next = words.Count(s.Runs, "run") + " at a time; weir submit CONFIG adds one, and weir runs local: lists them"
	}
	s.Ready = func() { fmt.Fprintln(term.err, "weir:", next) }
	if err := server.Run(ctx, s); err != nil {
		return err
	}
	fmt.Fprintln(term.err, "weir: runs that are at work go on without the service, and the next weir serve takes them back")
	return nil
}

// takeService claims the folder of a server or a site. It waits a moment for a process that is
// ending, and for a command that looks whether one works there.
func takeService(dir, taken string) (*dirlock.Folder, error) {
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		folder, err := dirlock.Take(dir)
		if !errors.Is(err, dirlock.ErrTaken) {
			private(dir)
			return folder, err
		}
		if time.Since(began) > time.Second {
			return nil, usage(taken, dir)
		}
	}
}

// become makes the folder that of a server, unless it is, and opens the server's port.
func (c *serveCmd) become(ctx context.Context, dir string) (link *member.Link, l net.Listener, err error) {
	was, err := member.ReadCard(dir)
	if err != nil && !errors.Is(err, member.ErrNone) {
		return nil, nil, err
	}
	me, name, err := c.described(&was, dir)
	if err != nil {
		return nil, nil, err
	}
	if l, err = net.Listen("tcp", net.JoinHostPort(member.NodeOf(me, 0).Bind(), strconv.Itoa(me.Port))); err != nil {
		return nil, nil, fmt.Errorf("%w (--host %s:PORT sets another port)", err, me.Host)
	}
	me.Port = l.Addr().(*net.TCPAddr).Port
	switch {
	case c.Join.Name != "":
		link, err = member.Join(ctx, dir, c.Join, me)
	case was.ID == "" || name == service.Local:
		link, err = member.Found(dir, name, cmp.Or(was.ID, rand.Text()), me)
	default:
		link, err = member.Open(dir)
	}
	if err != nil {
		return nil, nil, errors.Join(err, l.Close())
	}
	return link, l, nil
}

// described returns the server and the name of its service, from the flags and from what it was.
func (c *serveCmd) described(was *member.Card, dir string) (me service.Member, name string, err error) {
	me, name = was.Me, cmp.Or(c.Name, was.Service, serviceName)
	if c.Host == "" && (was.ID == "" || was.Service == service.Local) {
		if c.Name != "" || c.Ports != 0 || c.Join.Name != "" {
			return me, "", usage("a server of a team needs --host: this machine's name or address, as the others call it")
		}
		return service.Member{Name: "you", Role: service.Server, Host: "127.0.0.1"}, service.Local, nil // on any free ports
	}
	if c.Host != "" {
		me.Host, me.Port = strings.Trim(c.Host, "[]"), servicePort
		if host, port, err := net.SplitHostPort(c.Host); err == nil {
			me.Host = host
			me.Port, _ = strconv.Atoi(port) //nolint:errcheck // then it is 0, which is told
		}
	}
	me.Name, me.Role, me.Ports = cmp.Or(me.Name, nameOf(me.Host)), service.Server, cmp.Or(c.Ports, me.Ports, servicePorts)
	moved := me.Host != was.Me.Host || me.Port != was.Me.Port || me.Ports != was.Me.Ports || name != was.Service
	switch {
	case was.Service == service.Local:
		return me, "", usage("%s has the queue of this machine: give a team's service another folder, in WEIR_SERVICE", dir)
	case was.ID != "" && moved && (c.Join.Name == "" || was.Invitation == member.Hash(c.Join.Secret)):
		return me, "", usage("%s is the folder of %s of %s, with --host %s:%d --ports %d: to move a server, invite it again and add --join",
			dir, was.Me.Name, was.Service, was.Me.Host, was.Me.Port, was.Me.Ports)
	case name == service.Local || service.CheckName(name) != nil:
		return me, "", usage("--name %s: must be letters, digits and -, and not local", name)
	case me.Ports < 1 || member.NodeOf(me, service.Slots).HTTP > 65535:
		return me, "", usage("--ports %d: must be the first of 100 ports, such as %d", me.Ports, servicePorts)
	case me.Port < 1 || me.Port > 65535 || config.Cluster{Nodes: []config.Node{member.NodeOf(me, 0)}}.Validate() != nil:
		return me, "", usage("--host %s: must be the name or address by which others reach this machine, such as srv1.example.org:443", c.Host)
	}
	return me, name, nil
}

// nameOf is the name of a service's first server: the first part of its host's.
func nameOf(host string) string {
	if name, _, _ := strings.Cut(host, "."); net.ParseIP(host) == nil && service.CheckName(name) == nil {
		return name
	}
	return "srv1"
}
