# since: 0.8.0
# slow
# Half of a prepared script's run, in each form of its loop: simulated, and on a cluster that was killed.
store() {
	prepared_script
	printf '%s\n' 'problem: {kind: program, command: [python, train.py, epochs], prepared: true}' 'clients: {count: 2, durations: [1, 2]}' \
		'compress: {kind: topk, density: 0.5, values: int2, feedback: ec, down: {kind: topk, density: 0.5, values: int2, format: int8}}' \
		'aggregate: {kind: fedavg, memory: none, weights: steps}' 'outer: {kind: pooled}' >run.yaml
	hold_and_interrupt INT weir sim run.yaml -q --out simulated
	hold_and_interrupt KILL weir up run.yaml "${small[@]}" --out killed --set 'problem.command=[python, train.py, steps]'
	rm -f last.pt
}

resume() {
	keeping_rows simulated weir sim --resume simulated -q
	require_trained simulated
	rm last.pt
	keeping_rows killed weir up --resume killed -q
	require_trained killed
	rm last.pt
}
