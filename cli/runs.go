package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/remote"
	"weir/cli/internal/runfolder"
	"weir/internal/dirlock"
	"weir/internal/ending"
	"weir/record"
	"weir/service"
)

type runsCmd struct {
	Dir  string `arg:"" default:"runs" help:"Folder of runs, or a service, such as local: or team: (default: ${default})."`
	JSON bool   `name:"json" help:"Print the list as JSON."`
}

func (runsCmd) Help() string {
	return `For each unfinished run, the list shows whether it is still running, or else the command that resumes it.

Examples:

  weir runs
  weir runs runs/asynchrony-10
  weir runs local:`
}

// runListing is one row of the output of weir runs.
type runListing struct {
	Dir        string    `json:"dir"`
	Kind       string    `json:"kind,omitempty"` // sim or cluster
	Began      time.Time `json:"began"`
	Versions   uint64    `json:"versions"`
	Seconds    float64   `json:"seconds"`           // duration on the run's own clock
	IsEmulated bool      `json:"emulated,omitzero"` // a cluster's times come from the config
	Metric     string    `json:"metric,omitempty"`
	Best       float64   `json:"best"`
	Final      float64   `json:"final"`
	Proof      string    `json:"proof,omitempty"`     // the metric that shows whether the run converged
	Unsettled  bool      `json:"unsettled,omitempty"` // the run did not converge
	StoppedBy  string    `json:"stopped_by,omitempty"`
	Next       string    `json:"next,omitempty"` // for an unfinished run: the command that resumes it, or that it is running
}

// Run lists the runs.
func (c *runsCmd) Run(ctx context.Context, term console.Terminal) error {
	if remote.IsAddress(c.Dir) {
		return c.listServiceRuns(ctx, term)
	}
	entries, err := os.ReadDir(c.Dir)
	if errors.Is(err, os.ErrNotExist) {
		return console.Usagef("%s: no such folder: weir sim configs/quickstart.yaml makes a first run, and weir runs local: lists the queue", c.Dir)
	} else if err != nil {
		return err
	}
	runs := []runListing{}
	for _, e := range entries {
		dir := filepath.Join(c.Dir, e.Name())
		config, err := os.Stat(filepath.Join(dir, "config.yaml"))
		if err != nil {
			continue // not a run folder; it may hold a sweep
		}
		r, err := readRunListing(dir)
		if err != nil {
			return err
		}
		if r.Began.IsZero() { // a simulation has no clocks, and is never fetched
			r.Began = config.ModTime()
		}
		runs = append(runs, r)
	}
	slices.SortStableFunc(runs, func(a, b runListing) int { return a.Began.Compare(b.Began) })
	if c.JSON {
		return console.PrintJSON(term.Out, runs)
	}
	table := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "RUN\tBEGAN\tVERSIONS\tTIME\tBEST\tSTOPPED BY")
	for _, r := range runs {
		fmt.Fprintf(table, "%s\t%s\t", r.Dir, r.Began.Format("2 Jan 15:04"))
		if r.Next != "" {
			fmt.Fprintf(table, "\t\t\t%s\n", r.Next)
			continue
		}
		best := "-"
		switch {
		case r.Unsettled:
			best = fmt.Sprintf("%s %s at the end, not at rest", r.Metric, console.FormatNumber(r.Final))
		case r.Proof != "":
			best = fmt.Sprintf("%s %s at the end", r.Metric, console.FormatNumber(r.Final))
		case r.Metric != "":
			best = r.Metric + " " + console.FormatNumber(r.Best)
		}
		took := console.FormatSeconds(r.Seconds)
		if r.IsEmulated {
			took += " emulated"
		}
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\n", r.Versions, took, best, r.StoppedBy)
	}
	return table.Flush()
}

// listServiceRuns lists the runs of a service.
func (c *runsCmd) listServiceRuns(ctx context.Context, term console.Terminal) error {
	name, _, _ := strings.Cut(c.Dir, ":")
	l, err := remote.Connect(name)
	if err != nil {
		return err
	}
	var runs []service.RunStatus
	if err := l.Call(ctx, "/runs", nil, &runs); err != nil {
		return remote.RefusalAsUsageError(err)
	}
	if c.JSON {
		return console.PrintJSON(term.Out, runs)
	}
	first := slices.IndexFunc(runs, func(r service.RunStatus) bool { return !r.State.IsFinished() })
	if first < 0 {
		first = len(runs)
	}
	older := max(0, first-20) // hides all but the 20 finished runs before the first unfinished one
	rows := [][]string{{"RUN", "NAME", "BY", "METRIC", "SUBMITTED", "STATE", ""}}
	for _, r := range runs[older:] {
		f, metric := remote.Run{RunStatus: r, Link: l}, ""
		if r.Metric.Name != "" {
			metric = r.Metric.Name + " " + console.FormatNumber(r.Metric.Value)
		}
		rows = append(rows, []string{
			f.Address(), r.Name, r.By, metric, time.UnixMilli(r.Submitted).Format("2 Jan 15:04"), string(r.State),
			f.StateDetail(),
		})
	}
	if l.Membership().Service == service.LocalName { // the local queue has one user, so drop the column BY
		for i, row := range rows {
			rows[i] = slices.Delete(row, 2, 3)
		}
	}
	if err := display.PrintColumns(term.Out, rows); err != nil || older == 0 {
		return err
	}
	_, err = fmt.Fprintf(term.Out, "%d older runs are not shown; --json lists all\n", older)
	return err
}

func readRunListing(dir string) (runListing, error) {
	s, ended, err := record.ReadSummary(dir)
	r := runListing{Dir: dir, Kind: s.Kind, Versions: s.Versions, Seconds: s.VirtualSeconds, StoppedBy: s.StoppedBy}
	if len(s.Clocks) > 0 {
		r.Began = slices.MinFunc(s.Clocks, func(a, b record.Clock) int { return a.Start.Compare(b.Start) }).Start.Local()
	}
	if text, missing := os.ReadFile(filepath.Join(dir, record.ConfigFile)); missing == nil && ended {
		r.IsEmulated = (&record.Loaded{Dir: dir, Summary: s, Config: text}).HasEmulatedTimes()
	}
	if names := s.Headlines(); len(names) > 0 {
		r.Metric, r.Best, r.Final = names[0], s.Metrics[names[0]].Best, s.Metrics[names[0]].Final
		r.Proof, r.Unsettled = s.Proof(), s.Unsettled()
	}
	if err != nil || ended && s.StoppedBy != ending.Interrupt {
		return r, err
	}
	if free, err := dirlock.IsUnlocked(dir); err != nil {
		return r, err
	} else if !free {
		r.Next = "still going on"
		return r, nil
	}
	command := "sim"
	if record.OnCluster(dir) {
		command = "up"
	} else if runfolder.PathExists(dir, collectedListFile) {
		r.Next = "unfinished on its cluster"
		return r, nil
	}
	r.Next = fmt.Sprintf("go on with: weir %s --resume %s", command, display.ShellQuote(dir))
	return r, nil
}
