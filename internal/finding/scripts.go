package finding

// The files of a prepared script are in doubt. cli/internal/delivery has the rules.
const (
	NoScriptEnded     Kind = "no_script_ended"
	MissedValidations Kind = "missed_validations"
	DisturbedFolder   Kind = "disturbed_folder"
)

// MetricsDiffer puts a run's model and all of its metrics in doubt. The evidence reference is the client that the subject differs from.
const MetricsDiffer Kind = "metrics_differ"

// SameBatches is a habit of a prepared script that only a comparison of its machines shows.
const SameBatches Kind = "same_batches"

// The guard of a prepared script's model has intervened.
const (
	OutlierUpdate Kind = "outlier_update"
	LoweredGain   Kind = "lowered_gain"
)

// UnrecordedValidation puts the run's own best model in doubt, but not the script's files.
const UnrecordedValidation Kind = "unrecorded_validation"

// ScriptCrashed counts the restarts of a prepared script. It comes from the script's phases, when the run is fetched.
const ScriptCrashed Kind = "script_crashed"

// scriptRules has the findings about the result of a prepared script.
var scriptRules = ruleGroup{rule{}, map[Kind]rule{
	NoScriptEnded: {text: "no script has ended well, so the script's files[, which come from {hosts},] may be incomplete[: {quote}]"},
	MissedValidations: {text: "no script has seen all validations with its variables intact and then ended well, so the script's best " +
		"checkpoint[, which comes from {hosts},] may be only the best since a restart: the run's own is models/best.safetensors"},
	DisturbedFolder: {text: "a script that has failed or has missed a validation shares its folder[ on {hosts}] with the delivered " +
		"one, and may have overwritten its files: the run's own models are model.safetensors and models/best.safetensors"},
	UnrecordedValidation: {text: "the run has lost the validation of version {version}, as happens when its leader fails just then, so " +
		"models/best.safetensors and the best metric may not be the best: use the script's own checkpoint"},
	OutlierUpdate: {text: "client {client} has sent an update far larger than the others, which weir has left out of the model: " +
		"if that recurs, check its GPU and its copy of the data"},
	LoweredGain: {text: "training became unstable at version {version}, so weir has returned to an earlier model, and goes on with " +
		"a lower gain, which takes longer: a lower learning rate would avoid that"},
	ScriptCrashed: {text: "the script of client {client} has crashed {count:time}[; in its first crash, it {quote}]"},
	SameBatches: {text: "weir.prepare: machines {first} and {second} give the model the same inputs, so the run would learn from only a " +
		"part of the data. Pass the DataLoader, the stream or the list of cached batches to prepare, and train on what it yields. Or " +
		"add weir.machine to the seed or the start of your own reader. Then start a new run"},
	MetricsDiffer: {text: "the machines' validation data may differ: for version {version}, {name} is {value:%.4g} for client {client}, " +
		"but {reference_value:%.4g} for client {reference}. Usual causes: another copy of the data, files listed without sorted(), " +
		"or a split that has no seed or precedes import weir. Or the validation is random, as with a shuffled loader and a short last batch"},
}}
