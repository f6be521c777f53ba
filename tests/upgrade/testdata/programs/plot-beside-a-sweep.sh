# A sweep is repeated for its table after a plotting script was written, and then gets a second seed. Its trainer imports by name.
trainer 'clients: {count: 2}' 'stop: {versions: 3}'
echo 'WIDTH = 4' >small.py
sed -i '1a import importlib; importlib.import_module("small")' train.py
sweep() { weir sweep run.yaml --over local.lr=0.1,0.2 -q --out grid --seeds "$1"; }
count_runs() { ls -d grid/run-* | wc -l; }
sweep 1
echo 'print("a figure")' >plot.py
sweep 2
fact runs "$(count_runs)"
echo 'print("a better figure")' >plot.py
sweep 2
fact runs-after-edit "$(count_runs)"
fact rows "$(weir report grid/run-* --json | field '[len(p["runs"]) for p in j["pools"]]')"
