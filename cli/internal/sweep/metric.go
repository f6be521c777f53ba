package sweep

import (
	"strings"

	"weir/config"
	"weir/problem"
	"weir/problem/learn"
)

// requestMetric makes sure that a run measures the sweep's metric, if that is a training metric. A run for
// which weir has found a test table measures such a metric only if its config names it, so this sets checkpoint.best.
func (c *Runner) requestMetric(cfg config.Config) config.Config {
	p, isBuiltIn := cfg.Problem.Config.(learn.Config)
	if !isBuiltIn || !strings.HasPrefix(c.Metric, "train_") || cfg.Checkpoint.Best != "" || cfg.Stop.Target.Metric == c.Metric {
		return cfg
	}
	tables := [2]string{string(p.Dataset), string(p.Test)}
	if _, isKnown := c.guessesTest[tables]; !isKnown {
		set, err := p.Read(problem.Run{
			Clients: cfg.Clients.Capacity(), Rules: problem.RulesNumbered(uint8(cfg.Rules())), Machine: problem.Machine{Data: c.Data},
		})
		c.guessesTest[tables] = err == nil && set.HasGuessedTestTable // the run reports an error
	}
	if c.guessesTest[tables] {
		cfg.Checkpoint.Best = c.Metric
	}
	return cfg
}
