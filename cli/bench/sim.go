package bench

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"text/tabwriter"

	"weir/cli/console"
	"weir/config"
	"weir/internal/json"
	"weir/internal/words"
	"weir/problem/learn"
	"weir/problem/learn/dataset"
	"weir/problem/learn/network"
	"weir/problem/learn/partition"
	"weir/problem/none"
	"weir/simulate"
)

// SimCmd is the command weir bench sim.
type SimCmd struct {
	JSON bool `name:"json" help:"Print the results as JSON."`
	Reps int  `default:"3" help:"Number of runs of each case; the median is reported (default ${default})."`
	// Case and Images are passed to the child process that measures a single run.
	Case   string `hidden:""`
	Images string `hidden:""`
}

// Help returns the command's long help text.
func (SimCmd) Help() string {
	return `Each case is a complete run with local steps, compression, admission and aggregation. A client takes one step on 20
samples, unless the case says otherwise. Every run has its own process, so that its peak memory and CPU time can be measured.

Example:
  weir bench sim --json`
}

// simResult is the result of one run of a case.
type simResult struct {
	Name                 string  `json:"name"`
	Params               int     `json:"params"`
	ClientStepsPerSecond float64 `json:"client_steps_per_second"`
	UpdatesPerSecond     float64 `json:"updates_per_second"`
	EventsPerSecond      float64 `json:"events_per_second"`
	PeakRSSBytes         uint64  `json:"peak_rss_bytes"` // 0 if the system does not report it
	WallSeconds          float64 `json:"wall_seconds"`   // excludes the time to read the data
	CPUSeconds           float64 `json:"cpu_seconds"`    // CPU time of the process; 0 if the system does not report it
}

// simCase is one simulator benchmark. Its config function takes the folder of the image data.
type simCase struct {
	name   string
	config func(images string) config.Config
}

var simCases = []simCase{
	{"logistic 7,850", func(images string) config.Config {
		return learningConfig(images, network.Logistic{}, 4000)
	}},
	{"mlp 159,010", func(images string) config.Config {
		return learningConfig(images, network.MLP{Hidden: []int{200}, Activation: network.ReLU}, 400)
	}},
	{"mlp 1,863,690", func(images string) config.Config {
		return learningConfig(images, network.MLP{Hidden: []int{1024, 1024}, Activation: network.ReLU}, 40)
	}},
	{"mlp 101,770, 600 samples a client", func(images string) config.Config {
		c := learningConfig(images, network.MLP{Hidden: []int{128}, Activation: network.ReLU}, 20)
		c.Clients.Count, c.Clients.Concurrency = clientCount*samplesPerClient/600, 10
		c.Local.Steps, c.Local.Batch = 19, 32
		return c
	}},
	{"mlp 101,770, 10,000 clients at work", func(images string) config.Config {
		c := learningConfig(images, network.MLP{Hidden: []int{128}, Activation: network.ReLU}, 2, "aggregate.kind=fedavg")
		c.Clients.Count, c.Clients.Concurrency = clientCount*samplesPerClient, clientCount*samplesPerClient
		return c
	}},
	{"none, 1,000,000 clients, 10,000 in flight", func(string) config.Config {
		c := publishedPolicyConfig("aggregate.kind=fedavg")
		c.Problem = config.Problem{Config: none.Config{}}
		c.Clients.Count, c.Clients.Concurrency = 1_000_000, 10_000
		c.Stop.Versions = 200
		c.Evaluate.Every.Versions = c.Stop.Versions
		return c
	}},
}

// publishedPolicyConfig returns the default config of a published policy, which has no update
// memory.
func publishedPolicyConfig(policy ...string) config.Config {
	c, err := config.New(policy...)
	if err != nil {
		panic(err) // unreachable: callers pass only built-in policies
	}
	return c
}

// learningConfig returns a run in which every client takes one step on all of its 20 samples. The
// policy defaults to fedbuff.
func learningConfig(images string, model network.Model, versions int, policy ...string) config.Config {
	if len(policy) == 0 {
		policy = []string{"aggregate.kind=fedbuff", "aggregate.size=10"}
	}
	c := publishedPolicyConfig(policy...)
	l := learn.DefaultConfig()
	l.Dataset, l.Model.Model, l.Partition.Rule = dataset.Name("idx:"+images), model, partition.IID{}
	c.Problem.Config = l
	c.Clients.Count, c.Clients.Concurrency = clientCount, 30
	c.Local.Epochs, c.Local.Steps, c.Local.Batch = 0, 1, samplesPerClient
	c.Local.LR = 0.001 // the data is noise; a small rate just keeps the model finite
	c.Stop.Versions, c.Evaluate.Every.Versions = versions, versions
	return c
}

// Run measures every case and prints a table or JSON.
func (c *SimCmd) Run(ctx context.Context, term console.Terminal) error {
	if c.Case != "" {
		return c.runCase(ctx, term)
	}
	images, err := writeNoiseImages()
	defer os.RemoveAll(images) //nolint:errcheck // a temporary folder
	if err != nil {
		return err
	}
	c.Images = images
	results := make([]simResult, 0, len(simCases))
	for _, k := range simCases {
		r, err := c.measureMedian(ctx, k.name, term)
		if err != nil {
			return fmt.Errorf("case %s: %w", k.name, err)
		}
		results = append(results, r)
	}
	if c.JSON {
		return console.PrintJSON(term.Out, results)
	}
	table := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "parameters\tclient steps/s\tupdates/s\tevents/s\tpeak memory\twall\tCPU\t  case\t")
	for _, r := range results {
		fmt.Fprintf(table, "%d\t%.0f\t%.0f\t%.0f\t%s\t%s\t%s\t  %s\t\n", r.Params, r.ClientStepsPerSecond, r.UpdatesPerSecond,
			r.EventsPerSecond, words.Bytes(r.PeakRSSBytes),
			console.FormatSeconds(r.WallSeconds), console.FormatSeconds(r.CPUSeconds), r.Name)
	}
	return table.Flush()
}

// measureMedian runs a case several times, each in its own process, and returns the run with the
// median duration.
func (c *SimCmd) measureMedian(ctx context.Context, name string, term console.Terminal) (simResult, error) {
	self, err := os.Executable()
	if err != nil {
		return simResult{}, err
	}
	runs := make([]simResult, max(c.Reps, 1))
	for i := range runs {
		fmt.Fprintf(term.Err, "%s: run %d of %d\n", name, i+1, len(runs))
		child := exec.CommandContext(ctx, self, "bench", "sim", "--case", name, "--images", c.Images)
		child.Stderr = term.Err
		out, err := child.Output()
		if err != nil {
			return simResult{}, err
		}
		if err := json.Unmarshal(out, &runs[i]); err != nil {
			return simResult{}, err
		}
	}
	slices.SortFunc(runs, func(a, b simResult) int { return cmp.Compare(a.WallSeconds, b.WallSeconds) })
	return runs[len(runs)/2], nil
}

// runCase runs the case c.Case in this process and prints its result as JSON.
func (c *SimCmd) runCase(ctx context.Context, term console.Terminal) error {
	at := slices.IndexFunc(simCases, func(k simCase) bool { return k.name == c.Case })
	if at < 0 {
		return console.Usagef("unknown benchmark case %q", c.Case)
	}
	cfg := simCases[at].config(c.Images)
	if err := cfg.Validate(); err != nil {
		return err
	}
	result, err := simulate.Run(ctx, cfg, simulate.Options{})
	if err != nil {
		return err
	}
	s := result.Summary
	perSecond := func(n uint64) float64 { return float64(n) / s.WallSeconds }
	r := simResult{
		Name: c.Case, Params: s.Parameters, WallSeconds: s.WallSeconds, PeakRSSBytes: peakRSS(),
		CPUSeconds:       cpuTime(os.Getpid()).Seconds(),
		UpdatesPerSecond: perSecond(s.Updates.Admitted), EventsPerSecond: s.Extra["events"] / s.WallSeconds,
	}
	if _, learns := cfg.Problem.Config.(learn.Config); learns {
		r.ClientStepsPerSecond = perSecond(s.Updates.Admitted * uint64(cfg.Local.Steps))
	}
	return console.PrintJSON(term.Out, r)
}
