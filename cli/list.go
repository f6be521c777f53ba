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

	"weir/internal/dirlock"
	"weir/record"
	"weir/service"
)

type runsCmd struct {
	Dir  string `arg:"" default:"runs" help:"Folder of runs, or a service, such as local: or team: (default: ${default})."`
	JSON bool   `name:"json" help:"Print the list as JSON."`
}

func (runsCmd) Help() string {
	return `Runs that have not ended go on, or can: the list says how.

Examples:

  weir runs
  weir runs runs/asynchrony-10
  weir runs local:`
}

// listed is a run in the list.
type listed struct {
	Dir       string    `json:"dir"`
	Kind      string    `json:"kind,omitempty"` // sim or cluster
	Began     time.Time `json:"began"`
	Versions  uint64    `json:"versions"`
	Seconds   float64   `json:"seconds"` // of the run's own time
	Metric    string    `json:"metric,omitempty"`
	Best      float64   `json:"best"`
	Final     float64   `json:"final"`
	Proof     string    `json:"proof,omitempty"`     // the metric that proves whether the run came to rest
	Unsettled bool      `json:"unsettled,omitempty"` // it did not
	StoppedBy string    `json:"stopped_by,omitempty"`
	Next      string    `json:"next,omitempty"` // how a run goes on that has not ended
}

// Run lists the runs.
func (c *runsCmd) Run(ctx context.Context, term terminal) error {
	if isAddress(c.Dir) {
		return c.queue(ctx, term)
	}
	entries, err := os.ReadDir(c.Dir)
	if errors.Is(err, os.ErrNotExist) {
		return usage("%s: no such folder: weir sim configs/quickstart.yaml makes a first run, and weir runs local: lists the queue", c.Dir)
	} else if err != nil {
		return err
	}
	runs := []listed{}
	for _, e := range entries {
		dir := filepath.Join(c.Dir, e.Name())
		config, err := os.Stat(filepath.Join(dir, "config.yaml"))
		if err != nil {
			continue // no run, or a sweep of several
		}
		r, err := list(dir)
		if err != nil {
			return err
		}
		r.Began = config.ModTime()
		runs = append(runs, r)
	}
	slices.SortStableFunc(runs, func(a, b listed) int { return a.Began.Compare(b.Began) })
	if c.JSON {
		return printJSON(term.out, runs)
	}
	table := tabwriter.NewWriter(term.out, 0, 0, 2, ' ', 0)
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
			best = fmt.Sprintf("%s %s at the end, not at rest", r.Metric, figure(r.Final))
		case r.Proof != "":
			best = fmt.Sprintf("%s %s at the end", r.Metric, figure(r.Final))
		case r.Metric != "":
			best = r.Metric + " " + figure(r.Best)
		}
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\n", r.Versions, seconds(r.Seconds), best, r.StoppedBy)
	}
	return table.Flush()
}

// queue lists the runs of a service.
func (c *runsCmd) queue(ctx context.Context, term terminal) error {
	name, _, _ := strings.Cut(c.Dir, ":")
	l, err := linkTo(name)
	if err != nil {
		return err
	}
	var runs []service.Shown
	if err := l.Ask(ctx, "/runs", nil, &runs); err != nil {
		return turnedDown(err)
	}
	if c.JSON {
		return printJSON(term.out, runs)
	}
	first := slices.IndexFunc(runs, func(r service.Shown) bool { return !r.State.Over() })
	if first < 0 {
		first = len(runs)
	}
	older := max(0, first-20) // which people have seen
	rows := [][]string{{"RUN", "NAME", "BY", "SUBMITTED", "STATE", ""}}
	for _, r := range runs[older:] {
		f := found{r, l}
		rows = append(rows, []string{
			f.address(), r.Name, r.By, time.UnixMilli(r.Submitted).Format("2 Jan 15:04"), string(r.State),
			f.detail(),
		})
	}
	if l.Card().Service == service.Local { // which has one user
		for i, row := range rows {
			rows[i] = slices.Delete(row, 2, 3)
		}
	}
	if err := printColumns(term.out, rows); err != nil || older == 0 {
		return err
	}
	_, err = fmt.Fprintf(term.out, "and %d older runs, which --json lists\n", older)
	return err
}

func list(dir string) (listed, error) {
	s, ended, err := record.ReadSummary(dir)
	r := listed{Dir: dir, Kind: s.Kind, Versions: s.Versions, Seconds: s.VirtualSeconds, StoppedBy: s.StoppedBy}
	if names := s.Headlines(); len(names) > 0 {
		r.Metric, r.Best, r.Final = names[0], s.Metrics[names[0]].Best, s.Metrics[names[0]].Final
		r.Proof, r.Unsettled = s.Proof(), s.Unsettled()
	}
	if err != nil || ended && s.StoppedBy != "interrupt" {
		return r, err
	}
	if free, err := dirlock.Free(dir); err != nil {
		return r, err
	} else if !free {
		r.Next = "still going on"
		return r, nil
	}
	command := "sim"
	if record.OnCluster(dir) {
		command = "up"
	}
	r.Next = fmt.Sprintf("go on with: weir %s --resume %s", command, quoted(dir))
	return r, nil
}
