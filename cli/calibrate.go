package cli

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/fleet"
	"weir/internal/atomicfile"
	"weir/internal/words"
	"weir/measure"
	"weir/record"
	"weir/report"
)

type calibrateCmd struct {
	Dirs []string `arg:"" name:"run" help:"Run folders, all with the same clients."`
	Out  string   `short:"o" default:"measured.yaml" placeholder:"FILE" help:"Output file for the measured machines (default: ${default})."`
}

func (calibrateCmd) Help() string {
	return `Builds a profile of each client's machine from its recorded rounds: compute time, transfer time and dropout rate. Any
config can use the resulting file instead of clients.speed and clients.link:

  clients: {file: measured.yaml}

A simulation with the run's seed repeats the recorded times. Other seeds sample new times from the same profiles.

Bandwidth can only be estimated from updates of different sizes: give one run with compression and one without.

Examples:

  weir calibrate runs/quickstart-1
  weir predict measured.yaml configs/quickstart.yaml`
}

// Run measures the machines of the runs' clients.
func (c *calibrateCmd) Run(term console.Terminal) error {
	runs, err := openRuns(c.Dirs)
	if err != nil {
		return err
	}
	found, err := measure.Calibrate(runs)
	if err != nil {
		return err
	}
	machines, err := found.Machines.MarshalYAML()
	if err != nil {
		return err
	}
	text := fmt.Sprintf("# The machines of the clients of %s, as weir calibrate measured them.\n"+
		"# Use them in any config: clients: {file: %s}\n"+
		"# A round is [seconds before, during, after the local work], excluding the time that bandwidth explains.\n",
		strings.Join(c.Dirs, ", "), c.Out)
	if err := atomicfile.WriteBytes(c.Out, append([]byte(text), machines...)); err != nil {
		return err
	}
	return c.printCalibration(term, runs, found)
}

// printCalibration prints a summary of the measured machines, and warns about unreliable input.
func (c *calibrateCmd) printCalibration(term console.Terminal, runs []*record.Loaded, found *measure.Calibration) error {
	machines := found.Machines.Clients
	fmt.Fprintf(term.Out, "%d machines from %d rounds\n", len(machines), found.Rounds)
	table := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "  CLIENTS\tMIN\tMEDIAN\tMAX")
	row := func(name string, write func(float64) string, value func(m *fleet.Machine) float64) {
		all := make([]float64, len(machines))
		for i := range machines {
			all[i] = value(&machines[i])
		}
		slices.Sort(all)
		fmt.Fprintf(table, "  %s\t%s\t%s\t%s\n", name, write(all[0]), write(all[len(all)/2]), write(all[len(all)-1]))
	}
	for part, name := range []string{"time before the work", "time of the work", "time after it"} {
		row(name, console.FormatSeconds, func(m *fleet.Machine) float64 { return m.Typical()[part] })
	}
	rate := func(v float64) string {
		if v == 0 {
			return "unknown"
		}
		return fleet.Rate(v).String()
	}
	row("bandwidth down", rate, func(m *fleet.Machine) float64 { return float64(m.Down) })
	row("bandwidth up", rate, func(m *fleet.Machine) float64 { return float64(m.Up) })
	if err := table.Flush(); err != nil {
		return err
	}
	warn := func(format string, args ...any) { fmt.Fprintf(term.Err, "weir: warning: "+format+"\n", args...) }
	if nodes := found.Machines.Nodes; nodes.Link > 0 {
		fmt.Fprintf(term.Out, "all transfers share the links of %s, at %v each\n", words.Count(nodes.Count, "node"), nodes.Link)
	}
	for _, w := range found.Machines.Workers {
		fmt.Fprintf(term.Out, "the clients of %s share its link: %s up, %s down\n",
			display.ReplaceUnprintable(w.Name), rate(float64(w.Up)), rate(float64(w.Down)))
	}
	if found.IsNodeLinkAssumed {
		warn("the workers' own links may have been the limit instead of the nodes': a run with aggregate.kind=fedasync may tell them apart")
	}
	if !found.Machines.HasSharedLinks() && !slices.ContainsFunc(machines, func(m fleet.Machine) bool { return m.Up > 0 }) {
		warn("predictions ignore the size of updates, since those of %s do not show the bandwidth: add a run with another compress.kind",
			formatSizeRange(found.Up))
	} else if text := describeUnknownBandwidths(found.Machines); text != "" {
		warn("%s", text)
	}
	if c, err := report.Compare(runs, nil); err == nil {
		for _, r := range c.Runs {
			if text := r.DescribeSharedProcesses(); text != "" {
				warn("the measured work includes waiting, which other settings would change: %s waited %s", r.Dir, text)
			}
			if trouble := r.DescribeFailure(); trouble != "" {
				warn("%s", trouble)
			}
		}
	}
	for _, l := range runs {
		switch {
		case l.Summary.Kind == "sim":
			warn("%s was simulated, so these are no real machines: to measure a cluster, pass the run folder that weir up printed", l.Dir)
		case l.Emulated():
			fmt.Fprintf(term.Out, "the round times of %s were emulated from clients.speed; start workers with weir worker for real times\n",
				l.Dir)
		}
	}
	if len(found.Unseen) > 0 {
		warn("%d clients finished no round, so their profiles are estimates: measure a longer run", len(found.Unseen))
	}
	_, err := fmt.Fprintf(term.Out, "next: weir predict %s %s\n", c.Out, filepath.Join(c.Dirs[0], "config.yaml"))
	return err
}

// formatSizeRange formats a range of sizes, or a single size if both ends print the same.
func formatSizeRange(s measure.SizeRange) string {
	if least, most := words.Bytes(uint64(s.Least)), words.Bytes(uint64(s.Most)); least != most {
		return least + " to " + most
	}
	return words.Bytes(uint64(s.Most))
}
