# A script learns from the exit status whether its run has diverged.
try() { # NAME METRICS VALUES [STEP]
	trainer 'clients: {count: 2}' 'aggregate: {kind: fedavg}' 'evaluate: {every: 1}' 'stop: {versions: 6}'
	sed -i "s/metrics = .*/metrics = $2/; s/return {\"x\": float.*/late = np.nan if model[\"x\"][0] > 2 else 1.0; return $3/" train.py
	sed -i "s/model\[\"x\"\] + 1/model[\"x\"] + ${4:-1}/" train.py
	status "$1" weir sim run.yaml -q --out "$1"
	fact "$1-ends" "$(field 'j["stopped_by"], j["versions"]' <"$1/summary.json")"
}
try loss '{"loss": "down", "accuracy": "up"}' '{"loss": late, "accuracy": 0.1}'
try loss-of-another-name '{"accuracy": "up", "error": "down", "val_loss": "down"}' '{"accuracy": 0.1, "error": 0.9, "val_loss": late}'
try only-metric-to-lower '{"accuracy": "up", "rmse": "down"}' '{"accuracy": 0.1, "rmse": late}'
try model '{"accuracy": "up"}' '{"accuracy": 0.1 + 0 * float(model["x"][0])}' 'np.float32(np.inf)'
try beside-a-finite-loss '{"loss": "down", "auc": "up"}' '{"loss": 1.0, "auc": late}'
try first-metric '{"nll": "down", "error": "down"}' '{"nll": late, "error": 0.5}'
try first-beside-a-finite-loss '{"auc": "up", "loss": "down"}' '{"auc": late, "loss": 1.0}'
