# A sweep is repeated after an edit of a module that its trainer imports by name, and after the edit is undone.
trainer 'clients: {count: 2}' 'stop: {versions: 3}'
sed -i '1a import importlib; importlib.import_module("small")' train.py
for step in first:4 edited:8 undone:4; do
	echo "WIDTH = ${step#*:}" >small.py
	weir sweep run.yaml --over local.lr=0.1 -q --out grid --seeds 1
	fact "${step%:*}" "$(ls -d grid/run-* | wc -l)"
done
