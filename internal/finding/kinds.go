package finding

// The model does not learn. internal/diagnose has the rules.
const (
	NeverImproved  Kind = "never_improved"
	LossRisen      Kind = "loss_risen"
	FallenBack     Kind = "fallen_back"
	Overstep       Kind = "overstep"
	ZeroWeights    Kind = "zero_weights"
	SolePrediction Kind = "sole_prediction"
)

// A setting harms the run.
const (
	UnbalancedWeights Kind = "unbalanced_weights"
	ShortWindow       Kind = "short_window"
	CostlyTransfers   Kind = "costly_transfers"
	CoarseDownloads   Kind = "coarse_downloads"
	LaggingDownloads  Kind = "lagging_downloads"
	ClampedBuffer     Kind = "clamped_buffer"
	LateRate          Kind = "late_rate"
)

// The model lacks some clients.
const (
	MostlyRefused    Kind = "mostly_refused"
	MostlyLate       Kind = "mostly_late"
	RefusedUpdates   Kind = "refused_updates"
	WouldBeExcluded  Kind = "would_be_excluded"
	FailedRounds     Kind = "failed_rounds"
	MissingClients   Kind = "missing_clients"
	RareReporter     Kind = "rare_reporter"
	ForgottenClients Kind = "forgotten_clients"
	ResizedClient    Kind = "resized_client"
	UnusedRounds     Kind = "unused_rounds"
	GroupCutShort    Kind = "group_cut_short"
	AbsentSites      Kind = "absent_sites"
	AbsentScripts    Kind = "absent_scripts"
	UnfilledBuffers  Kind = "unfilled_buffers"
	TooFewClients    Kind = "too_few_clients"
	UnlikeSimulation Kind = "unlike_simulation"
)

// The metrics or the record are incomplete.
const (
	NoValidationData   Kind = "no_validation_data"
	MissingMetrics     Kind = "missing_metrics"
	UnknownMetric      Kind = "unknown_metric"
	TooManyMetrics     Kind = "too_many_metrics"
	UnevaluatedModel   Kind = "unevaluated_model"
	PartialEvaluations Kind = "partial_evaluations"
	StopNeedsClient    Kind = "stop_needs_client"
	RestartedBest      Kind = "restarted_best"
	MergedScores       Kind = "merged_scores"
	WithheldCounts     Kind = "withheld_counts"
	MissingModels      Kind = "missing_models"
	InterimModel       Kind = "interim_model"
	Note               Kind = "note" // the text of a data reader, or of a record up to release 0.7.0
	Omitted            Kind = "omitted"
)

// A trainer or its worker has found something that concerns the result.
const (
	TrainerWarning   Kind = "trainer"
	UndefinedMetric  Kind = "undefined_metric"
	UnrecordedMetric Kind = "unrecorded_metric"
	ExtraSteps       Kind = "extra_steps"
	NoSampleSize     Kind = "no_sample_size"
	RepeatedExits    Kind = "repeated_exits"
	HiddenGPUs       Kind = "hidden_gpus"
	UnusedGPUs       Kind = "unused_gpus"
	SharedGPU        Kind = "shared_gpu"
	TerminatedEnding Kind = "terminated_ending"
	FailedEnding     Kind = "failed_ending"
	MissedFinalModel Kind = "missed_final_model"
	LostClientState  Kind = "lost_client_state"
)

// A trainer is delayed. These end when its worker finishes a round.
const (
	Retrying      Kind = "retrying"
	Restarting    Kind = "restarting"
	SlowRound     Kind = "slow_round"
	SlowRequest   Kind = "slow_request"
	StalledScript Kind = "stalled_script"
	NoHello       Kind = "no_hello"
	NoPrepare     Kind = "no_prepare"
	AwaitedEnding Kind = "awaited_ending"
)

// The alarms of a cluster. With spaces for the underscores, the kinds are those of web.Alarm.
const (
	HungClient        Kind = "hung_client"
	WorkerDisk        Kind = "worker_disk"
	SlowClient        Kind = "slow_client"
	SlowLink          Kind = "slow_link"
	LateClient        Kind = "late_client"
	FailingClient     Kind = "failing_client"
	LargeUpdates      Kind = "large_updates"
	SlowDisk          Kind = "slow_disk"
	FullDisk          Kind = "full_disk"
	ExpiringKeys      Kind = "expiring_keys"
	LeaderLink        Kind = "leader_link"
	RepeatedElections Kind = "repeated_elections"
	LaggingNode       Kind = "lagging_node"
)

// Why a run waits, or is slow.
const (
	Wait           Kind = "wait"       // the name is a replica.WaitCode
	Standstill     Kind = "standstill" // the name is the evidence open
	SlowWorker     Kind = "slow_worker"
	SlowWorkerLink Kind = "slow_worker_link"
)
