package cli

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/sweep"
	"weir/config"
	"weir/internal/words"
	"weir/measure"
	"weir/problem"
	"weir/report"
)

type predictCmd struct {
	Machines string   `arg:"" help:"File of measured machines, written by weir calibrate."`
	Configs  []string `arg:"" name:"config" builtin:"" help:"Configs to compare on these machines."`
	Set      []string `sep:"none" placeholder:"KEY=VALUE" help:"Override one key in every config. May be repeated."`
	Over     []string `sep:"none" xor:"over" placeholder:"KEY=A,B" help:"Also compare these values of a key, such as aggregate.kind=fedavg,fedbuff. Several keys, separated by spaces, form a grid."`
	WhatIf   bool     `name:"what-if" xor:"over" help:"Show how much sooner the target would be reached after each single improvement to the machines."`
	Target   string   `placeholder:"METRIC=VALUE" help:"Compare the time until the mean of five evaluations reaches this value (default: stop.target, or a value that all runs reach)."`
	Seeds    int      `default:"5" placeholder:"N" help:"Simulations of each config (default: ${default})."`
	dataFlag
	Quiet bool   `short:"q" help:"Print no progress."`
	JSON  bool   `name:"json" help:"Print the comparison as JSON. The HTML report is then written only with --out."`
	Out   string `placeholder:"FILE" help:"File for the HTML report (default: predicted.html)."`
}

func (predictCmd) Help() string {
	return `Simulates each config several times on the machines that weir calibrate measured, and compares the configs by time to a
target, aggregation bias and bytes. Values are medians, with the minimum and maximum in brackets. The simulations of a config
differ in the machines' times, in client sampling and in the order of the samples. A target is reached between two
evaluations, so the minimum time is the time of the earlier one.

Examples:

  weir calibrate runs/quickstart-1
  weir predict measured.yaml configs/quickstart.yaml --over aggregate.kind=adaptive,fedavg,fedbuff
  weir predict measured.yaml mine.yaml other.yaml --target test_accuracy=0.85
  weir predict measured.yaml runs/quickstart-1/config.yaml --what-if`
}

// Run compares the configs.
func (c *predictCmd) Run(ctx context.Context, term console.Terminal) error {
	all, err := c.loadCandidateConfigs()
	if err != nil {
		return err
	}
	if c.Seeds < 1 {
		return console.Usagef("--seeds %d: must be at least 1", c.Seeds)
	}
	p := measure.Predictor{Draws: c.Seeds, Machine: problem.Machine{Data: c.Data}}
	if p.Target, err = parseMetricTarget(c.Target); err != nil {
		return err
	}
	if err := sweep.ValidateMetricTarget(p.Target, c.Configs[0], append(c.Set, "clients.file="+c.Machines)); err != nil {
		return err
	}
	if m := all[0].Config.Clients.Machines; m.Nodes.Link == 0 && all[0].Config.Clients.Count > len(m.Clients) && m.Clients[0].Worker != "" {
		fmt.Fprintf(term.Err,
			"weir: warning: %s has no bandwidth for the nodes' links, which %d clients may fill: add nodes: {count: N, link: RATE}\n",
			c.Machines, all[0].Config.Clients.Count)
	}
	if text := describeUnknownBandwidths(all[0].Config.Clients.Machines); text != "" && differInCompression(all) {
		fmt.Fprintf(term.Err, "weir: warning: %s\n", text)
	}
	progress := display.NewProgress(term.Err, all[0].Config, c.Quiet)
	progress.PrintMethods(all[0].Config)
	progress.PrintChoices(all[0].Config.DescribeRun().Choices)
	p.Progress = progress.TrackSimulations(func(measure.Candidate) float64 { return 1 / float64(len(all)*c.Seeds) })
	found, err := p.Predict(ctx, all)
	progress.ClearLine()
	if err != nil {
		return err
	}
	if !c.WhatIf {
		found.Notes = c.describeDifferences(all)
	}
	if c.Out == "" && !c.JSON {
		c.Out = "predicted.html"
	}
	if c.Out != "" {
		if err := found.WriteFile(c.Out, c.Machines); err != nil {
			return err
		}
	}
	if c.JSON {
		return console.PrintJSON(term.Out, found)
	}
	show := printPredictions
	if c.WhatIf {
		show = printWhatIf
	}
	if err := show(term, found); err != nil {
		return err
	}
	_, err = fmt.Fprintf(term.Out, "%s shows more: open it in a browser\n", c.Out)
	return err
}

// loadCandidateConfigs loads the configs, each with its variants from --over.
func (c *predictCmd) loadCandidateConfigs() (all []measure.Candidate, err error) {
	over, err := sweep.ParseGrid(c.Over)
	if err != nil {
		return nil, err
	}
	sets, err := sweep.WithMeasuredMachines(c.Machines, c.Set, c.Over)
	if err != nil {
		return nil, err
	}
	names := labelConfigs(c.Configs)
	for i, path := range c.Configs {
		some, err := sweep.LoadVariants(path, sets, over)
		if err != nil {
			return nil, err
		}
		for k, v := range some {
			if k > 0 && v.Policy() == "adaptive" && len(config.CompareSettings([]config.Config{some[0].Config, v.Config})) == 0 {
				continue // it only names the default policy
			}
			name := cmp.Or(v.Name(), names[i])
			if name != names[i] && len(c.Configs) > 1 {
				name = names[i] + " " + name
			}
			all = append(all, measure.Candidate{Name: name, Config: v.Config})
		}
	}
	if c.WhatIf {
		return c.whatIfCandidates(all)
	}
	return all, nil
}

// describeDifferences describes the settings in which the candidates differ, besides the keys of --over.
func (c *predictCmd) describeDifferences(all []measure.Candidate) []string {
	var configs []config.Config
	var names []string
	for _, candidate := range all {
		configs, names = append(configs, candidate.Config), append(names, candidate.Name)
	}
	return report.DescribeDifferences(slices.DeleteFunc(config.CompareSettings(configs), func(d config.SettingDifference) bool {
		return strings.Contains(" "+strings.Join(c.Over, " "), " "+d.Key+"=")
	}), names)
}

// whatIfCandidates returns the single config on the measured machines, and on improved machines.
func (c *predictCmd) whatIfCandidates(all []measure.Candidate) ([]measure.Candidate, error) {
	if len(all) > 1 {
		return nil, console.Usagef("--what-if: looks at one config at a time: give one")
	}
	clients := all[0].Config.Clients
	if n := len(clients.Machines.Clients); clients.Count != n {
		return nil, console.Usagef("clients.count %d: must be %d with --what-if, as in %s", clients.Count, n, c.Machines)
	}
	return measure.WhatIfCandidates(all[0]), nil
}

// parseMetricTarget parses --target, and returns nil if it is empty.
func parseMetricTarget(text string) (*report.Target, error) {
	if text == "" {
		return nil, nil
	}
	t, err := report.ParseTarget(text)
	if err != nil {
		return nil, console.Usagef("--target: %v", err)
	}
	return &t, nil
}

// labelConfigs names configs by their file names, or by their paths if any names collide.
func labelConfigs(paths []string) []string {
	names := make([]string, len(paths))
	for i, path := range paths {
		names[i] = strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
	}
	if slices.ContainsFunc(names, func(n string) bool { return countOccurrences(names, n) > 1 }) {
		return paths
	}
	return names
}

func countOccurrences(names []string, name string) (n int) {
	for _, other := range names {
		if other == name {
			n++
		}
	}
	return n
}

func printPredictions(term console.Terminal, f *report.Forecast) error {
	rows := [][]string{{
		"CONFIG", "TO " + f.Target.Metric + " " + console.FormatNumber(f.Target.Value), "BYTES UP", "BIAS", "STALENESS", "UPDATES/S",
		"VERSIONS", "LAST FIVE", "BYTES DOWN", // last, because scripts read the columns by position
	}}
	for _, p := range f.Predictions {
		size := func(v float64) string { return words.Bytes(uint64(v)) }
		row := []string{
			p.Name, p.Seconds.FormatWith(console.FormatSeconds), p.BytesUp.FormatWith(size),
			p.FindShownBias().FormatWith(console.FormatNumber), p.Staleness.FormatWith(console.FormatNumber),
			p.Updates.FormatWith(console.FormatNumber), p.Versions.FormatWith(console.FormatNumber),
			p.Final.FormatWith(console.FormatNumber), p.BytesDown.FormatWith(size),
		}
		if p.Efficient {
			row[0] += " *"
		}
		rows = append(rows, row)
	}
	if err := printRows(term, rows); err != nil {
		return err
	}
	for _, note := range f.Notes {
		fmt.Fprintln(term.Out, display.ReplaceUnprintable(note))
	}
	last := "* " + f.Summary()
	switch few, none := f.EvaluationWarning(), len(f.ParetoFront()) == 0; {
	case few != "" && none:
		last = few
	case few != "":
		last = few + "\n" + last
	case none:
		last = "no config reaches the target: choose a lower one with --target, or longer runs"
	}
	_, err := fmt.Fprintln(term.Out, last)
	return err
}

// printWhatIf prints how much time each improvement to the machines would have saved.
func printWhatIf(term console.Terminal, f *report.Forecast) error {
	rows := [][]string{{"CHANGE", "TO " + f.Target.Metric + " " + console.FormatNumber(f.Target.Value), "SAVED"}}
	for _, p := range f.Predictions {
		saved := ""
		if p.Saved != nil {
			saved = p.Saved.FormatWith(console.FormatSeconds)
		}
		rows = append(rows, []string{p.Name, p.Seconds.FormatWith(console.FormatSeconds), saved})
	}
	if err := printRows(term, rows); err != nil {
		return err
	}
	_, err := fmt.Fprintln(term.Out, f.Summary())
	return err
}

func printRows(term console.Terminal, rows [][]string) error {
	text := display.ChooseTableLayout(display.TerminalWidth(term.Out),
		display.FormatAligned(rows), display.FormatAligned(display.Transpose(rows)), display.FormatRowsAsLists(rows))
	_, err := fmt.Fprint(term.Out, text)
	return err
}
