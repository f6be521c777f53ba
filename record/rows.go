package record

import (
	"slices"
	"strings"

	"weir/config"
	"weir/internal/classify"
	"weir/internal/ending"
	"weir/internal/finding"
	"weir/kind"
	"weir/ledger"
	"weir/privacy"
	"weir/problem"
)

// The fields with a csv tag are the columns of a row, in order (see columns.go). New columns are
// added at the end, with omitnan, and no column is ever renamed: a run that an earlier build
// started keeps its original columns when it is resumed.

// VersionRow is a row of versions.csv. It describes one committed version of the global model.
type VersionRow struct {
	Version       uint64  `csv:"version"`
	Time          float64 `csv:"time"`    // seconds since the run began: virtual in a simulation, real on a cluster
	Wall          float64 `csv:"wall"`    // real seconds since the run began
	Updates       int     `csv:"updates"` // number of updates committed in this version
	Weight        float64 `csv:"weight"`  // sum of the updates' weights, after normalisation
	StalenessMean float64 `csv:"staleness_mean"`
	StalenessMax  int     `csv:"staleness_max"`
	TrainLoss     float64 `csv:"window_loss,omitnan"` // mean training loss of the version's updates; NaN if it has none
	BytesUp       uint64  `csv:"bytes_up"`            // total uploaded since the run began
	BytesDown     uint64  `csv:"bytes_down"`          // total downloaded since the run began
	// Contraction is the measured 1 - ||C(p)-p||^2/||p||^2 of the compressor C. ErrorNorm is the
	// norm ||e||_2 of a client's error-feedback residual. Both are means over the version's
	// updates, and NaN without compression.
	Contraction float64 `csv:"contraction,omitnan"`
	ErrorNorm   float64 `csv:"error_norm,omitnan"`
	Samples     uint64  `csv:"samples"` // training samples processed for all updates committed so far; repeats count
	// StepCosine is the cosine similarity between the server step that produced this version and
	// the previous step. OuterRate is the effective outer learning rate; see ledger.Motion.
	StepCosine float64         `csv:"step_cosine,omitnan"`
	OuterRate  float64         `csv:"outer_rate,omitnan"`
	InFlight   float64         `csv:"in_flight,omitnan"` // clients with a round in progress at the commit; NaN for version 0
	Metrics    problem.Metrics // one column per metric; nil if the version was not evaluated
}

// UpdateRow is a row of updates.csv: one update that reached the coordinator. Times are seconds
// since the run began.
type UpdateRow struct {
	Client    int     `csv:"client"`
	Seq       uint64  `csv:"seq"`
	Base      uint64  `csv:"base"`     // the version that the client trained from
	Assigned  float64 `csv:"assigned"` // when the round was assigned; with pipelining, when the previous round was computed
	Started   float64 `csv:"started"`  // when the client had received the base version
	Finished  float64 `csv:"finished"` // when local training finished
	Arrived   float64 `csv:"arrived"`
	Verdict   string  `csv:"verdict"` // admitted, late, duplicate, refused
	Reason    string  `csv:"reason"`  // why the update was not admitted
	Version   uint64  `csv:"version"` // the version that includes the update; 0 if none does
	Staleness int     `csv:"staleness"`
	Weight    float64 `csv:"weight"`       // aggregation weight, after normalisation
	Loss      float64 `csv:"loss,omitnan"` // training loss; NaN if it was not measured
	Norm      float64 `csv:"norm,omitnan"` // ||delta||_2; NaN in a private run
	Samples   int     `csv:"samples"`
	Steps     int     `csv:"steps"`
	BytesUp   int     `csv:"bytes_up"`
	BytesDown int     `csv:"bytes_down"`
	// Contraction and ErrorNorm are defined as in VersionRow; they are 1 and 0 for an uncompressed
	// update. Eta is the step size of econtrol, and 0 for other feedback rules. All three are NaN in
	// a private run.
	Contraction float64 `csv:"contraction,omitnan"`
	ErrorNorm   float64 `csv:"error_norm,omitnan"`
	Eta         float64 `csv:"eta,omitnan"`
	// Score is the client's selection score, and Probability its chance of being drawn first.
	// Components are the terms of heteroselect's score. Values that the rule does not use are NaN.
	Score       float64    `csv:"score,omitnan"`
	Probability float64    `csv:"probability,omitnan"`
	Components  [5]float64 `csv:"score_value score_diversity score_fairness score_staleness score_speed,omitnan"`
	Density     float64    `csv:"density"`             // fraction of the update that the client was told to send; 0 means the configured one
	LogSeconds  float64    `csv:"log_seconds,omitnan"` // time the assignment spent in the raft log; 0 in a simulation
	Worker      int        `csv:"worker,optional"`     // 1 + the index of the client's worker in Summary.Workers; 0 if unknown
	// Discount is the factor that the staleness rule has put into Weight; 0 if the update was not
	// admitted, or the run does not record it.
	Discount float64 `csv:"discount,optional"`
	// ProcessSeconds and EvaluationSeconds are the parts of Finished - Started in which the round's process
	// or core was busy with another round, and with an evaluation. FunctionSeconds is the time for which
	// the user's aggregation and selection functions delayed the assignment. All are 0 in a simulation.
	ProcessSeconds    float64 `csv:"process_seconds,optional"`
	EvaluationSeconds float64 `csv:"evaluation_seconds,optional"`
	FunctionSeconds   float64 `csv:"function_seconds,optional"`
	// These parts of Started - Assigned are no download: the client's worker was away, it or its trainer was
	// starting, and attempts at the round failed.
	AbsentSeconds  float64 `csv:"absent_seconds,optional"`
	StartupSeconds float64 `csv:"startup_seconds,optional"`
	FailedSeconds  float64 `csv:"failed_seconds,optional"`
	// These parts of Arrived - Finished are no upload: the worker encoded and saved the update, and no
	// measurement covers the time. All five are 0 in a simulation, and in a run up to release 0.7.0.
	EncodeSeconds      float64 `csv:"encode_seconds,optional"`
	UnexplainedSeconds float64 `csv:"unexplained_seconds,optional"`

	// Reported holds the metrics that the trainer reported for the round, one column each, or nil.
	// It is a pointer so that rows stay comparable. Reading a run folder does not fill it in.
	Reported *problem.Metrics
}

// TrainingSeconds returns the duration of the round's own work.
func (u *UpdateRow) TrainingSeconds() float64 {
	return max(0, u.Finished-u.Started-u.ProcessSeconds-u.EvaluationSeconds)
}

// IncidentSeconds returns the time before the round's download that absence, start-up and failures took.
func (u *UpdateRow) IncidentSeconds() float64 {
	return u.AbsentSeconds + u.StartupSeconds + u.FailedSeconds
}

// DownloadStart returns when the client began to wait for its base version. The download ends at Started.
func (u *UpdateRow) DownloadStart() float64 {
	start := u.Assigned + u.IncidentSeconds()
	if u.LogSeconds > 0 { // NaN in the records of earlier builds
		start += u.LogSeconds
	}
	return min(start, u.Started)
}

// UploadStart returns when the update was ready to be sent. The upload ends at Arrived.
func (u *UpdateRow) UploadStart() float64 {
	return min(u.Finished+u.EncodeSeconds+u.UnexplainedSeconds, u.Arrived)
}

// HasFailed reports whether the round has ended without an update, and so without measured times.
func (u *UpdateRow) HasFailed() bool {
	return u.Reason == "failed" || u.Reason == ledger.NotFinite.String() && u.Started == u.Finished
}

// Summary is the content of summary.json. Fields may be added, but are never renamed.
type Summary struct {
	Name            string                 `json:"name"`
	Kind            string                 `json:"kind"` // sim, cluster
	Seed            uint64                 `json:"seed"`
	Data            string                 `json:"data,omitempty"`      // one-line description of the data set
	Partition       string                 `json:"partition,omitempty"` // how the data set was divided among the clients
	Methods         []config.Method        `json:"methods,omitempty"`   // the active parts of the algorithm
	Choices         []kind.ResolvedSetting `json:"choices,omitempty"`   // what weir derived or guessed, and the methods do not explain
	IsEmulated      bool                   `json:"emulated,omitzero"`   // a cluster's times come from the config, not from its machines
	Clients         int                    `json:"clients"`
	Parameters      int                    `json:"parameters"`
	Versions        uint64                 `json:"versions"`
	WallSeconds     float64                `json:"wall_seconds"`
	VirtualSeconds  float64                `json:"virtual_seconds"`
	WindowSeconds   float64                `json:"window_seconds,omitzero"` // final commit interval under fedfix
	Cycles          []float64              `json:"cycles,omitempty"`        // each client's declared round time in seconds, for up to 1000 clients
	Unfinished      []Unfinished           `json:"unfinished,omitempty"`    // rounds in progress at the end, for up to 1000 clients
	StoppedBy       string                 `json:"stopped_by"`              // versions, time, target, patience, interrupt, diverged, error
	Error           string                 `json:"error,omitempty"`
	Divergence      string                 `json:"divergence,omitempty"` // the part of Error that says what has diverged
	Warnings        []string               `json:"warnings,omitempty"`
	Findings        []finding.Finding      `json:"findings,omitempty"` // the same, with kind, subject and evidence; see AddFindings
	ModelDigest     string                 `json:"model_digest"`
	CodeDigest      string                 `json:"code_digest,omitempty"` // on a cluster: see problem.Description
	BestModel       *Kept                  `json:"best_model,omitempty"`  // set if checkpoint.best is configured
	Privacy         *privacy.Statement     `json:"privacy,omitempty"`     // nil without differential privacy
	Metrics         map[string]Metric      `json:"metrics"`
	Classification  *classify.Report       `json:"classification,omitempty"` // the last evaluation of a built-in classifier
	ByClient        map[string]Spread      `json:"by_client,omitempty"`      // per-client statistics of the last evaluation (evaluate.by: clients)
	Measures        []string               `json:"measures,omitempty"`       // metrics that a trainer declares, the most important first
	Sites           []Site                 `json:"sites,omitempty"`          // results by site, on a cluster with clients.own_data
	ClientNames     []string               `json:"client_names,omitempty"`   // by client: its site or user in the data set
	LabelColumn     string                 `json:"label_column,omitempty"`   // of the sites' own tables
	Refusals        string                 `json:"refusals,omitempty"`       // the sites that refused the run, and why; added by weir fetch
	TimeToTarget    *TimeToTarget          `json:"time_to_target,omitempty"`
	Updates         UpdateCounts           `json:"updates"`
	Samples         uint64                 `json:"samples"`                   // training samples processed for committed updates; repeats count
	Steps           uint64                 `json:"steps,omitzero"`            // optimiser steps of the committed updates; only with stop.steps
	OverlappedSteps uint64                 `json:"overlapped_steps,omitzero"` // steps that were taken during transfers, in a run that plans its rounds
	EpochSteps      uint64                 `json:"epoch_steps,omitzero"`      // of a prepared script that has epochs
	Gain            *GainEstimate          `json:"gain,omitempty"`            // nil without outer.kind gain
	DDP             *DDP                   `json:"ddp,omitempty"`             // nil without problem.ddp
	Bytes           ByteCounts             `json:"bytes"`
	Staleness       StalenessSummary       `json:"staleness"`
	Bias            Bias                   `json:"bias"`
	Time            TimeShares             `json:"time"`
	Feedback        *Feedback              `json:"feedback,omitempty"`     // nil without compression
	Clipping        *Clipping              `json:"clipping,omitempty"`     // nil unless the aggregation function scales weights
	DownloadLag     *DownloadLag           `json:"download_lag,omitempty"` // nil if downloads are exact
	Outer           OuterSteps             `json:"outer"`
	Theta           []float64              `json:"theta,omitempty"`
	XStarDistance   *float64               `json:"x_star_distance,omitempty"`
	LostRounds      []LostRound            `json:"lost_rounds,omitempty"`      // the newest 1,000
	DepartedClients []int                  `json:"departed_clients,omitempty"` // at the end: never joined, retired or excluded
	Extra           map[string]float64     `json:"extra,omitempty"`
	Clocks          []Clock                `json:"clocks,omitempty"`  // wall clocks of a cluster's machines, sorted by name and time
	Workers         []Worker               `json:"workers,omitempty"` // a cluster's workers; see UpdateRow.Worker
	Nodes           []Node                 `json:"nodes,omitempty"`   // a cluster's nodes, sorted by name
	Events          []Event                `json:"events,omitempty"`  // in chronological order
	Build           string                 `json:"build,omitempty"`   // version of the weir binary that wrote the record
}

// DownloadLag says how far the published model, which is the saved one, is behind the server's exact
// model. The distances are L2 norms over the trainable parameters.
type DownloadLag struct {
	Distance  float64 `json:"distance"`  // between the published model and the exact one, rounded to compress.down.format
	Rounding  float64 `json:"rounding"`  // the error of that rounding
	Travelled float64 `json:"travelled"` // between the exact model and version 0; an estimate for a large model
	Fraction  float64 `json:"fraction"`  // Distance / Travelled
}

// LostRound is a round that was assigned, and ended without an update.
type LostRound struct {
	Client int     `json:"client"`
	Seq    uint64  `json:"seq"`
	Ended  float64 `json:"ended"`
	Reason string  `json:"reason"` // absent, excluded, cancelled, or finished: the client had nothing left to train
}

// Unfinished is a client's round that was still in progress when the run ended.
type Unfinished struct {
	Client   int     `json:"client"`
	Seq      uint64  `json:"seq"`
	Assigned float64 `json:"assigned"` // seconds since the run began
}

// Metric summarises the evaluations of one metric. Best is the maximum if larger values are better,
// and the minimum otherwise.
type Metric struct {
	Best          float64 `json:"best"`
	Final         float64 `json:"final"`
	Last10Mean    float64 `json:"last10_mean"` // this and Last50Mean cover all evaluations if there are fewer
	Last50Mean    float64 `json:"last50_mean"`
	Evaluations   int     `json:"evaluations"` // count, excluding the evaluation of version 0
	AtBestVersion uint64  `json:"at_best_version"`
	Larger        bool    `json:"larger_is_better,omitzero"`
	Neutral       bool    `json:"neutral,omitzero"` // neither direction is better, so Best is undefined
}

// LargerIsBetter reports whether larger values of a metric are better. It falls back on the
// metric's name, because earlier builds did not record the direction.
func (s *Summary) LargerIsBetter(metric string) bool {
	return s.Metrics[metric].Larger || problem.LargerIsBetter(metric)
}

// DescribeStop says what stopped the run. An operator's reason may begin with "by" itself.
func (s *Summary) DescribeStop() string {
	return "stopped by " + strings.TrimPrefix(s.StoppedBy, "by ")
}

// Headlines returns the names of the run's headline metrics, the most important first.
func (s *Summary) Headlines() (names []string) {
	for _, name := range slices.Concat(s.Measures, problem.Headlines()) {
		if m, measured := s.Metrics[name]; measured && !m.Neutral && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// Proof returns the name of the metric that certifies convergence, or "" if there is none. A run
// with such a metric is judged by its final version, because it may cycle past its best version.
func (s *Summary) Proof() string {
	for _, name := range s.Headlines() {
		if problem.Proves(name) {
			return name
		}
	}
	return ""
}

// Unsettled reports whether the run has a convergence metric (see Proof) and did not converge.
func (s *Summary) Unsettled() bool {
	proof := s.Proof()
	return proof != "" && s.StoppedBy != ending.Target && !(s.Metrics[proof].Final <= problem.Settled)
}

// TimeToTarget is the time, versions and bytes that a run needed to reach its target.
type TimeToTarget struct {
	Seconds   float64 `json:"seconds"`
	Versions  uint64  `json:"versions"`
	BytesUp   uint64  `json:"bytes_up"`
	BytesDown uint64  `json:"bytes_down,omitzero"` // 0 in the records of 0.4.0 and earlier
}

// UpdateCounts counts updates by verdict. A sent update without a verdict was still in transit when
// the run ended.
type UpdateCounts struct {
	Sent      uint64 `json:"sent"`
	Admitted  uint64 `json:"admitted"`
	Committed uint64 `json:"committed"`
	Refused   uint64 `json:"refused"`
	Duplicate uint64 `json:"duplicate"`
	Late      uint64 `json:"late"`
	Cancelled uint64 `json:"cancelled"`         // rounds cancelled by staleness.cutoff; their update never came, or came too late
	Dropouts  uint64 `json:"dropouts,omitzero"` // rounds of a simulation that were lost because the client dropped out
}

// ByteCounts counts bytes on the wire. The uncompressed counts are for dense float32 frames.
type ByteCounts struct {
	Up               uint64 `json:"up"`
	Down             uint64 `json:"down"`
	UpUncompressed   uint64 `json:"up_uncompressed"`
	DownUncompressed uint64 `json:"down_uncompressed"`
}

// Feedback summarises compression and error feedback.
type Feedback struct {
	ErrorNorm     float64 `json:"error_norm"`     // mean over the clients of ||e||_2 after each one's last update
	MeasuredDelta float64 `json:"measured_delta"` // mean contraction over all updates
	EpochsReset   uint64  `json:"epochs_reset"`   // number of feedback epochs that were restarted
	Returned      uint64  `json:"returned"`       // undecoded or late updates that were added back to the client's residual
}

// OuterSteps holds the means of outer_rate and step_cosine over the last 50 versions.
type OuterSteps struct {
	Rate       float64 `json:"rate"`
	StepCosine float64 `json:"step_cosine"`
}

// StalenessSummary summarises the staleness of admitted updates, in versions. Histogram[s] counts
// staleness s; the last bin counts all larger values too.
type StalenessSummary struct {
	Mean      float64  `json:"mean"`
	P50       int      `json:"p50"`
	P95       int      `json:"p95"`
	Max       int      `json:"max"`
	Histogram []uint64 `json:"histogram"`
	// Discount summarises UpdateRow.Discount over the committed updates; nil if the run does not record it.
	Discount *Discounts `json:"discount,omitempty"`
}

// Discounts summarises the factors of a staleness rule. A factor of 1 is no discount.
type Discounts struct {
	Mean float64 `json:"mean"`
	Min  float64 `json:"min"`
}

// Bias is the aggregation bias: it compares each client's share of the aggregation weight with its
// target share (arXiv 2206.10189).
type Bias struct {
	TotalVariation float64   `json:"total_variation"`  // NaN if the clients' data sizes are unknown
	Gini           float64   `json:"gini"`             // Gini coefficient of updates per client: 0 if equal, 1 if one client has all
	Share          []float64 `json:"share,omitempty"`  // achieved share per client, for up to 1000 clients
	Target         []float64 `json:"target,omitempty"` // target share per client, for up to 1000 clients
	Classes        []Class   `json:"classes"`
	// OfWeights is set if clients did unequal local work, which then counts in their shares. It is the
	// total variation of the weights alone.
	OfWeights *float64 `json:"of_weights,omitempty"`
	// IsOfOfferedWeights is set if an aggregation function made the model. The shares are then those of
	// the weights that the function was offered, and may have ignored.
	IsOfOfferedWeights bool `json:"of_offered_weights,omitzero"`
}

// Class is a group of clients of similar speed: one class of a two-class fleet, or otherwise a
// quartile by cycle time.
type Class struct {
	Name          string  `json:"name"`
	Clients       int     `json:"clients"`
	Cycle         float64 `json:"cycle_seconds"` // median cycle time
	Participation float64 `json:"participation"` // share of all committed updates
	Share         float64 `json:"share"`         // achieved share of the model
	Target        float64 `json:"target"`        // share of the data
}

// TimeShares divides the time of participating clients into three fractions that sum to 1.
type TimeShares struct {
	Compute          float64 `json:"compute"`
	BlockedOnNetwork float64 `json:"blocked_on_network"`
	Idle             float64 `json:"idle"`
	// Overlap is the fraction of communication hidden behind computation:
	// 1 - blocked/(communication time), or 1 without communication. It is nil on a pipelined
	// cluster, which times no transfers.
	Overlap *float64 `json:"overlap"`
}
