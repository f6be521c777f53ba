// Package semantics is the table from a run's semantics version (ledger.Rules) to its behaviours.
//
// The version selects only how stored bytes are read and applied: the replay of a log, the layout of
// a snapshot or a file, and the inputs of a stored model. Whatever produces new input behaves as
// today, also in a resumed run, and needs no entry here.
//
// Code asks for a behaviour by name, with Has; only this table and the readers of stored formats know
// the numbers. The Python package has its part of the table in python/weir/_protocol/semantics.py.
package semantics

// The semantics version of each release. Stored files carry these numbers. No release used 1 or 2.
const (
	Release010  = 0
	Release020  = 3
	Release030  = 4
	Release040  = 5
	Release050  = 6
	Release060  = 7
	Release070  = 8
	Release080  = 9
	Release090  = 10
	Release0100 = 11

	// Newest is the semantics version of new runs.
	Newest = Release0100
)

// Behaviour is something that runs do from a semantics version on. Its value is that version.
type Behaviour uint8

// Has reports whether a run with the given semantics version has the behaviour.
func Has[Version ~uint8 | ~int](version Version, b Behaviour) bool { return version >= Version(b) }

// The behaviours that release 0.2.0 introduced.
const (
	// AdaptiveStep adapts the step scale of the update memory, which was constant.
	AdaptiveStep Behaviour = Release020
	// OptionalReports lets a report omit its loss, and carry metrics and an effective sample size.
	OptionalReports Behaviour = Release020
	// LateBlocksCount admits every late update of a client that owns a block of the model.
	LateBlocksCount Behaviour = Release020
	// NormBoundAllowsLag raises the norm bound for slow and new clients.
	NormBoundAllowsLag Behaviour = Release020
	// CleanedTables leaves out ID columns, merges spellings of labels and reads texts by characters.
	CleanedTables Behaviour = Release020
)

// The behaviours that release 0.3.0 introduced.
const (
	// StatisticsAsValues averages statistics, such as BatchNorm's, as values and not as differences.
	StatisticsAsValues Behaviour = Release030
	// LimitedReuse limits the step size by the reuse of slow clients' updates, and has new EMA coefficients
	// and defaults.
	LimitedReuse Behaviour = Release030
	// MemoryTerms tracks each client's term in the update memory, to measure the bias and to forget
	// clients that stay away.
	MemoryTerms Behaviour = Release030
	// PromptMemoryResets applies a reset of the update memory after pre-aggregated updates too, and
	// tells simulated clients of it before they encode an update.
	PromptMemoryResets Behaviour = Release030
	// NormBoundAllowsSize raises the norm bound for clients with much data, and after an overshoot.
	NormBoundAllowsSize Behaviour = Release030
	// UnboundedSimulations turns the default norm bound off in simulations.
	UnboundedSimulations Behaviour = Release030
	// ESSScalesLearningRate applies staleness.kind: ess to the server learning rate, not the gradient.
	ESSScalesLearningRate Behaviour = Release030
	// CheckedTables keeps held-out files and columns that encode the label out of training, and reads
	// regression targets and formats other than delimited text.
	CheckedTables Behaviour = Release030
	// StartSuppliesConstants takes frozen layers and a table's preprocessing from problem.start.
	StartSuppliesConstants Behaviour = Release030
)

// The behaviours that release 0.4.0 introduced.
const (
	// NamedClassColumns reads whole numbers in a column with a name such as class as classes.
	NamedClassColumns Behaviour = Release040
	// HeldOutNeedsContrast takes a table for held-out data only if its name sets it apart from the
	// other tables.
	HeldOutNeedsContrast Behaviour = Release040
	// LossForUnknownRMS selects clients by their mean loss if they report no root mean square.
	LossForUnknownRMS Behaviour = Release040
	// CautiousSteps is the step size rule that starts near FedAvg's step, and lets updates that arrive
	// together form one version.
	CautiousSteps Behaviour = Release040
	// NoiseAwareAggregation makes weights and the norm bound allow for the noise of record-level privacy.
	NoiseAwareAggregation Behaviour = Release040
	// PlannedOrder accounts record-level privacy at the Rényi order that needs the least noise.
	PlannedOrder Behaviour = Release040
	// DeclaredTypes reads a table's float16 and categorical columns, partition folders and merged cells.
	DeclaredTypes Behaviour = Release040
)

// The behaviours that release 0.5.0 introduced.
const (
	// StatedFedBuff closes a window at aggregate.size if the config names fedbuff, whatever the size.
	StatedFedBuff Behaviour = Release050
	// CheckpointChecksum ends a simulation's checkpoint with a checksum.
	CheckpointChecksum Behaviour = Release050
	// LateClientShares keeps the shares within a window consistent when a client joins or retires, and
	// selects a late client by its real size.
	LateClientShares Behaviour = Release050
	// CautiousTableGuesses reads a column as classes only by its whole name, asks what dev.csv is, and
	// lets no folder that a pattern matches become an input unasked.
	CautiousTableGuesses Behaviour = Release050
	// TestTablesAfterAcronyms finds KDDTest.txt beside KDDTrain.txt.
	TestTablesAfterAcronyms Behaviour = Release050
)

// The behaviours that release 0.6.0 introduced.
const (
	// ResumedFailures lets a cluster resume after an error of its trainer or rule.
	ResumedFailures Behaviour = Release060
	// GraceKeepsSeparation ends a grace period before too few clients are left for the next versions.
	GraceKeepsSeparation Behaviour = Release060
)

// The behaviours that release 0.7.0 introduced.
const (
	// ChangingSizes lets a client that registers again state another size of its data.
	ChangingSizes Behaviour = Release070
	// CompleteEvaluations lets only an evaluation by all clients stop the run, whether or not they have their own data.
	CompleteEvaluations Behaviour = Release070
)

// The behaviours that release 0.8.0 introduced.
const (
	// MeasuredRoundCosts separates a real machine's fixed cost of a round from its time for a step, and places
	// the round in the step budget by the steps that were assigned.
	MeasuredRoundCosts Behaviour = Release080
	// ZeroWeightsFail ends a run with an error if none of its updates has had any weight.
	ZeroWeightsFail Behaviour = Release080
	// SharedTestSets counts an evaluation that lacks a client, unless the clients' results show that their data differs.
	SharedTestSets Behaviour = Release080
)

// The behaviours that release 0.10.0 introduces.
const (
	// LoggedPlans has the plans of a prepared script's rounds in the log. Without it, each node computes them.
	LoggedPlans Behaviour = Release0100
	// GuardedScripts keeps outliers and outdated updates out of a prepared script's model, and undoes an explosion.
	GuardedScripts Behaviour = Release0100
	// RuinedRunsFail takes a final loss far above the best one for a divergence, and fails a run whose model no update has changed.
	RuinedRunsFail Behaviour = Release0100
	// DirectionsByWords takes a metric's direction from whole words of its name, and lets no metric without one decide.
	DirectionsByWords Behaviour = Release0100
	// BestByDefault keeps the best model without checkpoint.best.
	BestByDefault Behaviour = Release0100
	// ProvenTestSets lets a partial evaluation end a run only after all clients have agreed on a trained model.
	ProvenTestSets Behaviour = Release0100
	// SameBatchesFail ends a run in which two prepared scripts give the model the same inputs.
	SameBatchesFail Behaviour = Release0100
)
