package semantics

// The behaviours of release 0.6.0 that change what a run records about itself.
const (
	// RecordedCode adds the digest of a worker's source files to the problem's description.
	RecordedCode Behaviour = Release060
	// RecordedWaits logs how long a round waited for a process, an evaluation and the user's functions.
	RecordedWaits Behaviour = Release060
	// DeclaredMethods describes every changed key of the algorithm.
	DeclaredMethods Behaviour = Release060
	// MarkedOfferedWeights marks a bias as that of weights which an aggregation function may ignore.
	MarkedOfferedWeights Behaviour = Release060
	// StepsForUnknownSamples recognises equal epochs in a trainer that reports steps, but no samples.
	StepsForUnknownSamples Behaviour = Release060
)
