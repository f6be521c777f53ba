# Clusters that were killed, so that their logs are their only models, and a simulation's snapshot of the default policy.
# Each config has a rule that a later release has changed.
kill_cluster() { # NAME SETTING...
	local sets=() set
	for set in "${@:2}"; do sets+=(--set "$set"); done
	interrupt KILL "((\$(last_version runs/$1) > 30))" weir up run.yaml "${small[@]}" --record frames --out "runs/$1" "${sets[@]}"
}

store() {
	write_table a,b,label '{a},{b},{c}' >plain.csv
	printf '%s\n' 'problem: {dataset: "csv:plain.csv", model: {kind: logistic}, partition: {kind: dirichlet, alpha: 1}}' 'local: {lr: 0.5, steps: 4}' \
		'clients: {count: 6, concurrency: 0, speed: {kind: lognormal, median: 120ms}}' 'stop: {versions: 100000}' >run.yaml
	local partition='problem.partition={kind: iid}'
	kill_cluster default "$partition"
	interrupt INT '[[ -e simulated/checkpoint.bin ]]' weir sim run.yaml -q --out simulated --set "$partition" --set local.steps=2000 \
		--set checkpoint.every=50ms
	case $VERSION in
	0.1.0)
		kill_cluster bound "$partition" 'aggregate={kind: fedasync, max_norm: 1.1x}'
		cp "$SOURCE/configs/waterfill-game.json" .
		kill_cluster blocks 'problem={kind: waterfill, file: waterfill-game.json}' clients.count=8 aggregate.kind=fedasync staleness.max=3 'local={}'
		;;
	0.2.0) kill_cluster bound 'aggregate={kind: fedasync, max_norm: 1.1x}' ;;
	0.4.0) kill_cluster fedbuff "$partition" 'aggregate={kind: fedbuff, size: 2, memory: mean}' clients.count=8 'clients.speed={kind: fixed, median: 120ms}' ;;
	0.7.0) kill_cluster short-rounds "$partition" aggregate.kind=fedavg local.shorten_slow_rounds=true local.steps=16 ;;
	esac
}

resume() {
	extend sim simulated 3
	for run in runs/*; do
		extend up "$run" 15 # the log is ahead of the rows
		weir replay "$run"
	done
}
