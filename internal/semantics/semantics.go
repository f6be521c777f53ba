// Package semantics is the table from a run's semantics version (ledger.Rules) to its behaviours.
//
// A run keeps the behaviours of the release that began it. Code asks for a behaviour by name, with
// Has; only this table and the readers of stored formats know the numbers. The Python package has
// its part of the table in python/weir/_protocol/semantics.py.
package semantics

// The semantics version of each release. Stored files carry these numbers. No release used 1 or 2.
const (
	Release010 = 0
	Release020 = 3
	Release030 = 4
	Release040 = 5
	Release050 = 6
	Release060 = 7
	Release070 = 8
	Release080 = 9
	Release090 = 10

	// Newest is the semantics version of new runs.
	Newest = Release090
)

// Behaviour is something that runs do from a semantics version on. Its value is that version.
type Behaviour uint8

// Has reports whether a run with the given semantics version has the behaviour.
func Has[Version ~uint8 | ~int](version Version, b Behaviour) bool { return version >= Version(b) }

// The behaviours that release 0.2.0 introduced.
const (
	// AdaptiveStep adapts the step scale of the update memory, which was constant.
	AdaptiveStep Behaviour = Release020
	// PreAggregation lets the log hold the sum of a window's updates.
	PreAggregation Behaviour = Release020
	// OptionalReports lets a report omit its loss, and carry metrics and an effective sample size.
	OptionalReports Behaviour = Release020
	// MetricsByClient logs each client's metrics of an evaluation.
	MetricsByClient Behaviour = Release020
	// LateBlocksCount admits every late update of a client that owns a block of the model.
	LateBlocksCount Behaviour = Release020
	// RefusalsAreDropped keeps a late or oversized update out of the client's next one.
	RefusalsAreDropped Behaviour = Release020
	// NormBoundAllowsLag raises the norm bound for slow and new clients.
	NormBoundAllowsLag Behaviour = Release020
	// CleanedTables leaves out ID columns, merges spellings of labels and reads texts by characters.
	CleanedTables Behaviour = Release020
	// FloatArgs passes 2.0 in problem.args as a float.
	FloatArgs Behaviour = Release020
	// PolicyOnlyByKind lets no key but aggregate.kind choose a policy.
	PolicyOnlyByKind Behaviour = Release020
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
	// PrivacyAndClipping provides the section privacy, aggregate.separation and aggregate.combine: clip.
	PrivacyAndClipping Behaviour = Release030
	// CheckedTables keeps held-out files and columns that encode the label out of training, and reads
	// regression targets and formats other than delimited text.
	CheckedTables Behaviour = Release030
	// StartSuppliesConstants takes frozen layers and a table's preprocessing from problem.start.
	StartSuppliesConstants Behaviour = Release030
	// LargeIntegerArgs passes 1e3 and 1_000 in problem.args as whole numbers.
	LargeIntegerArgs Behaviour = Release030
	// ArgsForAggregation passes problem.args to a trainer that is started only to aggregate.
	ArgsForAggregation Behaviour = Release030
	// ZeroLearningRate keeps a learning rate that a schedule has lowered to 0.
	ZeroLearningRate Behaviour = Release030
)

// The behaviours that release 0.4.0 introduced.
const (
	// NamedClassColumns reads whole numbers in a column with a name such as class as classes.
	NamedClassColumns Behaviour = Release040
	// HeldOutNeedsContrast takes a table for held-out data only if its name sets it apart from the
	// other tables.
	HeldOutNeedsContrast Behaviour = Release040
	// RecordedNormBound writes the norm bound that a simulation uses into its config.yaml.
	RecordedNormBound Behaviour = Release040
	// PacedPipelines starts a pipelined round of a synchronous policy at most one version behind.
	PacedPipelines Behaviour = Release040
	// LossForUnknownRMS selects clients by their mean loss if they report no root mean square.
	LossForUnknownRMS Behaviour = Release040
	// ValidatedSimulations keeps a simulated round that is not finite out of the feedback memory, as
	// workers always did.
	ValidatedSimulations Behaviour = Release040
	// CautiousSteps is the step size rule that starts near FedAvg's step, and lets updates that arrive
	// together form one version.
	CautiousSteps Behaviour = Release040
	// NoiseAwareAggregation makes weights and the norm bound allow for the noise of record-level privacy.
	NoiseAwareAggregation Behaviour = Release040
	// PlannedOrder accounts record-level privacy at the Rényi order that needs the least noise.
	PlannedOrder Behaviour = Release040
	// ConstantPrivateBuffers admits buffers that never change to a run with record-level privacy.
	ConstantPrivateBuffers Behaviour = Release040
	// ClassMetrics derives ROC AUC, F1 and the like from the counts of a built-in classifier.
	ClassMetrics Behaviour = Release040
	// RecordedMachines: a cluster's log has the clients' workers, the nodes' load and events, for the record.
	RecordedMachines Behaviour = Release040
	// DeclaredTypes reads a table's float16 and categorical columns, partition folders and merged cells.
	DeclaredTypes Behaviour = Release040
	// UnreadKeyWarnings tells a trainer which keys of the section local differ from their defaults.
	UnreadKeyWarnings Behaviour = Release040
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
	// ExplainedSettings states the methods and the causes of implied settings in config.yaml, and the
	// guesses of a problem in its description.
	ExplainedSettings Behaviour = Release050
	// RecordedDiscounts gives updates.csv the column discount, and counts unequal local work in the bias.
	RecordedDiscounts Behaviour = Release050
	// StandardClassMetrics counts an undefined ratio of a class as 0 in a macro average, and lets a site
	// that merges its scores send its exact ROC AUC and average precision.
	StandardClassMetrics Behaviour = Release050
	// TestTablesAfterAcronyms finds KDDTest.txt beside KDDTrain.txt.
	TestTablesAfterAcronyms Behaviour = Release050
	// RealTrainerSpeeds lets weir up run a trainer at its real speed, unless the config gives speeds.
	RealTrainerSpeeds Behaviour = Release050
	// ExportedThreadLimits keeps a trainer's threads within OMP_NUM_THREADS and the like.
	ExportedThreadLimits Behaviour = Release050
)

// The behaviours that release 0.6.0 introduced.
const (
	// GapWithMemory provides staleness.kind: gap beside an update memory.
	GapWithMemory Behaviour = Release060
	// ShortWindowWarning warns of a written window that gives most updates a weight above 1.
	ShortWindowWarning Behaviour = Release060
	// RecordedDownloadLag measures how far the published model lags behind the exact one.
	RecordedDownloadLag Behaviour = Release060
	// OriginInValues gives config.yaml the section origin, in place of comments that decide.
	OriginInValues Behaviour = Release060
	// DescribedPartitions adds the partition and the clients' names to a problem's description.
	DescribedPartitions Behaviour = Release060
	// CorrectedMethodNames does not call the gap penalty CO2's own, and calls the feedback of owned blocks
	// EControl. The names are in config.yaml, and so in the digest of a launch.
	CorrectedMethodNames Behaviour = Release060
	// AutoWindow provides aggregate.window: auto.
	AutoWindow Behaviour = Release060
	// LoggedStandings logs why a client has left. The run goes on, or ends, without clients that cannot
	// return, and its record names the versions that lack absent ones.
	LoggedStandings Behaviour = Release060
	// ResumedFailures lets a cluster resume after an error of its trainer or rule.
	ResumedFailures Behaviour = Release060
	// GraceKeepsSeparation ends a grace period before too few clients are left for the next versions.
	GraceKeepsSeparation Behaviour = Release060
	// ShortHeartbeats lets a heartbeat omit unchanged clients. A leader of an earlier release would take them for gone.
	ShortHeartbeats Behaviour = Release060
	// IdleClientsExpire takes an idle client out of a simulation when its lease expires in an outage.
	IdleClientsExpire Behaviour = Release060
)

// The behaviours that release 0.7.0 introduced.
const (
	// StepBudget provides stop.steps, whose admit commands and snapshots count optimiser steps.
	StepBudget Behaviour = Release070
	// FewSiteMethods provides local.shorten_slow_rounds and aggregate.scale.
	FewSiteMethods Behaviour = Release070
	// RateChanges provides local.lr_changes, which a resume entry may change.
	RateChanges Behaviour = Release070
	// CrashLoopsEnd ends a run whose script starts over after every failure, and keeps failing at one place.
	CrashLoopsEnd Behaviour = Release070
	// ExtendedScripts readmits the finished scripts when a cluster's run that they have ended resumes.
	ExtendedScripts Behaviour = Release070
	// VoidRoundsAreDropped keeps a worker's refused update out of its next one, unless it has error feedback.
	VoidRoundsAreDropped Behaviour = Release070
	// ChangingSizes lets a client that registers again state another size of its data.
	ChangingSizes Behaviour = Release070
	// CompleteEvaluations lets only an evaluation by all clients stop the run, whether or not they have their own data.
	CompleteEvaluations Behaviour = Release070
	// ReportedDelays has a heartbeat say how long its rounds have trained, or waited for their model.
	ReportedDelays Behaviour = Release070
	// AbsentScriptsAreNamed warns in the summary of scripts that may have missed the final model.
	AbsentScriptsAreNamed Behaviour = Release070
)

// The behaviours that release 0.8.0 introduced.
const (
	// PooledMomentum provides outer.kind: pooled and aggregate.weights: steps, whose admit commands and snapshots have each update's steps.
	PooledMomentum Behaviour = Release080
	// AutoOverlap provides local.overlap: auto, whose log has the time for which each round has overlapped.
	AutoOverlap Behaviour = Release080
	// MeasuredRoundCosts separates a real machine's fixed cost of a round from its time for a step, and places
	// the round in the step budget by the steps that were assigned.
	MeasuredRoundCosts Behaviour = Release080
	// ZeroWeightsFail ends a run with an error if none of its updates has had any weight.
	ZeroWeightsFail Behaviour = Release080
	// SharedTestSets counts an evaluation that lacks a client, unless the clients' results show that their data differs.
	SharedTestSets Behaviour = Release080
	// BudgetChangesAtTheEnd applies a simulation's new stop.steps only to the versions after its earlier end.
	BudgetChangesAtTheEnd Behaviour = Release080
	// MeasuredPhases logs each round's measured upload, and the time that absence, start-up and failures took.
	MeasuredPhases Behaviour = Release080
	// ScriptTimelines provides problem.prepared, whose snapshots have the position of the next version.
	ScriptTimelines Behaviour = Release080
	// UndefinedMetrics takes a trainer's NaN for a missing value also without a metric named loss.
	UndefinedMetrics Behaviour = Release080
)

// The behaviours that release 0.9.0 introduces.
const (
	// PrimaryMetricsDiverge ends a run as diverged if its first or a deciding metric is NaN, and it has no metric named loss.
	PrimaryMetricsDiverge Behaviour = Release090
	// CountedScripts sends a prepared script the steps of an epoch, so that it may begin at any number.
	CountedScripts Behaviour = Release090
	// MeasuredGain provides outer.kind: gain, whose snapshots have the measured agreement and the planned rate factor.
	MeasuredGain Behaviour = Release090
	// ScriptWindows provides problem.asynchronous, whose snapshots have the window of the open round.
	ScriptWindows Behaviour = Release090
	// DataSamples adds a sample of a prepared script's data to the problem's description in the log.
	DataSamples Behaviour = Release090
)
