# A joined script takes rounds of two steps, and may exit after every fifth step.
python=python versions=0
[[ ${TORCH:-} != oldest-torch ]] || python=$OLDEST_PYTHON
# The script exits three times, or is killed five times, before the run ends.
export STEPS=19
[[ ${EXIT:-} != killed ]] || STEPS=29
[[ ${STOP:-} != versions ]] || versions=$((STEPS * 2 / 5))
printf '%s\n' "problem: {kind: program, command: ['$python', train.py], isolate: true}" 'clients: {count: 1}' 'local: {steps: 2}' \
	'aggregate: {kind: fedavg}' 'evaluate: {every: 1}' "stop: {versions: $versions}" >run.yaml
if [[ ${COMMAND:-} == up ]]; then
	status status weir up run.yaml -q --coordinators 1 --workers 1 --out run
else
	status status weir sim run.yaml -q --out run
fi
fact stopped_by "$(field 'j.get("stopped_by")' <run/summary.json)"
fact versions "$(field 'j["versions"]' <run/summary.json)"
fact own-model "$(python -c '
import json, os, numpy, weir
is_global = lambda: numpy.allclose(json.load(open("own-model.json")), weir.read("run").model()["weight"])
print("none" if not os.path.exists("own-model.json") else "global" if is_global() else "local")')"
