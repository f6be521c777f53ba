// Package config reads the YAML file that describes a run. The simulator and a cluster take the
// same file.
//
// Every key has a default. An unknown key is an error that suggests the nearest known one. Every
// error names the line, the key and a valid value. The structs below are the whole schema.
package config

import (
	"weir/aggregate"
	"weir/compress"
	"weir/fleet"
	"weir/kind"
	"weir/ledger"
	"weir/outer"
	"weir/problem"
	"weir/schedule"
	"weir/selection"
	"weir/staleness"
)

// Config is the config of one run.
type Config struct {
	Name        string           `yaml:"name" doc:"of the run and its folder; by default the file's"`
	Seed        uint64           `yaml:"seed" doc:"of everything random: the same config and seed give the same model"`
	Problem     Problem          `yaml:"problem" doc:"what the clients solve"`
	Clients     fleet.Config     `yaml:"clients" doc:"the clients and their simulated machines"`
	Local       Local            `yaml:"local" doc:"a client's work in one round"`
	Compress    compress.Config  `yaml:"compress" doc:"how updates and new versions are compressed"`
	Aggregate   aggregate.Config `yaml:"aggregate" doc:"when updates become a new version, and how much each counts"`
	Staleness   staleness.Config `yaml:"staleness" doc:"how much less an old update counts"`
	Outer       Outer            `yaml:"outer" doc:"the server's optimiser, which applies a window's mean update"`
	Selection   selection.Config `yaml:"selection" doc:"which free client works next"`
	Stop        Stop             `yaml:"stop" doc:"what ends a run: the first condition that is reached"`
	Evaluate    Evaluate         `yaml:"evaluate" doc:"when and on what data the model is evaluated"`
	Checkpoint  Checkpoint       `yaml:"checkpoint" doc:"what a run saves while it goes on"`
	Coordinator Coordinator      `yaml:"coordinator" doc:"the replicated service of a cluster"`

	origin   *origin      // nil for a config that was not loaded
	rulesAge ledger.Rules // how many numbers the run's rules are behind the newest; 0 for a new run
}

// Problem chooses what the clients solve.
type Problem struct {
	problem.Config `yaml:"kind" doc:"what the clients solve"`
	Start          kind.Path `yaml:"start" example:"model.safetensors" doc:"initial model: a safetensors file, or the folder of a sharded checkpoint; by default the problem's own model"`
}

// Outer chooses the server's optimiser.
type Outer struct {
	outer.Optimiser `yaml:"kind" doc:"the server's optimiser"`
	Schedule        schedule.Config `yaml:"schedule" doc:"how the server's learning rate changes with the version"`
}

// Local is a client's local work in one round. Exactly one of Epochs, Steps,
// StepsBySpeed and Budget is positive.
type Local struct {
	Optimizer    string   `yaml:"optimizer" options:"sgd" doc:"the clients' optimiser"`
	LR           float64  `yaml:"lr" range:"(0,)" doc:"learning rate"`
	Momentum     float64  `yaml:"momentum" range:"[0,1)" doc:"of the clients' optimiser; begins at 0 in every round"`
	WeightDecay  float64  `yaml:"weight_decay" doc:"pull of every step towards 0"`
	Clip         float64  `yaml:"clip" doc:"largest norm of a step's gradient; 0 is no bound"`
	Batch        Batch    `yaml:"batch" range:"[0,1048576]" doc:"samples of one step, or full"`
	Epochs       float64  `yaml:"epochs" range:"[0,1000000000]" doc:"passes over a client's data in one round"`
	Steps        int      `yaml:"steps" range:"[0,1000000000]" doc:"steps of one round, instead of epochs"`
	StepsBySpeed int      `yaml:"steps_by_speed" range:"[0,1000000000]" doc:"steps of the fastest client's round, instead of epochs: slower ones do fewer, so that all take about as long"`
	Budget       Duration `yaml:"budget" doc:"time of one round, instead of epochs: fast clients do more steps"`
	Prox         float64  `yaml:"prox" doc:"mu of FedProx, the pull towards the version that a round began with (Li et al. 2020)"`
	Pipeline     int      `yaml:"pipeline" range:"[0,1]" doc:"rounds that may begin while earlier updates are in flight"`
	Start        string   `yaml:"start" options:"newest,predicted" doc:"with a pipeline, what a round starts from: the newest version, or a prediction of the next"`

	Schedule schedule.Config `yaml:"schedule" doc:"how the learning rate changes with the version that a round starts from"`
}

// Stop has the conditions that end a run: the first one reached ends it. Zero is no condition.
type Stop struct {
	Versions int      `yaml:"versions" range:"[0,1000000000]" doc:"number of the last version; 0 is no limit"`
	Time     Duration `yaml:"time" doc:"length of the run, virtual in a simulation; 0 is no limit"`
	Target   Target   `yaml:"target" doc:"a metric that is good enough: the mean of the last five evaluations, or one residual of a game"`
	Patience int      `yaml:"patience" range:"[0,1000000000]" doc:"evaluations without a better figure of checkpoint.best, or of the first metric if that is empty; 0 is no condition"`
}

// Target ends a run when the mean of the last five evaluations of a metric reaches a value.
type Target struct {
	Metric string  `yaml:"metric" example:"test_accuracy" doc:"one that evaluations measure; none by default"`
	Value  float64 `yaml:"value" range:"(,)" example:"0.8" doc:"what the metric must reach, in its own unit: docs/record.md lists them"`
}

// Evaluate chooses how often, and on what data, the model is evaluated.
type Evaluate struct {
	Every Interval `yaml:"every" doc:"versions, or time such as 10s, between two evaluations"`
	By    string   `yaml:"by" options:"worker,node,clients" doc:"who evaluates: a worker; the leading node of a cluster, which then needs the data; or all clients, each on data that it holds out"`
	Split string   `yaml:"split" options:"test,validation" doc:"data to evaluate on; validation is a sixth of the training data, which the clients then lack"`
}

// Checkpoint chooses the models that a run keeps besides the last, and how much of a simulation is
// lost when its process is killed. A cluster has its log instead.
type Checkpoint struct {
	Best  string `yaml:"best" example:"test_accuracy" doc:"metric whose best model is kept, in models/best.safetensors; none by default"`
	Every Saving `yaml:"every" doc:"versions, such as 50, between two models that are kept; or real time, such as 2s, between two states from which --resume continues, longer where one takes more than 1% of it; 0 is never"`
}

// Coordinator has the settings of the coordinator.
type Coordinator struct {
	Nodes           int `yaml:"nodes" range:"[1,9]" doc:"coordinator nodes that weir up starts"`
	CheckpointEvery int `yaml:"checkpoint_every" unit:"versions" range:"[1,1000000000]" doc:"versions between two digests of the model, which the nodes compare"`
}
