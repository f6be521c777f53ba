# A script overrides hooks of a library's trainer. It prints its own facts after the training.
printf '%s\n' 'problem: {kind: program, command: [python, train.py], isolate: true}' 'clients: {count: 1}' 'local: {steps: 2}' \
	'aggregate: {kind: fedavg}' 'evaluate: {every: 1}' 'checkpoint: {best: loss}' 'stop: {versions: 0}' >run.yaml
touch own-facts
status status weir sim run.yaml -q --out run
fact stopped_by "$(field 'j.get("stopped_by")' <run/summary.json)"
fact versions "$(field 'j["versions"]' <run/summary.json)"
fact metrics "$(field 'sorted(j.get("metrics") or ())' <run/summary.json)"
fact best-model "$(field 'j.get("best_model", {}).get("version")' <run/summary.json)"
fact own-files "$(shopt -s nullglob && echo own/*)"
cat own-facts >>"$TOP/facts"
