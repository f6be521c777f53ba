package privacy

import "fmt"

// Statement says what a run's privacy guarantees, and with which noise. It is the field privacy of
// summary.json, so its fields are never renamed.
type Statement struct {
	Kind    string  `json:"kind"`
	Unit    string  `json:"unit"` // what is protected
	Epsilon float64 `json:"epsilon"`
	Delta   float64 `json:"delta"`
	// Protects is false if the run only shows what privacy costs. WhyNot then has the reason.
	Protects bool    `json:"protects"`
	WhyNot   string  `json:"why_not,omitempty"`
	Clip     float64 `json:"clip"`
	// Conditions lists what weir cannot check, and Protects assumes. It is empty in records of 0.3.0.
	Conditions string `json:"conditions,omitempty"`

	// The fields of SamplePlan, for record-level privacy.
	NoiseMultiplier float64 `json:"noise_multiplier,omitzero"`
	Order           int     `json:"order,omitzero"`
	Rate            float64 `json:"rate,omitzero"`
	Steps           int     `json:"steps,omitzero"`
	Rounds          int     `json:"rounds,omitzero"`

	// The fields of NoiseTarget and NoisePlan, for client-level privacy.
	ReplacementEpsilon float64 `json:"replacement_epsilon,omitzero"`
	Versions           int     `json:"versions,omitzero"`
	Separation         int     `json:"separation,omitzero"`
	Sigma              float64 `json:"sigma,omitzero"`
	Sensitivity        float64 `json:"sensitivity,omitzero"`
	Decay              float64 `json:"decay,omitzero"`
	Scale              float64 `json:"scale,omitzero"`
}

// Statement returns the statement of a run with this plan. It protects nothing until the caller
// says so.
func (p SamplePlan) Statement() *Statement {
	return &Statement{
		Kind: "sample", Unit: "one item of a client's data set", Epsilon: p.Epsilon, Delta: p.Delta, Clip: p.Clip,
		NoiseMultiplier: p.NoiseMultiplier, Order: p.Order, Rate: p.Rate, Steps: p.Steps, Rounds: p.Rounds,
	}
}

// Statement returns the statement of a run whose noise follows the plan p for the target t. It
// protects nothing until the caller says so.
func (t NoiseTarget) Statement(p NoisePlan) *Statement {
	return &Statement{
		Kind: "client", Unit: "all data of one client", Epsilon: t.Epsilon, Delta: t.Delta, Clip: t.Clip,
		ReplacementEpsilon: t.ReplacementEpsilon(), Versions: t.Versions, Separation: t.Separation,
		Sigma: p.Sigma, Sensitivity: p.Sensitivity, Decay: p.Decay, Scale: p.Scale,
	}
}

// HidesUpdates reports whether single updates are secret, so that the record lacks their sizes. The
// statement of a run without privacy is nil.
func (s *Statement) HidesUpdates() bool { return s != nil && s.Kind == "client" }

// Guarantee returns epsilon, delta and the unit, in words.
func (s *Statement) Guarantee() string {
	text := fmt.Sprintf("epsilon %g, delta %g for %s", s.Epsilon, s.Delta, s.Unit)
	if s.ReplacementEpsilon > 0 {
		text += fmt.Sprintf(" (epsilon %.3g against other data in its place)", s.ReplacementEpsilon)
	}
	return text
}

// Verdict says in words whether the run protects anything.
func (s *Statement) Verdict() string {
	if !s.Protects {
		return "this run protects nothing: " + s.WhyNot
	}
	verdict := "this run protects it, except for the schedule: who took part and when"
	if s.Conditions != "" {
		verdict += ". weir assumes, and cannot check, that " + s.Conditions
	}
	return verdict
}
