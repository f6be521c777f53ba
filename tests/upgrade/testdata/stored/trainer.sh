# A trainer's runs: a simulation that was interrupted, one that has finished, and a cluster that was killed.
store() {
	counting_trainer 'clients: {count: 2, speed: {kind: fixed, median: 300ms}}' 'stop: {versions: 8}'
	hold_and_interrupt INT weir sim run.yaml -q --out interrupted
	hold_and_interrupt KILL weir up run.yaml "${small[@]}" --out killed
	if since 0.2.0; then weir sim run.yaml -q --out finished; fi # 0.1.0 kept no checkpoint of it
	if since 0.3.0; then weir up run.yaml "${small[@]}" --out finished-cluster; fi
}

resume() {
	keeping_rows interrupted weir sim --resume interrupted -q
	keeping_rows killed weir up --resume killed -q
	if since 0.2.0; then extend sim finished 2; fi
	if since 0.3.0; then extend up finished-cluster 2; fi
	for run in */config.yaml; do require_count "${run%/*}"; done
}
