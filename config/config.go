// Package config loads and validates the YAML file that describes a run. The simulator and a
// cluster use the same file.
//
// Every key has a default. An unknown key is an error, which suggests the closest known key. Every
// error names the line, the key and a valid value. The structs below define the whole schema.
package config

import (
	"weir/aggregate"
	"weir/compress"
	"weir/fleet"
	"weir/kind"
	"weir/ledger"
	"weir/outer"
	"weir/privacy"
	"weir/problem"
	"weir/schedule"
	"weir/selection"
	"weir/staleness"
)

// Config is the resolved configuration of one run.
type Config struct {
	Name        string           `yaml:"name" doc:"run name, also used for the run folder; by default the name of the config file"`
	Seed        uint64           `yaml:"seed" doc:"random seed, for reproducibility: the same config and seed give the same model"`
	Problem     Problem          `yaml:"problem" doc:"training task: the model, the data set and its IID or non-IID partition"`
	Clients     fleet.Config     `yaml:"clients" doc:"client population: its size, its concurrency and its simulated system heterogeneity"`
	Local       Local            `yaml:"local" method:"+" doc:"local training: the hyperparameters of a client's round"`
	Compress    compress.Config  `yaml:"compress" method:"+" doc:"compression of updates and model versions: sparsification, quantization and error feedback"`
	Aggregate   aggregate.Config `yaml:"aggregate" method:"+" doc:"aggregation: when updates are combined into a new model version, and how they are weighted"`
	Staleness   staleness.Config `yaml:"staleness" method:"+" doc:"staleness weighting: how updates trained on an older version are discounted"`
	Outer       Outer            `yaml:"outer" method:"+" doc:"server optimiser, which applies the aggregated update to the global model"`
	Selection   selection.Config `yaml:"selection" method:"+" doc:"client sampling: which idle clients train next"`
	Privacy     privacy.Config   `yaml:"privacy" method:"+" doc:"differential privacy: what the model and the servers may learn about one record or one client"`
	Stop        Stop             `yaml:"stop" doc:"stopping conditions: the run ends as soon as one of them is met"`
	Evaluate    Evaluate         `yaml:"evaluate" doc:"evaluation: when, where and on which data the global model is evaluated"`
	Checkpoint  Checkpoint       `yaml:"checkpoint" doc:"checkpointing: the models and the resumable state that a run saves"`
	Coordinator Coordinator      `yaml:"coordinator" doc:"coordinator of a cluster, replicated with raft for fault tolerance"`

	origin                  *origin      // where each key was set; nil if the config was not loaded
	semanticsVersionsBehind ledger.Rules // ledger.NewestRules minus the run's semantics version; 0 for a new run
}

// Problem selects the training task and its initial model.
type Problem struct {
	problem.Config `yaml:"kind" doc:"problem type: what the clients train or solve"`
	Start          kind.Path `yaml:"start" example:"model.safetensors" doc:"initial model, for a warm start: a safetensors file, or the folder of a sharded checkpoint; by default the problem initialises the model"`
}

// Outer selects the server optimiser and its learning rate schedule.
type Outer struct {
	outer.Optimiser `yaml:"kind" doc:"server optimiser"`
	Schedule        schedule.Config `yaml:"schedule" doc:"learning rate schedule of the server optimiser, by model version"`
}

// Local holds the hyperparameters of a client's local training. Exactly one of Epochs, Steps,
// StepsBySpeed and Budget is positive.
type Local struct {
	Optimizer    string   `yaml:"optimizer" options:"sgd" doc:"client optimiser"`
	LR           float64  `yaml:"lr" range:"(0,)" doc:"learning rate of the clients"`
	Momentum     float64  `yaml:"momentum" range:"[0,1)" doc:"momentum of the client optimiser; its buffer is reset in every round"`
	WeightDecay  float64  `yaml:"weight_decay" doc:"weight decay, applied in every local step"`
	Clip         float64  `yaml:"clip" doc:"gradient clipping: the maximum gradient norm in a local step; 0 disables it"`
	Batch        Batch    `yaml:"batch" range:"[0,1048576]" doc:"batch size, or full for all of a client's data"`
	Epochs       float64  `yaml:"epochs" range:"[0,1000000000]" doc:"local epochs: passes over a client's data per round"`
	Steps        int      `yaml:"steps" range:"[0,1000000000]" doc:"local steps per round, instead of epochs"`
	StepsBySpeed int      `yaml:"steps_by_speed" range:"[0,1000000000]" doc:"local steps of the fastest client, instead of epochs; slower clients do fewer, so that all rounds take about the same time"`
	Budget       Duration `yaml:"budget" doc:"time budget per round, instead of epochs; faster clients do more steps"`
	Prox         float64  `yaml:"prox" method:"FedProx term" doc:"proximal term mu of FedProx, which penalises the distance from the round's starting model (Li et al. 2020)"`
	Pipeline     int      `yaml:"pipeline" range:"[0,1]" doc:"pipeline depth: with 1, a client starts its next round while its last update is still in flight"`
	Start        string   `yaml:"start" options:"newest,predicted" doc:"starting model of a pipelined round: the newest version, or a prediction of the next version"`
	Overlap      int      `yaml:"overlap" before:"0" range:"[0,1000000000]" auto:"true" doc:"overlap of training and communication: the steps of its next round that a client takes while its update travels, and then carries over to the new version; for scripts that call weir.join or weir.prepare. auto follows the measured transfer time, and is none on fast links and for other problems. It is the default with problem.asynchronous and outer.kind gain"`

	Schedule schedule.Config `yaml:"schedule" doc:"learning rate schedule of the clients, by the model version that a round starts from, or by the share of stop.steps that is spent"`

	ShortenSlowRounds bool `yaml:"shorten_slow_rounds" before:"false" doc:"straggler mitigation: a slow client takes fewer than local.steps, so that it trains for at most 1.5 times the median client's time, and its update is scaled by the root of the ratio of the steps"`

	LRChanges string `yaml:"lr_changes" example:"0.01 from 5" doc:"piecewise constant learning rate: rates that replace local.lr from the given versions on, separated by commas; a run that is resumed with a new local.lr records it here"`
}

// Stop holds the stopping conditions. The first one met ends the run; a zero value disables it.
type Stop struct {
	Versions int      `yaml:"versions" range:"[0,1000000000]" doc:"number of server rounds: the run ends at this model version; 0 is no limit"`
	Time     Duration `yaml:"time" doc:"time limit of the run, in virtual time in a simulation; 0 is no limit"`
	Target   Target   `yaml:"target" doc:"target metric: the run ends when the mean of the last five evaluations reaches it, or for a game a single residual"`
	Patience int      `yaml:"patience" range:"[0,1000000000]" doc:"early stopping: the run ends after this many evaluations without improvement in the checkpoint.best metric, or else in the first metric; 0 disables it"`
	Rounds   int      `yaml:"rounds" before:"0" range:"[0,1000000000]" doc:"rounds per client, on average: the run ends after this many times clients.count updates, which is the same amount of training under every policy; 0 is no limit"`
	Steps    int      `yaml:"steps" before:"0" range:"[0,1000000000]" doc:"step budget: the run ends when the model has this many optimiser steps, of all clients together; 0 is no limit"`
}

// Target ends a run when the mean of the last five evaluations of a metric reaches a value.
type Target struct {
	Metric string  `yaml:"metric" example:"test_accuracy" doc:"name of the target metric, which evaluation must report; none by default"`
	Value  float64 `yaml:"value" range:"(,)" example:"0.8" doc:"target value, in the metric's own unit; docs/record.md lists the metrics"`
}

// Evaluate configures how often, by whom and on which data the model is evaluated.
type Evaluate struct {
	Every Interval `yaml:"every" doc:"evaluation interval: a number of versions, or a time such as 10s"`
	By    string   `yaml:"by" options:"worker,node,clients" doc:"evaluator: a worker; the leader node, which then needs the data; or all clients, each on its held-out data (federated evaluation)"`
	Split string   `yaml:"split" options:"test,validation" doc:"evaluation split; validation holds out a sixth of the training data from the clients"`
	Only  bool     `yaml:"only" before:"false" doc:"evaluation only: the run evaluates its initial model, such as problem.start, and trains nothing; weir evaluate sets it"`
}

// Checkpoint configures which models a run saves besides the final one, and how often a simulation
// saves its state for resuming. A cluster resumes from its raft log instead.
type Checkpoint struct {
	Best  string `yaml:"best" example:"test_accuracy" doc:"best-model checkpoint: the metric that selects the model saved as models/best.safetensors; by default the first metric with a direction"`
	Every Saving `yaml:"every" doc:"checkpoint interval: a number such as 50 saves the model every 50 versions; a wall-clock time such as 2s saves the state for --resume, less often if saving takes over 1% of the time; 0 is never"`
}

// Coordinator has the settings of the coordinator.
type Coordinator struct {
	Nodes           int `yaml:"nodes" range:"[1,9]" doc:"number of coordinator nodes that weir up starts"`
	CheckpointEvery int `yaml:"checkpoint_every" unit:"versions" range:"[1,1000000000]" doc:"digest interval: the nodes compare a hash of their models every this many versions"`
}
