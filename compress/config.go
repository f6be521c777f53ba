package compress

import "weir/kind"

// Config configures the compression of updates (uplink) and of new model versions (downlink).
type Config struct {
	Compressor Compressor `yaml:"kind" doc:"compression method for client updates: sparsification or quantization"`
	Feedback   Feedback   `yaml:"feedback" doc:"error feedback: how a client compensates for the compression error"`
	Down       Down       `yaml:"down" doc:"downlink compression of the model versions sent to clients"`

	MinParameters int `yaml:"min_parameters" before:"0" method:"-" doc:"model size from which compression applies, with problem.prepared; a smaller model's updates and versions are sent exactly"`

	// Means is the number of trailing coordinates that hold statistics, such as BatchNorm's. They
	// are sent uncompressed. The problem determines it, so it is not a config key.
	Means int
	// Headroom is the maximum of Encoder.Density, as a multiple of the configured density; 0 means
	// 1. The client selection rule determines it.
	Headroom float64
}

// Down configures downlink compression. The server sends C(x - x^), and adds what it sent to the
// published model x^. The next difference therefore includes the compression error: EF21-P
// (Gruntkowska et al. 2023).
type Down struct {
	Compressor Compressor `yaml:"kind" doc:"compression method for model versions"`
	Format     Format     `yaml:"format" before:"plain" options:"plain,packed,bf16,int8" doc:"bf16 and int8 round every version, which halves or quarters a first or late download; packed sends exact sparse versions in fewer bytes"`
}

// IsLossless reports whether clients get the server's exact model.
func (d Down) IsLossless() bool { return d.Compressor == Identity{} && !d.Format.RoundsVersions() }

// Compressors is the table of all compressors.
var Compressors = kind.NewTable("compressor", identityKind, topKKind, blockTopKKind, randKKind, signKind, quantKind, lloydKind)

// Feedbacks is the table of all feedback rules.
var Feedbacks = kind.NewTable("feedback rule", noneKind, ecKind, ef21Kind, ef21mKind, econtrolKind, forgetKind)

// DefaultConfig returns a configuration without compression.
func DefaultConfig() Config {
	return Config{Compressor: Identity{}, Feedback: None{}, Down: Down{Compressor: Identity{}}}
}

// ForModel returns the configuration that applies to a model of dim parameters.
func (c Config) ForModel(dim int) Config {
	if dim >= c.MinParameters {
		return c
	}
	exact := DefaultConfig()
	exact.Means = c.Means
	return exact
}

// Versions returns the codec configuration for the downlink: Down's compressor, without feedback.
func (c Config) Versions() Config {
	return Config{Compressor: c.Down.Compressor, Feedback: None{}, Down: Down{Compressor: Identity{}}, Means: c.Means}
}

// FindDownBeta returns the share of a version's compression error that the exact model keeps. Clients train on the published
// model, and so correct that error too. Under lloyd, the two corrections are kept from adding up by the decay of the uplink's.
func (c Config) FindDownBeta() float64 {
	if f, isEC := c.Feedback.(EC); isEC && c.Down.Compressor == (Lloyd{}) && !c.Down.Format.RoundsVersions() {
		return f.Beta
	}
	return 1
}

// Lossless reports whether updates are uncompressed, that is, whether the compressor is identity.
func (c Config) Lossless() bool { return c.Compressor == Identity{} }

// Few reports whether decoded updates are sparse, so that each changes few model coordinates.
func (c Config) Few() bool {
	_, sparsifies := c.Compressor.(sparsifier)
	impl := c.Feedback.implementation()
	// Under rule forget each client sends only its own block.
	return !impl.keepsEstimate && sparsifies || impl.dropsReturnedUpdates && c.Lossless()
}

// Adapts reports whether the density can vary per update, through Encoder.Density.
func (c Config) Adapts() bool {
	_, adapts := c.Compressor.(variableDensityCompressor)
	return adapts
}

// variableDensityCompressor is a Compressor whose density can vary from update to update.
type variableDensityCompressor interface {
	// codeWithHeadroom returns a Code that accepts up to headroom times the configured density.
	codeWithHeadroom(headroom float64) Code
}

// Density returns the fraction of coordinates that is sent, or 0 if no density is configured.
func (c Config) Density() float64 {
	if chosen, ok := c.Compressor.(sparsifier); ok {
		return chosen.share().Density
	}
	return 0
}

// ServerMemory returns the settings of the server's memory, zero for a feedback rule without one.
func (c Config) ServerMemory() ServerMemory {
	if f, ok := c.Feedback.(mirroredFeedback); ok {
		return f.serverMemory()
	}
	return ServerMemory{}
}

// Budget returns the memory limit for the server's per-client vectors.
func (c Config) Budget() Bytes {
	if f, ok := c.Feedback.(mirroredFeedback); ok {
		return f.serverMemory().Budget
	}
	return PerClient.Budget // rules without mirrors have no budget key
}

// Mean reports whether the server keeps only the mean of the clients' estimates; see Codec.Mean.
func (c Config) Mean() bool { return c.ServerMemory().Memory == "mean" }

// CountClientVectors returns the number of vectors in a client's feedback memory.
func CountClientVectors(rule Feedback) int {
	switch rule.(type) {
	case EC, EF21:
		return 1
	case EControl, EF21M:
		return 2
	}
	return 0
}
