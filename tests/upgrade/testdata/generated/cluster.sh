# Something happens to a cluster of two sites: a has the clients 0 and 1, and b has client 2.
# The metrics follow the event and not the clock, so that a busy machine changes no fact.
case $POLICY in
wait-for-all) aggregate='kind: fedavg, wait_for_all: true' ;;
fedbuff) aggregate='kind: fedbuff, size: 2' ;;
fedfix) aggregate='kind: fedfix, window: 200ms' ;;
*) aggregate="kind: $POLICY" ;;
esac
case $STOP in
versions) stop='versions: 80' ;;
time) stop='time: 30s' ;;
rounds) stop='rounds: 50' ;;
steps) stop='steps: 150' ;;
target) stop='versions: 0, target: {metric: gain, value: 12}' ;;
patience) stop='versions: 1000000, patience: 8' ;;
esac
# weir up restarts a broken worker for some time, which a limit of seconds would race.
[[ $EVENT-$STOP != trainers-break-time ]] || stop='time: 9m'
clients='count: 3, concurrency: 3' by=clients
case $EVALUATOR in
worker | node) by=$EVALUATOR ;;
own-data) clients+=', own_data: true' ;;
esac
[[ $EVENT != never-joins ]] || clients+=', minimum: 2'
cat >run.yaml <<END
problem: {kind: program, command: [python, train.py], processes: 1}
clients: {$clients}
local: {steps: 1}
aggregate: {$aggregate}
evaluate: {by: $by, every: 1}
checkpoint: {best: loss}
stop: {$stop}
END

flags=(--config run.yaml --cluster cluster.yaml)
start_worker() { (WORKER_PID=$BASHPID && export WORKER_PID && exec weir worker "${flags[@]}" --job --id "$1" 2>>"$1.log") & }
if [[ $COMMAND == up ]]; then
	run=run
	weir up run.yaml -q --coordinators 1 --workers 2 --out run &
	main=$!
else
	run=nodes/run/node/run
	cluster_file a b
	sed -i 's/clients: 0}/clients: 0-1}/; s/clients: 1}/clients: 2}/' cluster.yaml
	weir coordinator "${flags[@]}" --job --id node 2>node.log &
	main=$!
	start_worker a
	[[ $EVENT == never-joins ]] || start_worker b
	site=$!
fi
has_ended() { ! kill -0 $main; }

await '[[ -e evaluated-twice ]] || has_ended'
case $EVENT in
leaves | retired) kill $site && wait $site || true ;;
crashes)
	kill -KILL $site
	wait $site || start_worker b
	await '[[ $(cat worker-of-client-2) == $! ]] || has_ended'
	;;
esac
touch event-is-due
if [[ $EVENT == retired ]]; then
	await '[[ -e evaluated-after-event || $POLICY == wait-for-all ]] || has_ended' # that policy waits for the retirement
	weir nodes retire 2 "${flags[@]}" || await has_ended
	touch retired
fi

# A run that has missed its target or its patience by so many evaluations would never end.
await '[[ -e overdue ]] || has_ended'
if ! has_ended 2>/dev/null && [[ $COMMAND == up ]]; then
	weir stop run
elif ! has_ended 2>/dev/null; then
	weir nodes stop "${flags[@]}" || true # the run may just have ended
fi
status status wait $main
python train.py --describe $run >>"$TOP/facts"
