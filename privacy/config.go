// Package privacy implements differential privacy: the config keys, the accounting and the noise.
//
// There are two kinds. Sample protects one item of a site's data set, with DP-SGD at the site.
// Client protects all data of one client, with noise that the nodes add to every model version.
// Both guarantees hold only between data sets that give the same schedule: who took part, when, and
// in which version. docs/privacy.md says what is promised, and against whom.
package privacy

import "weir/kind"

// Config is the privacy section of a run's config. Its zero value means no privacy.
type Config struct {
	Kind Kind `yaml:"kind" before:"none" doc:"differential privacy: the unit that is protected, and where the noise is added"`
}

// Kind is None, Sample or Client. Other modules cannot add a kind, because workers and nodes
// enforce each one.
type Kind interface {
	guarantee() (Guarantee, bool)
}

// Kinds is the registry of the values of privacy.kind.
var Kinds = kind.NewTable("kind of privacy",
	kind.Kind[Kind]{Name: "none", Doc: "no differential privacy", Default: None{}},
	kind.Kind[Kind]{
		Name: "sample", Doc: "record-level privacy: DP-SGD at each site protects one item of its data set, also from the nodes (Abadi et al. 2016)",
		Default: Sample{Guarantee: defaultGuarantee, Rate: 0.02},
	},
	kind.Kind[Kind]{
		Name: "client", Doc: "client-level privacy: the nodes add noise that protects all data of one client from those who get the model",
		Default: Client{Guarantee: defaultGuarantee, Noise: Correlated},
	},
)

// None is the kind of a run without differential privacy.
type None struct{}

func (None) guarantee() (Guarantee, bool) { return Guarantee{}, false }

// Guarantee holds the keys that Sample and Client share.
type Guarantee struct {
	Epsilon float64 `yaml:"epsilon" range:"(0,100]" doc:"privacy budget epsilon of the whole run; smaller is more private"`
	Delta   float64 `yaml:"delta" range:"(0,1)" doc:"privacy parameter delta; it must be below 1 divided by the number of protected units"`
	Clip    float64 `yaml:"clip" range:"(0,)" doc:"clipping norm: the maximum norm of one item's gradient with sample, and of one update with client"`
	Test    string  `yaml:"test" options:"none,public" doc:"test data: none disables evaluation; public states that evaluation reads no protected data"`
}

// PublicTest is the value of Guarantee.Test that enables evaluation.
const PublicTest = "public"

var defaultGuarantee = Guarantee{Epsilon: 2, Delta: 1e-5, Clip: 1, Test: "none"}

func (g Guarantee) guarantee() (Guarantee, bool) { return g, true }

// Sample is record-level privacy: each site trains with DP-SGD.
type Sample struct {
	Guarantee
	Rate float64 `yaml:"rate" range:"(0,1]" doc:"Poisson sampling rate: the probability that an item is in a step's batch"`
	// Rounds is positive in a valid config, where its default follows from stop.versions.
	Rounds int `yaml:"rounds" range:"[0,1000000000]" doc:"number of rounds that the budget covers; a client that has used them leaves the run; by default stop.versions"`
}

// Client is client-level privacy: the nodes clip every update and add noise to every version.
type Client struct {
	Guarantee
	Noise string `yaml:"noise" options:"correlated,independent" doc:"noise across versions: correlated noise (BLT) partly cancels, and so costs less accuracy"`
}

// The values of Client.Noise.
const (
	Correlated  = "correlated"
	Independent = "independent"
)

// Enabled reports whether the run has differential privacy of either kind.
func (c Config) Enabled() bool {
	_, enabled := c.Guarantee()
	return enabled
}

// Guarantee returns the keys that both kinds share, and false for a run without privacy.
func (c Config) Guarantee() (Guarantee, bool) {
	if c.Kind == nil {
		return Guarantee{}, false
	}
	return c.Kind.guarantee()
}

// Sample returns the keys of record-level privacy, and whether the run has that kind.
func (c Config) Sample() (Sample, bool) {
	s, is := c.Kind.(Sample)
	return s, is
}

// Client returns the keys of client-level privacy, and whether the run has that kind.
func (c Config) Client() (Client, bool) {
	k, is := c.Kind.(Client)
	return k, is
}

// Name returns the value of privacy.kind.
func (c Config) Name() string {
	if c.Kind == nil {
		return "none"
	}
	return Kinds.NameOf(c.Kind)
}

// AllowsEvaluation reports whether versions may be evaluated. Metrics carry no noise, so a private
// run needs test data that is declared public.
func (c Config) AllowsEvaluation() bool {
	g, enabled := c.Guarantee()
	return !enabled || g.Test == PublicTest
}
