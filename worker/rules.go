package worker

import (
	"errors"
	"fmt"
	"math"
	"os"

	"weir/internal/json"
	"weir/problem"
	"weir/vec"
)

// Rules are what the owner of a machine asks of its worker, whatever the run's config says. The
// worker stands between trainer and network, so they hold for any trainer.
type Rules struct {
	Wrap    []string `json:"wrap,omitempty"`    // stands before the trainer's command
	Devices []string `json:"devices,omitempty"` // GPUs, in place of problem.devices
	Samples int      `json:"samples,omitzero"`  // no update of fewer samples is sent
	Norm    float64  `json:"norm,omitzero"`     // no larger update is sent; 0 is no limit
	Silent  bool     `json:"silent,omitzero"`   // the run is not told what a trainer's errors say
}

// ReadRules reads rules from a file of JSON. An empty path has none.
func ReadRules(path string) (r Rules, err error) {
	if path == "" {
		return r, nil
	}
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	return r, err
}

// errWithheld marks the failure of a round whose update the rules keep at the site.
var errWithheld = errors.New("the update does not leave this site")

// countDistinct returns the most different samples in a client's round. A report counts a sample
// once for each use, so it can be far above the size of the client's data.
func (p *pool[T]) countDistinct(client int, report *problem.Report) int {
	if p.sizes == nil {
		return report.Samples
	}
	return min(report.Samples, p.sizes[client])
}

// mayLeave returns a failure for an update that must not be sent. Distinct is the most different
// samples that its round can have used.
func mayLeave[T vec.Float](r *Rules, distinct int, delta []T) error {
	var why string
	switch {
	case distinct < r.Samples:
		why = fmt.Sprintf("it is of fewer than %d samples (leaves.samples)", r.Samples)
	case r.Norm > 0 && math.Sqrt(vec.Norm2(delta)) > r.Norm:
		why = fmt.Sprintf("its norm is above %g (leaves.norm)", r.Norm)
	default:
		return nil
	}
	err := fmt.Errorf("%w: %s", errWithheld, why)
	return &problem.Failure{What: err.Error(), Err: err}
}

// tell is what the run hears of a failure.
func (r *Rules) tell(f *problem.Failure) string {
	if r.Silent && !errors.Is(f, errWithheld) {
		return "the trainer failed; its site keeps the reason"
	}
	return f.What
}
