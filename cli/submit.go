package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"weir/config"
	"weir/internal/words"
	"weir/service"
	"weir/service/bundle"
	"weir/service/member"
)

type submitCmd struct {
	Config string   `arg:"" help:"The config of the run, a YAML file."`
	Set    []string `sep:"none" placeholder:"KEY=VALUE" help:"Change one key of the config, such as stop.versions=10. May be repeated."`
	To     string   `placeholder:"SERVICE:" help:"The service, where you have several, such as team: or local:."`
	Sites  []string `placeholder:"NAME" help:"Ask only these sites (default: all)."`
	dataFolder
	Sim    bool `help:"Simulate the run, as weir sim does, instead of running a cluster. Only in the queue of this machine."`
	DryRun bool `name:"dry-run" help:"List the files that the run would get, and submit nothing."`
	Quiet  bool `short:"q" help:"Print only the run's address."`
}

func (submitCmd) Help() string {
	return `Adds a run to the queue of a service, and returns at once. The run's address, such as team:17, is what weir status, top,
logs, stop and fetch take.

The run gets a copy of the config and, where a program trains, of the files in its folder, as they are now. What git
ignores there is not copied. On this machine the run reads that where it is, and has the environment of this shell. Sites
have their own data and environment, and check your signature.

A run begins when sites for all of its clients are ready, or for clients.minimum; the others join later.

Examples:

  weir submit configs/quickstart.yaml
  weir submit chest.yaml --set local.lr=0.03 --set clients.minimum=3
  weir submit chest.yaml --sites st-mary,karolinska --dry-run`
}

// answersWithin is the time for which weir submit waits to say what the sites answer.
const answersWithin = 2 * time.Second

// Run submits a run.
func (c *submitCmd) Run(ctx context.Context, term terminal) error {
	cfg, err := config.Load(c.Config, c.Set)
	if err != nil {
		return err
	}
	l, err := linkTo(c.To)
	if err != nil && !c.DryRun {
		return err
	}
	var b bundle.Bundle
	if l == nil || l.Card().Service == service.Local {
		b, err = c.packHere(term, cfg)
	} else {
		b, err = c.packForSites(ctx, term, l, &cfg)
	}
	if err != nil {
		return err
	}
	if c.DryRun {
		return listFiles(term.out, &b)
	}
	f := &found{link: l}
	if f.Number, err = c.send(ctx, l, &b); err != nil {
		return turnedDown(err)
	}
	if c.Quiet {
		_, err := fmt.Fprintln(term.out, f.address())
		return err
	}
	began, next := time.Now(), "begins now"
	if f.await(ctx, func() bool { return f.State != "" && (!f.Undecided || time.Since(began) > answersWithin) }) != nil {
		next = "is submitted"
	} else if f.State == service.Queued && f.Waits != "" {
		next = f.after("waits")
	}
	_, err = fmt.Fprintln(term.out, printable(fmt.Sprintf("%s  %s, %s: %s", f.address(), cfg.Name, b.Size(), next)))
	return err
}

// packHere packs a run for the queue of this machine.
func (c *submitCmd) packHere(term terminal, cfg config.Config) (b bundle.Bundle, err error) {
	if len(c.Sites) > 0 {
		return b, usage("--sites: the queue of this machine has none")
	}
	warn(term, cfg)
	if b, err = bundle.Pack(c.Config, cfg); err != nil {
		return b, usage("%v", err)
	}
	b.Order.Sim, b.Order.Env = c.Sim, os.Environ()
	b.Order.Data, err = filepath.Abs(c.Data)
	return b, err
}

// packForSites packs a run for other machines. Where each site is one client, it sets their number.
func (c *submitCmd) packForSites(ctx context.Context, term terminal, l *member.Link, cfg *config.Config) (b bundle.Bundle, err error) {
	list := service.List{Name: l.Card().Service}
	if c.Sim {
		return b, usage("--sim: the servers of %s run nobody's program: simulate with weir sim, or in the queue of this machine", list.Name)
	}
	if err := l.Ask(ctx, "/members", nil, &list.Members); err != nil {
		return b, turnedDown(err)
	}
	seats, err := list.Seats(c.Sites)
	if err != nil {
		return b, usage("%v", err)
	}
	if own := service.Owners(seats); own == len(seats) && own != cfg.Clients.Count {
		fmt.Fprintf(term.err, "weir: clients.count is %d in this run: each of its sites is one client\n", own)
		if *cfg, err = config.Load(c.Config, append(c.Set, fmt.Sprint("clients.count=", own))); err != nil {
			return b, err
		}
	}
	if err := bundle.Travels(cfg); err != nil {
		return b, err
	}
	warn(term, *cfg)
	if b, err = bundle.Pack(c.Config, *cfg); err != nil {
		return b, usage("%v", err)
	}
	if err := b.Travel(c.Config); err != nil {
		return b, usage("%v", err)
	}
	return b, nil
}

// send signs and sends a bundle, and returns the number of its run.
func (c *submitCmd) send(ctx context.Context, l *member.Link, b *bundle.Bundle) (number uint64, err error) {
	file, err := os.CreateTemp("", "weir-submit-") // so that what is sent again is the same
	if err != nil {
		return 0, err
	}
	defer os.Remove(file.Name()) //nolint:errcheck // in the system's temporary folder
	defer file.Close()
	s := service.Submission{Sites: c.Sites}
	if err = b.Write(file); err == nil {
		s.Bundle, err = bundle.Digest(file.Name())
	}
	if err == nil {
		s.Signature, err = l.Key.Sign(s.Bundle)
	}
	if err != nil {
		return 0, err
	}
	for range service.MostServers { // the server that has it may be lost before another has a copy
		err = l.Any(ctx, func(server service.Member, _ int) error {
			answer, err := l.Send(ctx, server, http.MethodPut, "/bundles/"+s.Bundle, io.NewSectionReader(file, 0, bundle.Largest+1))
			if err == nil {
				answer.Close()
			}
			return err
		})
		if err == nil {
			err = l.Await(ctx, "/runs", s, &number)
		}
		if !member.Refused(err, http.StatusGone) {
			break
		}
	}
	return number, err
}

// listFiles prints the files of a bundle.
func listFiles(out io.Writer, b *bundle.Bundle) error {
	rows := [][]string{{"FILE", "SIZE"}}
	for _, f := range b.Files {
		size := words.Bytes(uint64(f.Size))
		if f.Link {
			size = "not copied"
		}
		rows = append(rows, []string{f.Name, size})
	}
	for _, name := range b.LeftOut {
		rows = append(rows, []string{name, "does not travel"})
	}
	if err := printColumns(out, rows); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "with the config: %s\n", b.Size())
	return err
}
