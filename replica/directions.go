package replica

import (
	"fmt"

	"weir/internal/semantics"
	"weir/problem"
)

// checkDirections returns why an evaluation cannot decide what the config asks of it, or "". Other programs declare their
// metrics, so their config is refused before the run.
func (r *Run[T]) checkDirections(version uint64, metrics problem.Metrics) string {
	if r.Problem == nil || !r.Problem.OpenMetrics || !semantics.Has(r.Ledger.Rules(), semantics.DirectionsByWords) {
		return ""
	}
	for _, m := range metrics {
		var key string
		switch {
		case !r.Problem.IsNeutral(m.Name):
			continue
		case m.Name == r.config.Checkpoint.Best:
			key = "checkpoint.best"
		case m.Name == r.config.Stop.Target.Metric:
			key = "stop.target"
		case r.config.Stop.Patience > 0 && version > 0 && r.earlyStoppingMetric() == "":
			key = "stop.patience"
		default:
			continue
		}
		return fmt.Sprintf(`%s needs to know whether %s should rise or fall: pass metrics={%[2]q: "up"} or "down" to weir, `+
			"or put the word score or error into its name, and start a new run", key, m.Name)
	}
	return ""
}
