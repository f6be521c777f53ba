# A script reads the bias of a run whose aggregation function applies weir's weights.
trainer 'clients: {count: 4}' 'aggregate: {kind: fedasync, combine: program, command: [python, rule.py]}' 'stop: {versions: 12}'
cat >rule.py <<'END'
import numpy as np, weir
weir.serve(combine=lambda model, updates, state: model + np.clip(updates.weight @ updates.delta, -100, 100))
END
weir sim run.yaml -q --out run
fact json "$(weir report run --json | field 'j["runs"][0]["bias_total_variation"], j["pools"][0]["figures"]["bias"]["mean"]')"
fact csv "$(weir report run --csv | python -c 'import csv, sys; print(next(csv.DictReader(sys.stdin))["bias_total_variation"])')"
