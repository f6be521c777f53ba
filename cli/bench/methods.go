package bench

import (
	"context"
	"fmt"
	"runtime"
	"text/tabwriter"

	"weir/cli/console"
	"weir/cli/internal/builtin"
	"weir/config"
	"weir/internal/forkjoin"
	"weir/internal/versioncost"
)

// MethodsCmd is the command weir bench methods.
type MethodsCmd struct {
	vectorFlags
	Configs []string `arg:"" optional:"" name:"config" help:"Config files, or names of built-in configs (default: pipeline and thin-links)."`
}

// Help returns the command's long help text.
func (MethodsCmd) Help() string {
	return `Makes versions of n float32 parameters, each from two updates, with a config's compression, update memory and outer
optimiser. Nothing is trained, sent or stored. A FedFix window should be longer than a commit and its updates together.

  copy      copying the model in memory: the unit of the column copies
  encode    error feedback and compression of an update, on a worker
  update    verifying an update, measuring its norm and adding it to the window, on a node
  commit    making a version and compressing it, on all cores of a node
  download  applying the difference between two versions, on a worker
  whole     encoding the whole version, for a worker that is new or far behind

Examples:
  weir bench methods --n 1000000
  weir bench methods thin-links --n 1000000 --json`
}

// Run measures every config and prints a table or JSON.
func (c *MethodsCmd) Run(ctx context.Context, term console.Terminal) error {
	names := c.Configs
	if len(names) == 0 {
		names = []string{"pipeline", "thin-links"}
	}
	var results []versioncost.Result
	for _, name := range names {
		r, err := c.measureConfig(ctx, term, name)
		if err != nil {
			return err
		}
		results = append(results, r)
	}
	if c.JSON {
		return console.PrintJSON(term.Out, results)
	}
	table := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "wall\tCPU\tcopies\t  stage")
	for _, r := range results {
		for _, s := range r.Stages {
			fmt.Fprintf(table, "%.2f ms\t%s\t%s\t  %s: %s\n",
				float64(s.NS)/1e6, formatOrDash("%.2f ms", float64(s.CPUNS)/1e6), formatOrDash("%.1f", s.Copies), r.Name, s.Name)
		}
	}
	return table.Flush()
}

func (c *MethodsCmd) measureConfig(ctx context.Context, term console.Terminal, name string) (none versioncost.Result, _ error) {
	path, err := builtin.ResolveConfig(name)
	if err != nil {
		return none, err
	}
	cfg, err := config.Load(path, nil)
	if err != nil {
		return none, err
	}
	if cfg.Combines() || cfg.Ledger().ClientPrivacy || cfg.Aggregate.Secure {
		return none, console.Usagef("%s: this benchmark covers no aggregation program, client-level privacy or secure aggregation: "+
			"time a run of weir sim instead", name)
	}
	fmt.Fprintf(term.Err, "%s, versions: %d\n", name, c.Reps)
	runtime.GC() // frees the vectors of the previous config
	w, err := versioncost.New(cfg, c.N)
	if err != nil {
		return none, err
	}
	w.Model.UseCores(runtime.GOMAXPROCS(0), forkjoin.RunAll)
	w.Encoder.UseCores(forkjoin.CountBackgroundCores(runtime.GOMAXPROCS(0)), forkjoin.RunAll)
	return w.Measure(ctx, name, c.Reps)
}
