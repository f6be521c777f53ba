package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/flower"
	"weir/cli/internal/remote"
	"weir/config"
	"weir/internal/words"
	"weir/problem/learn/dataset"
	"weir/service"
	"weir/service/bundle"
	"weir/service/member"
)

type submitCmd struct {
	Config string   `arg:"" builtin:"" help:"The config of the run, a YAML file, or the folder of a Flower app. With --resume, the address of a finished run."`
	Set    []string `sep:"none" placeholder:"KEY=VALUE" help:"Override one config key, such as stop.versions=10. May be repeated."`
	To     string   `placeholder:"SERVICE:" help:"The service, such as team: or local:, if you are logged in to several."`
	Sites  []string `placeholder:"NAME" help:"Offer the run only to these sites (default: all)."`
	dataFlag
	Sim        bool `help:"Simulate the run, as weir sim does, instead of running a cluster. Only for the local queue."`
	SendTables bool `name:"send-tables" help:"Allow tables among the run's files to be copied to sites that have their own data."`
	DryRun     bool `name:"dry-run" help:"List the files that would be sent, and submit nothing."`
	Quiet      bool `short:"q" help:"Print only the run's address."`

	Resume bool     `help:"Submit a finished run again, such as team:17, starting from its newest model."`
	Files  string   `placeholder:"DIR" help:"With --resume, send the present files of the program's folder DIR in place of the old run's."`
	Over   []string `sep:"none" placeholder:"KEY=A,B" help:"Grid search: submit a run for each of these values. Several keys give all combinations."`
	Seeds  int      `placeholder:"N" help:"Submit each config with the seeds 1 to N (default: once, with the config's seed)."`

	resumeSource resumeSource
}

func (submitCmd) Help() string {
	return `Adds a run to the queue of a service, and returns at once. Pass the run's address, such as team:17, to weir status, top,
logs, stop and fetch.

The run gets a snapshot of the config and, if it has a trainer program, of the files in that program's folder. Files that git
ignores are not copied. A run in the local queue reads them in place, and inherits this shell's environment. Sites use their
own data and environment, and verify your signature.

A run starts when sites are ready for all of its clients, or for clients.minimum of them; the others join later.

Examples:

  weir submit configs/quickstart.yaml
  weir submit chest.yaml --set local.lr=0.03 --set clients.minimum=3
  weir submit chest.yaml --sites st-mary,karolinska --dry-run
  weir submit chest.yaml --over local.lr=0.01,0.03 --seeds 3
  weir submit --resume team:17
  weir submit --resume team:17 --files .`
}

// siteAnswerTimeout is how long weir submit waits for the sites' answers before it prints the
// state.
const siteAnswerTimeout = 2 * time.Second

// Run submits a run, or the runs of a sweep.
func (c *submitCmd) Run(ctx context.Context, term console.Terminal) error {
	if c.Files != "" && !c.Resume {
		return console.Usagef("--files is for --resume: a new run always has the present files")
	}
	if c.Resume {
		tempDir, err := os.MkdirTemp("", "weir-resume-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(tempDir) //nolint:errcheck // in the system's temporary folder
		if err := c.prepareResume(ctx, term, tempDir); err != nil {
			return err
		}
	}
	if len(c.Over) > 0 || c.Seeds != 0 {
		return c.submitGrid(ctx, term)
	}
	_, err := c.submit(ctx, term)
	return err
}

// submit submits one run, and returns its address.
func (c *submitCmd) submit(ctx context.Context, term console.Terminal) (string, error) {
	cfg, err := flower.LoadConfig(c.Config, c.Set)
	if c.countSitesAfter(ctx, term, err) {
		cfg, err = flower.LoadConfig(c.Config, c.Set)
	}
	if err != nil {
		return "", err
	}
	l, err := remote.Connect(c.To)
	if err != nil && !c.DryRun {
		return "", err
	}
	var b bundle.Bundle
	if l == nil || l.Membership().Service == service.LocalName {
		b, err = c.packForLocalQueue(term, cfg)
	} else {
		b, err = c.packForSites(ctx, term, l, &cfg)
	}
	if err != nil {
		return "", err
	}
	if c.DryRun {
		return "", printBundleFiles(term.Out, &b)
	}
	f := &remote.Run{Link: l}
	if f.Number, err = c.upload(ctx, l, &b); err != nil {
		return "", remote.RefusalAsUsageError(err)
	}
	if c.Quiet {
		_, err := fmt.Fprintln(term.Out, f.Address())
		return f.Address(), err
	}
	began, next := time.Now(), "begins now"
	if f.PollUntil(ctx, func() bool { return f.State != "" && (!f.Undecided || time.Since(began) > siteAnswerTimeout) }) != nil {
		next = "is submitted"
	} else if f.State == service.Queued && f.Waits != "" {
		next = f.AppendStateDetail("waits")
	}
	line := fmt.Sprintf("%s  %s, %s: %s", f.Address(), cfg.Name, b.DescribeSize(), next)
	_, err = fmt.Fprintln(term.Out, display.ReplaceUnprintable(line))
	return f.Address(), err
}

// packForLocalQueue bundles a run for the queue of this machine.
func (c *submitCmd) packForLocalQueue(term console.Terminal, cfg config.Config) (b bundle.Bundle, err error) {
	if len(c.Sites) > 0 {
		return b, console.Usagef("--sites: the local queue has no sites; remove the flag, or choose a service with --to")
	}
	if err := cfg.CheckRunsWithoutSites(); err != nil && !c.DryRun {
		return b, err
	}
	if cfg.HasOwnTables() && !c.DryRun {
		return b, cfg.Fault("problem.dataset", "%w", dataset.ErrNeedsSites)
	}
	c.printChoices(term, cfg)
	if b, err = c.pack(cfg); err != nil {
		return b, console.Usagef("%v", err)
	}
	b.Order.Sim, b.Order.Env = c.Sim, os.Environ()
	b.Order.Data, err = filepath.Abs(c.Data)
	return b, err
}

// packForSites bundles a run for other machines. If each site is one client, it sets clients.count.
func (c *submitCmd) packForSites(ctx context.Context, term console.Terminal, l *member.Link,
	cfg *config.Config,
) (b bundle.Bundle, err error) {
	if c.Sim {
		return b, console.Usagef("--sim: the servers of %s do not run simulations: use weir sim, or the local queue", l.Membership().Service)
	}
	if _, isApp := flower.FindAppFolder(c.Config); isApp {
		if *cfg, err = flower.LoadConfigForSites(c.Config, c.Set); err != nil {
			return b, err
		}
	}
	seats, err := c.listSites(ctx, l)
	if err != nil {
		return b, err
	}
	if own := service.CountOwnDataSites(seats); own == len(seats) && own != cfg.Clients.Count {
		sets := c.overrideClientCount(term, own)
		if *cfg, err = flower.LoadConfigForSites(c.Config, sets); err != nil {
			return b, err
		}
	}
	if err := c.loadConfigForSiteData(cfg, seats); err != nil {
		return b, err
	}
	if err := flower.PrepareAppForSites(term, c.Config, c.Set, cfg); err != nil {
		return b, err
	}
	if err := bundle.CheckRemoteConfig(cfg); err != nil {
		return b, err
	}
	c.printChoices(term, *cfg)
	if b, err = c.pack(*cfg); err != nil {
		return b, console.Usagef("%v", err)
	}
	if err := b.PrepareForSites(c.Config); err != nil {
		return b, console.Usagef("%v", err)
	}
	if c.DryRun { // it lists the tables with the other files
		return b, nil
	}
	if names := b.Withheld; len(names) > 0 {
		fmt.Fprintf(term.Err, "weir: warning: not sent to the sites, since such files hold secrets: %s; if the trainer reads one, "+
			"add its name to problem.command, or have each site set env in its site.yaml\n", display.ReplaceUnprintable(words.ShortList(names)))
	}
	return b, c.checkDataFileUploadAllowed(cfg, &b, seats)
}

// upload signs and submits a bundle, and returns the number of the new run.
func (c *submitCmd) upload(ctx context.Context, l *member.Link, b *bundle.Bundle) (number uint64, err error) {
	file, err := os.CreateTemp("", "weir-submit-") // a retry must send exactly the same bytes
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
	for range service.MaxServers { // retries if the server that has the bundle fails before replicating it
		err = l.TryServers(ctx, func(server service.Member, _ int) error {
			answer, err := l.Send(ctx, server, http.MethodPut, "/bundles/"+s.Bundle, io.NewSectionReader(file, 0, bundle.MaxArchiveBytes+1))
			if err == nil {
				answer.Close()
			}
			return err
		})
		if err == nil {
			err = l.CallLongRunning(ctx, "/runs", s, &number)
		}
		if !member.HasStatus(err, http.StatusGone) {
			break
		}
	}
	return number, err
}

// printBundleFiles prints the files of a bundle.
func printBundleFiles(out io.Writer, b *bundle.Bundle) error {
	rows := [][]string{{"FILE", "SIZE"}}
	for _, f := range b.Files {
		size := words.Bytes(uint64(f.Size))
		if f.Link {
			size = "not copied"
		}
		rows = append(rows, []string{f.Name, size})
	}
	for _, name := range b.LeftOut {
		rows = append(rows, []string{name, "not sent to sites"})
	}
	if err := display.PrintColumns(out, rows); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "total, including the config: %s\n", b.DescribeSize())
	return err
}

// printChoices prints a config's warnings, its methods, and the settings that weir has chosen for it.
func (c *submitCmd) printChoices(term console.Terminal, cfg config.Config) {
	printWarnings(term, cfg)
	p := display.NewProgress(term.Err, cfg, c.Quiet)
	p.PrintMethods(cfg)
	p.PrintChoices(cfg.DescribeRun().Choices)
}
