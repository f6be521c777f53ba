package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/sweep"
	"weir/config"
	"weir/internal/atomicfile"
	"weir/measure"
	"weir/problem"
	"weir/problem/learn"
	"weir/problem/program"
	"weir/report"
)

type tuneCmd struct {
	Config   string   `arg:"" builtin:"" help:"The config to improve."`
	Over     []string `sep:"none" required:"" placeholder:"KEY=A,B" help:"Values to choose from, such as 'aggregate.kind=fedavg,fedbuff local.lr=0.03,0.1,0.3'. All combinations are compared."`
	Set      []string `sep:"none" placeholder:"KEY=VALUE" help:"Override one config key. May be repeated."`
	Machines string   `placeholder:"FILE" help:"Simulate on the measured machines in this file, written by weir calibrate."`
	Target   string   `placeholder:"METRIC=VALUE" help:"The value that the mean of five evaluations should reach soonest (default: stop.target, or what the unchanged config reaches)."`
	Budget   float64  `placeholder:"RUNS" help:"Total simulation budget, in full runs (default: a sixth of the number of configs)."`
	Out      string   `short:"o" default:"tuned.yaml" placeholder:"FILE" help:"File for the best config (default: ${default})."`
	dataFlag
	Quiet bool `short:"q" help:"Print no progress."`
	JSON  bool `name:"json" help:"Print the result as JSON."`
}

func (tuneCmd) Help() string {
	return `Searches hyperparameters by successive halving: simulates all combinations briefly, the better ones for longer, and the best
up to the target on several seeds. The result is the config that reaches the target soonest. It is chosen on validation data
held out from the training data, so the test data stays unseen. A full run lasts stop.time.

Examples:

  weir tune configs/quickstart.yaml --over 'aggregate.kind=adaptive,fedavg,fedbuff local.lr=0.03,0.1,0.3'
  weir tune mine.yaml --machines measured.yaml --over 'local.epochs=1,2,4' --target test_accuracy=0.85 -o fast.yaml`
}

// Run searches the grid for the best config.
func (c *tuneCmd) Run(ctx context.Context, term console.Terminal) error {
	over, err := sweep.ParseGrid(c.Over)
	if err != nil {
		return err
	}
	target, err := parseMetricTarget(c.Target)
	if err != nil {
		return err
	}
	sets := slices.Clone(c.Set)
	if c.Machines != "" {
		if sets, err = sweep.WithMeasuredMachines(c.Machines, sets, c.Over); err != nil {
			return err
		}
	}
	own, err := config.Load(c.Config, sets)
	if err != nil {
		return err
	}
	if err := sweep.ValidateMetricTarget(target, c.Config, sets); err != nil {
		return err
	}
	if own.Stop.Time == 0 {
		return console.Usagef("weir tune needs the duration of a full run: add --set stop.time=10m, or however long the config takes")
	}
	held, why := validationOverrides(own)
	if held != nil && target != nil {
		target.Metric = onValidationSplit(target.Metric)
	}
	all, err := sweep.LoadVariants(c.Config, append(sets, held...), over)
	if err != nil {
		return err
	}
	if why != "" {
		fmt.Fprintf(term.Err, "weir: warning: %s\n", why)
	}
	least := measure.MinBudget(len(all))
	budget := cmp.Or(c.Budget, max(least, float64(len(all))/6))
	if budget < least {
		return console.Usagef("--budget %g: is too little for %d configs: must be at least %.2g", budget, len(all), least)
	}
	return c.tune(ctx, term, own, all, target, budget)
}

// onValidationSplit returns validation_accuracy for test_accuracy, and so on. Other metrics stay.
func onValidationSplit(metric string) string {
	if _, quantity, found := learn.CutSplit(metric); found {
		return "validation_" + quantity
	}
	return metric
}

// validationOverrides returns the overrides that make a config evaluate on held-out validation
// data. If weir cannot hold data out, it returns a warning instead.
func validationOverrides(c config.Config) (sets []string, warning string) {
	switch c.Problem.Config.(type) {
	case program.Config:
		return nil, "tuning uses the trainer's own evaluation: make it evaluate on validation data, not on the test data"
	case learn.Config:
		if _, _, found := learn.CutSplit(c.Stop.Target.Metric); found {
			sets = append(sets, "stop.target.metric="+onValidationSplit(c.Stop.Target.Metric))
		}
		return append(sets, "evaluate.split=validation"), ""
	}
	return nil, ""
}

// tune searches, writes the best config, and prints the finalists.
func (c *tuneCmd) tune(ctx context.Context, term console.Terminal, own config.Config, all []sweep.Variant,
	target *report.Target, budget float64,
) error {
	candidates := make([]measure.Candidate, len(all))
	for i, v := range all {
		candidates[i] = measure.Candidate{Name: cmp.Or(strings.Join(v.Overrides, " "), unchangedConfigLabel), Config: v.Config}
	}
	show := display.NewProgress(term.Err, own, c.Quiet)
	show.PrintMethods(own)
	show.PrintChoices(own.DescribeRun().Choices)
	p := measure.Predictor{
		Target: target, Machine: problem.Machine{Data: c.Data},
		Progress: show.TrackSimulations(func(at measure.Candidate) float64 {
			return at.Config.Stop.Time.Seconds() / own.Stop.Time.Seconds() / budget
		}),
	}
	found, failed := p.Tune(ctx, candidates, budget)
	show.ClearLine()
	if found == nil {
		return failed
	}
	best := found.Predictions[0]
	i := slices.IndexFunc(candidates, func(c measure.Candidate) bool { return c.Name == best.Name })
	reached := !math.IsInf(best.Seconds.Cost(), 1)
	if reached {
		if err := c.writeBestConfig(own, all[i].Overrides, describeTuning(found)); err != nil {
			return err
		}
	}
	if err := c.printBestConfigs(term, found, reached); err != nil {
		return err
	}
	if errors.Is(failed, context.Canceled) {
		fmt.Fprintf(term.Err, "weir: interrupted: the finalists were simulated on few seeds (%d)\n", found.Draws)
		return errAlreadyReported
	}
	if failed == nil && !reached {
		return errAlreadyReported
	}
	return failed
}

// printBestConfigs prints the best configs, and the command to run next.
func (c *tuneCmd) printBestConfigs(term console.Terminal, found *measure.TuneResult, reached bool) error {
	if c.JSON {
		return console.PrintJSON(term.Out, found)
	}
	if err := printPredictions(term, &found.Forecast); err != nil || !reached {
		return err
	}
	_, err := fmt.Fprintf(term.Out, "%s\nnext: %s%s\n", describeTuning(found), display.FormatCommand("sim", c.Out, nil), c.formatDataFlag())
	return err
}

// describeTuning says which config is the best, why, and what the search cost.
func describeTuning(t *measure.TuneResult) string {
	best := t.Predictions[0]
	unchanged := slices.IndexFunc(t.Predictions, func(p report.Prediction) bool { return p.Name == unchangedConfigLabel })
	own := t.Predictions[unchanged].Seconds.Median
	text := fmt.Sprintf("%s reaches %s %s after %s",
		best.Name, t.Target.Metric, console.FormatNumber(t.Target.Value), console.FormatSeconds(best.Seconds.Median))
	switch {
	case best.Name == unchangedConfigLabel:
		text = "the config " + text + ", and no other config is faster"
	case !(own < math.Inf(1)):
		text += ", and the config as it is does not"
	default:
		text += ", and the config as it is after " + console.FormatSeconds(own)
	}
	return text + fmt.Sprintf(" (medians; seeds: %d).\nThe best of %d configs, for the time of %.1f full runs.", t.Draws, t.Configs, t.Runs)
}

const unchangedConfigLabel = "as it is"

// writeBestConfig writes the config with the chosen overrides. It omits the measured machines,
// since the config is meant for the real ones.
func (c *tuneCmd) writeBestConfig(own config.Config, chosen []string, why string) error {
	best, err := config.Load(c.Config, slices.Concat(c.Set, []string{fmt.Sprint("clients.count=", own.Clients.Count)}, chosen))
	if err != nil {
		return err
	}
	head := "# " + strings.ReplaceAll(why, "\n", "\n# ") + "\n"
	return atomicfile.WriteBytes(c.Out, append([]byte(head), best.Written()...))
}
