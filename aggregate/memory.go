package aggregate

import (
	"errors"
	"strconv"

	"weir/kind"
)

// Memory selects server-side variance reduction (the "update memory"): what the server stores of
// the clients' updates between versions. See docs/adaptive-policy.md#update-memory.
type Memory interface{}

// Memories is the table of all variance reduction methods.
var Memories = kind.NewTable("variance reduction method", noMemoryKind, meanMemoryKind)

// NoMemory disables variance reduction: a version uses only the updates that arrived since the
// previous version.
type NoMemory struct{}

var noMemoryKind = kind.Kind[Memory]{Name: "none", Doc: "no variance reduction: each version uses only the newly arrived updates", Default: NoMemory{}}

// MeanMemory is variance reduction in the style of FedVARP and MIFA. The server stores H = sum_i
// p_i h_i, the mean of all clients' last updates h_i, and clients send the differences q_i =
// delta_i - h_i. A commit of the updates A moves the model along
//
//	g = Step * (Fresh * sum_A p_i q_i / sum_A p_i  +  H)
//
// where H is the value before the commit; the q_i are added to H afterwards. At a fixed point H =
// 0, so the fixed points are those of FedAvg, whatever the clients' speeds. With Step auto,
// fast clients take a further step for a while: docs/adaptive-policy.md#slow-clients.
//
// Only client i stores h_i. If a client loses its state, H and all clients' h_i are reset to 0, and
// the next few versions are as noisy as without variance reduction. The alternatives are worse:
// removing only h_i would need a vector per client on every node, and letting H decay would favour
// fast clients.
type MeanMemory struct {
	Fresh float64 `yaml:"fresh" range:"[0,1]" doc:"weight of the correction from newly arrived updates; the stored mean of all clients' last updates has weight 1"`
	Step  Pace    `yaml:"step" doc:"server step size, or auto: adaptive, proportional to the fraction of active clients in the window"`
	Scale float64 `yaml:"scale" before:"0" range:"[0,5]" method:"step scale at most" doc:"limit of the adaptive step size, in multiples of FedAvg's step: the step scale starts at this value, and never exceeds it; 0 starts lower, may grow to 5, and has further rules for slow clients and small runs"`
}

var meanMemoryKind = kind.Kind[Memory]{
	Name: "mean", Doc: "variance reduction with the mean of every client's last update: converges without bias at any client speed, and is less noisy", Default: MeanMemory{Fresh: 0.5},
	Brings: [][]string{{"compress.feedback=ef21"}, {"compress.memory=mean"}},
}

// Pace is the server step size under MeanMemory; 0 means auto.
type Pace float64

// Of returns the step size for the constant step scale LongestStride; see Along.
func (p Pace) Of(updates, active int, overshoot float64) float64 {
	return p.Along(LongestStride, updates, active, overshoot)
}

// Along returns the step size for a commit of the given number of updates, with active clients
// training. For auto it is stride*updates/active, where stride is the step scale (Stride.Steps),
// capped at 1 and at 1/overshoot. overshoot is how many times the model would apply a slow,
// dominant client's last update at step size 1: docs/adaptive-policy.md#update-memory.
func (p Pace) Along(stride float64, updates, active int, overshoot float64) float64 {
	if p > 0 {
		return float64(p)
	}
	return min(1, float64(stride*float64(updates))/float64(max(1, active)), 1/overshoot)
}

func (p Pace) String() string {
	if p == 0 {
		return "auto"
	}
	return strconv.FormatFloat(float64(p), 'g', -1, 64)
}

// Pattern returns a regular expression for the values that are not plain numbers.
func (Pace) Pattern() string { return `auto` }

// MarshalText implements encoding.TextMarshaler.
func (p Pace) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText parses a number in (0, 1] or the word "auto".
func (p *Pace) UnmarshalText(b []byte) error {
	if string(b) == "auto" {
		*p = 0
		return nil
	}
	v, err := strconv.ParseFloat(string(b), 64)
	if err != nil || !(v > 0 && v <= 1) {
		return errors.New("must be a number in (0, 1], or auto")
	}
	*p = Pace(v)
	return nil
}
