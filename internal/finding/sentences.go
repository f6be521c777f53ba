package finding

import "slices"

// rule is what holds for all findings of a kind. render.go explains the templates.
type rule struct {
	text     string
	unquoted string            // the sentence of a finding without its quote, if leaving that out makes none
	phrases  map[string]string // templates for single values of the evidence
	maxCount int               // in a Set; 0 is defaultMaxPerKind

	isPassing bool // see Finding.IsPassing
	isAlarm   bool
	isLocal   bool // it arises beside a trainer, and so a worker may state it
	isPlain   bool // see Finding.IsAboutResult
}

func (k Kind) findRule() rule {
	if k.IsTrainersOwn() {
		return rules[TrainerWarning]
	}
	return rules[k]
}

// IsAlarm reports whether a node raises and clears findings of this kind.
func (k Kind) IsAlarm() bool { return rules[k].isAlarm }

// urgentKinds say that the rest of a run may be wasted.
var urgentKinds = []Kind{FallenBack, ZeroWeights, ShortWindow, CostlyTransfers, RareReporter, StopNeedsClient, MetricsDiffer}

// IsUrgent reports whether a simulation shows findings of this kind at once, and not only at its end.
func (k Kind) IsUrgent() bool { return slices.Contains(urgentKinds, k) }

// precedence lists kinds that describe one trouble, the most informative first.
var precedence = [][]Kind{
	{Overstep, NeverImproved, LossRisen},
	{MostlyRefused, RefusedUpdates},
}

func (k Kind) supersedes(other Kind) bool {
	return slices.ContainsFunc(precedence, func(kinds []Kind) bool {
		i := slices.Index(kinds, k)
		return i >= 0 && i < slices.Index(kinds, other)
	})
}

var endingPrograms = map[string]string{"who=trainer": "the trainer", "who=script": "the script of client {client}"}

// rules has a rule for each kind.
var rules = joinRules(
	scriptRules,
	ruleGroup{rule{}, map[Kind]rule{
		NeverImproved: {text: "{name} never improved[ by more than {gain:%.2g}] on the initial model's {initial:%.3g}: check the data[, " +
			"or {advice}]"},
		LossRisen: {text: "{name} has risen to {final:%.3g} from its best of {best:%.3g} at version " +
			"{best_version}[; {advice}]"},
		FallenBack: {text: "by version {version} {name} has fallen back to {value:%.3g} from its best of {best:%.3g} at version " +
			"{best_version}[; {advice}]"},
		Overstep: {
			text: "{name} {stall}, and sparse updates have raised the server's step to {scale:%.2g} times FedAvg's, which can " +
				"stall a trainer with Adam; aggregate.step={fedavg_step:%.2g} is FedAvg's step",
			phrases: map[string]string{
				"stall=no_best": "has had no new best value for {evaluations} evaluations",
				"stall=fluctuates": "has gained {gain:%.2g} over its last {evaluations} evaluations, and moves by {fluctuation:%.2g} " +
					"from one to the next",
			},
		},
		ZeroWeights: {
			text: "all {updates} updates have had the weight 0, so the model is the initial one: {cause}",
			phrases: map[string]string{
				"cause=weights": "check aggregate.weights and the section staleness",
				"cause=no_samples": "aggregate.weights is samples, but no round has reported any: call run.log(loss, samples=...), " +
					"return weir.TrainResult(loss, samples, steps), or choose aggregate.weights share",
			},
		},
		SolePrediction: {text: "the model predicts the class {class} for every sample, so its accuracy is only the share " +
			"of that class"},
	}},
	ruleGroup{rule{}, map[Kind]rule{
		UnbalancedWeights: {text: "by version {version} the aggregation weights sum to {sum:%.2g} on average instead of 1, so " +
			"server steps are too {direction}; with aggregate.weights=share they always sum to 1"},
		ShortWindow: {text: "aggregate.window {window} is too short for these rounds: by version {version} most updates weigh " +
			"over 1, so the model overshoots (client {client} takes {cycle}, and weighs {weight:%.3g})"},
		CostlyTransfers: {
			text: "transfers cost more than the machines gain: a round has {transfer_seconds:%.3g} s of them and " +
				"{training_seconds:%.3g} s of training, so the fastest machine alone would probably be done sooner; {remedy}, or " +
				"train on that machine: see docs/few-machines.md#thin-links",
			phrases: map[string]string{
				"remedy=rounds": "raise {key} to {steps}[, and set local.overlap: {overlap}]",
				"remedy=model":  "train fewer parameters, as with LoRA",
			},
		},
		CoarseDownloads: {text: "compress.down.format {format} is coarse for steps this small: rounding changes the saved model " +
			"by {percent}% of the distance travelled; if the metrics are worse than in a run without that key, remove it"},
		LaggingDownloads: {text: "compress.down has not published all of the training: the saved model lags behind the server's " +
			"by {percent}% of the distance travelled"},
		ClampedBuffer: {text: "the aggregation function's result for {name} was clamped to the range of the clients' values, from " +
			"{returned:%.4g} to {stored:%.4g}: to keep it, make the tensor a parameter"},
		LateRate: {text: "{key} states a new rate from version {stated}, but the run got it only at {name}: the rounds that were " +
			"trained by then had the earlier rate"},
	}},
	ruleGroup{rule{}, map[Kind]rule{
		MostlyRefused: {text: "{clients}, with {percent:%.2g}% of the data, barely contribute{s} to the model: {dropped} updates were " +
			"refused as too large, and {committed} committed; {advice}"},
		MostlyLate: {text: "{clients}, with {percent:%.2g}% of the data, barely contribute{s} to the model: {dropped} updates arrived " +
			"too late, and {committed} committed; {advice}"},
		RefusedUpdates: {text: "the norm bound refused {updates:update} of {clients} as too large; {advice}"},
		WouldBeExcluded: {
			text: "a cluster would now exclude client {client}, since {updates} of its updates were too large; " +
				"the simulation keeps it",
			isPlain: true,
		},
		FailedRounds: {text: "client {client} failed in {rounds:round} ({committed} of its updates were committed): {quote}[; " +
			"other clients with failed rounds: {others}]"},
		MissingClients: {
			text: "the model has no update of {clients}, with {percent:%.2g}% of the data: {next}",
			phrases: map[string]string{
				"next=train":   "train for longer",
				"next=fedavg":  "train for longer, or wait for every client with aggregate.kind=fedavg",
				"next=connect": "check that every client is connected, and answers before its round closes",
			},
		},
		RareReporter: {text: "client {client} has {percent:%.2g}% of the data, but only {own} of the {updates} updates in version " +
			"{version}, so the model mostly follows the other clients: see docs/few-machines.md"},
		ForgottenClients: {
			text: "the update memory forgot {clients} at {name}, after a long time without an update: a client's data counts again " +
				"when it returns",
			maxCount: 5,
		},
		ResizedClient: {
			text: "the data has changed: client {client} has {samples} samples in place of {before}, and is weighted by them after " +
				"{name}",
			maxCount: 5,
		},
		UnusedRounds: {text: "{clients} ran out of privacy budget early: {rounds} of the paid rounds failed, were interrupted or " +
			"were not aggregated"},
		GroupCutShort: {text: "the script of {machine} ended first, which ended the training of its whole group: with " +
			"aggregate.secure, give all scripts the same number of steps, such as max_steps, and not of epochs"},
		AbsentSites: {text: "{count} of {versions} versions, from version {first} to {last}, were made without some sites; " +
			"absent: {clients}[ ({sites})]"},
		AbsentScripts: {text: "a script that was absent at the end may have saved its own weights in place of the final model: " +
			"{clients}[ ({sites})]"},
		UnfilledBuffers: {text: "{count} of {versions} versions have fewer updates than aggregate.size, because clients were " +
			"retired or excluded"},
		TooFewClients: {text: "the run ended early: too few clients are left for aggregate.size and aggregate.separation"},
		UnlikeSimulation: {
			text: "this run differs from its simulation from version {version} on: {cause}",
			phrases: map[string]string{
				"cause=absence":    "the worker of client {client} was away for too long",
				"cause=repetition": "client {client} repeated an interrupted round from version {base}, not from {assigned}",
			},
		},
	}},
	ruleGroup{rule{}, map[Kind]rule{
		NoValidationData: {text: "no metrics were computed, because no client has validation data: make validate return its " +
			"metrics and its sample count"},
		MissingMetrics: {text: "no evaluation reported these declared metrics: {metrics}"},
		UnknownMetric:  {text: "the config names the metric {name}, which no evaluation reported: the run has {metrics}"},
		TooManyMetrics: {text: "rounds report metrics of more than {limit} names: updates.csv has the first ones"},
		UnevaluatedModel: {text: "no worker has evaluated the final model, version {version}: the reported metrics are from an " +
			"earlier version"},
		PartialEvaluations: {
			text: "{count} of {evaluations} evaluations lack a site, so they do not count for {loss} ({column} in versions.csv)",
			phrases: map[string]string{
				"loss=target": "stop.target or stop.patience, and the best model is that of the other sites' data",
				"loss=all":    "the best model, stop.target or stop.patience",
			},
		},
		StopNeedsClient: {text: "{name} cannot end the run while evaluations lack a client whose data may differ: if a client will not " +
			"return, use weir nodes retire"},
		RestartedBest: {text: "the best model started again when other clients began to evaluate; the best until then is " +
			"kept as {files}"},
		MergedScores: {text: "the pooled roc_auc and average_precision are approximate, because sites merge their scores " +
			"(leaves.samples): the ties alone leave the AUC open by ±{tied:%.3f}; each site's own values are exact"},
		WithheldCounts: {text: "ROC AUC, F1 and the like are not pooled, because {clients} sent no counts: a site needs this " +
			"release of weir, and as many held-out rows as its leaves.samples"},
		MissingModels: {text: "this record lacks {files}: its node could not save them, and no other node has sent a copy"},
		InterimModel: {text: "the model, version {version}, was saved before the run finished: the reported metrics may be from " +
			"an earlier version"},
		Note:    {text: "{quote}"},
		Omitted: {text: "further warnings[ of the kind {name}] are not listed[: {count} in all]", isLocal: true},
	}},
	ruleGroup{rule{isLocal: true}, map[Kind]rule{
		TrainerWarning: {
			text:    "[the trainer of {worker}: ]{quote}",
			isPlain: true,
			unquoted: "the trainer[ of {worker}] has given a warning[ of the kind {kind}][ about {name}]; its text is only in the " +
				"trainer's log",
		},
		UndefinedMetric: {text: "{name} was not a number in an evaluation of a finite model, and counts as missing there"},
		UnrecordedMetric: {
			text:    "the metric[ {quote}] is not recorded: a run has at most {limit}, named with letters, digits and _",
			isPlain: true,
		},
		ExtraSteps: {
			text: "{key}: client {reporter} was assigned {assigned} steps, but reports {steps}, so a simulated round is too short: " +
				"take round.steps steps, or remove the key",
			isPlain: true,
		},
		NoSampleSize: {
			text: "staleness.kind: ess: client {reporter} reports no effective sample size, so its update is not discounted: " +
				"report ess, or choose another kind",
			isPlain: true,
		},
		RepeatedExits: {
			text: "the script of client {reporter} has exited {how}, and weir starts it again: unless it resumes from its own " +
				"checkpoints, correct the error, or pass keep",
			isPlain: true,
		},
		HiddenGPUs: {text: "{variable}=[{value}] hides all GPUs, so trainers get none of problem.devices", isPlain: true},
		UnusedGPUs: {
			text: "problem.devices: no client gets {count} of the GPUs: to give a script several, list them as one entry, such as " +
				"\"0,1\"",
			isPlain: true,
		},
		SharedGPU: {
			text: "problem.devices: {machine} and another worker on its machine both get GPU {device}: give each worker its own " +
				"with --device",
			isPlain: true,
		},
		TerminatedEnding: {
			text:    "terminated {who}, so the files that it writes may be incomplete: {cause}",
			phrases: endingPrograms,
		},
		FailedEnding: {
			text:    "{who} has failed after the run, so the files that it writes may be incomplete[: {quote}]",
			phrases: endingPrograms,
		},
		MissedFinalModel: {text: "the nodes have exited before this worker had the final model, so its scripts end with their " +
			"own"},
		LostClientState: {
			text: "[{worker}, client {client}: ]{state}[, so any {lost} is lost]; starting with an empty feedback memory",
			phrases: map[string]string{
				"state=none":  "the client has no saved state",
				"state=other": "the client's saved state does not match the run",
			},
		},
	}},
	ruleGroup{rule{isLocal: true, isPassing: true}, map[Kind]rule{
		Retrying:   {text: "[{worker}: ]retrying {request}[, because {quote}]"},
		Restarting: {text: "[{worker}: ]restarting the trainer for up to a minute[, because {quote}]"},
		SlowRound: {text: "[{worker}: ]a round of client {client} has taken {duration}, at least {ratio} times the median: is the " +
			"trainer hanging? Set problem.timeout to limit rounds"},
		SlowRequest: {text: "[{worker}: ]{request} has not finished after {duration}: if {who} is hanging, set {key} to terminate " +
			"it; its log then shows where"},
		StalledScript: {text: "the script of client {client} has taken no step for {duration}: if it hangs, kill its process, and " +
			"weir starts it again"},
		NoHello: {text: "[{worker}: ]the trainer has run for {duration}, and has not yet called weir.serve or weir.join: weir " +
			"keeps waiting, unless problem.timeout sets a limit"},
		NoPrepare: {text: "[{worker}: ]the script has run for {duration} without a call of weir.prepare, and may still be loading. {advice}"},
		AwaitedEnding: {
			text: "the run is over; waiting[ at most {duration} (problem.exit_timeout)] for {who}",
			phrases: map[string]string{
				"who=trainer": "the trainer to export the model",
				"who=script":  "the scripts of these clients to end: {scripts}",
			},
		},
	}},
	ruleGroup{rule{isPassing: true, isAlarm: true}, map[Kind]rule{
		HungClient: {
			text: "client {client} on {worker} {doing} for {duration}{baseline}[; {waiting}]: {next}",
			phrases: map[string]string{
				"doing=download":  "has been waiting for the model",
				"doing=training":  "has been training",
				"doing=retrying":  "has been retrying after errors",
				"doing=unknown":   "has not delivered its round",
				"baseline=mean":   ", usually {usual}",
				"baseline=last":   ", its last round took {usual}",
				"baseline=others": " in its first round, and the others' rounds take up to {usual}",
				"waiting=one":     "1 other client is waiting for it",
				"waiting=several": "{others} other clients are waiting for it",
				"next=link":       "check the network link of {worker}",
				"next=timeout":    "that includes any restarts after problem.timeout; see its trainer's log",
				"next=trainer": "if its trainer hangs, kill that process to restart the round; problem.timeout does this " +
					"automatically",
				"next=machine": "check the machine of {worker}",
				"next=log":     "see the log of {worker}",
				"next=both":    "check the machine and the network link of {worker}",
			},
		},
		WorkerDisk: {text: "{worker} cannot write to its disk ({quote}), so its updates wait: make room in its folder, or " +
			"repair the disk"},
		SlowClient: {
			text: "client {client} takes {ratio:%.1f}x longer since round {since} ({now}, was {before}): {scope}",
			phrases: map[string]string{
				"scope=all":    "most clients of the other workers have slowed down too",
				"scope=worker": "check the machine of {worker}",
			},
		},
		SlowLink: {text: "client {client}'s transfers take {ratio:%.1f}x longer since round {since} ({now}, was {before}): check " +
			"the network link and the machine of {worker}"},
		LateClient: {text: "client {client}'s updates have arrived too late to count since round {since}: {advice}"},
		FailingClient: {text: "client {client} failed in round {round}: {quote}[; {limit} consecutive failures would exclude it " +
			"from the run]"},
		LargeUpdates: {
			text: "client {client} on {worker}: {count} updates were refused as too large[ ({key})]: {next}",
			phrases: map[string]string{
				"next=check":   "check its data and its trainer",
				"next=restart": "the client is excluded until {worker} is restarted",
			},
		},
		SlowDisk: {text: "the disk of {machine} syncs {ratio}x slower since version {since} ({now}, was {before}): check what " +
			"else is writing to it"},
		FullDisk: {text: "the disk of {machine} has {free} left: free some space; a node stalls while its disk is full"},
		ExpiringKeys: {text: "the certificate of {machine} expires in {days} days: renew it with weir keys add CLUSTER --renew " +
			"{machine}, copy every listed file (also to the other nodes), and restart this node"},
		LeaderLink: {text: "commits wait for the network, over which the leader {machine} sends only {rate}: if another node has " +
			"a faster link, move the leadership with weir nodes lead NODE, or weir launch lead"},
		RepeatedElections: {text: "{trouble}"},
		LaggingNode:       {text: "{trouble}"},
	}},
	ruleGroup{rule{isPassing: true}, map[Kind]rule{
		Wait: {text: "{reason}; {remedy}"},
		Standstill: {
			text: "the run has not advanced for {duration}; still open: {open}",
			phrases: map[string]string{
				"open=start":      "the start, which lacks {awaited}",
				"open=model":      "the initial model[, which {evaluators} makes]",
				"open=combine":    "the call of the aggregation function[, and {evaluation}]",
				"open=select":     "the call of the selection function[, and {evaluation}]",
				"open=rounds":     "the work of {awaited}[, and {evaluation}]",
				"open=evaluation": "{evaluation}",
				"open=wait":       "{reason}",
				"evaluation=open": "the evaluation of version {evaluated}[ by {evaluators}]",
				"open=window":     "the next version, which is not due yet",
			},
		},
		SlowWorker: {text: "Worker {machine} computes slowly (a round takes {duration}, against {median} on the median worker)"},
		SlowWorkerLink: {text: "The link of worker {machine} is slow (a round's transfers take {duration}, against {median} on the " +
			"median worker)"},
	}},
)

// ruleGroup has rules that share some flags.
type ruleGroup struct {
	flags rule
	rules map[Kind]rule
}

func joinRules(groups ...ruleGroup) map[Kind]rule {
	all := map[Kind]rule{}
	for _, g := range groups {
		for kind, r := range g.rules {
			r.isPassing, r.isAlarm, r.isLocal = g.flags.isPassing, g.flags.isAlarm, r.isLocal || g.flags.isLocal
			all[kind] = r
		}
	}
	return all
}
