# A sweep of two seeds is repeated after each change of its folder. Its result is the step that loader.py finds.
mkdir parts
touch parts/__init__.py
echo 'step = 1' >parts/p1.py
echo 'step = 2' >parts/p2.py

# weir reads the text of a program, so each cell has only its own way to load code.
loader() { # NAME MODULES LINE...
	[[ $1 != "$LOADER" ]] || { printf 'import %s\ndef find_step(seed):\n' "$2" && printf '    %s\n' "${@:3}"; } >loader.py
}
by_name() { # NAME MODULES LINE...
	loader "$1" "importlib, $2" "${@:3}"
	[[ $1 != "$LOADER" ]] || echo 'def load(name): return importlib.import_module(f"parts.{name}").step' >>loader.py
}
loader import parts.p1 'return parts.p1.step'
loader run-path runpy 'return runpy.run_path("parts/p1.py")["step"]'
loader file-location importlib.util 'spec = importlib.util.spec_from_file_location("part", "parts/p1.py")' \
	'part = importlib.util.module_from_spec(spec)' 'spec.loader.exec_module(part)' 'return part.step'
by_name by-name sys 'return load("p1")'
by_name by-seed sys 'return load(f"p{seed}")'
by_name forked-child multiprocessing 'with multiprocessing.get_context("fork").Pool(1) as pool: return pool.apply(load, ["p1"])'
by_name spawned-child multiprocessing 'with multiprocessing.get_context("spawn").Pool(1) as pool: return pool.apply(load, ["p1"])'
by_name subprocess 'subprocess, sys' "return int(subprocess.check_output([sys.executable, '-c', 'import loader; print(loader.load(\"p1\"))']))"
by_name unloaded sys 'step = load("p1")' 'del sys.modules["parts.p1"]' 'return step'
by_name discovered pkgutil 'return sum(load(module.name) for module in pkgutil.iter_modules(["parts"]))'
by_name listed pathlib 'return sum(load(path.stem) for path in pathlib.Path("parts").glob("p*.py"))'
by_name optional sys 'try: return importlib.import_module("parts.p3").step' 'except ImportError: return load("p1")'

echo 'exec python train.py' >start.sh
case $COMMAND in
script) command='python, train.py' ;;
shell) command='sh, start.sh' ;;
esac
printf '%s\n' "problem: {kind: program, command: [$command], processes: 1}" 'clients: {count: 1}' \
	'aggregate: {kind: fedavg}' 'stop: {versions: 1}' >run.yaml
sweep() {
	weir sweep run.yaml --over local.lr=0.1 --seeds 2 -j 1 -q --out grid --json >sweep.json
	fact "$1" "$(field '"results", sorted(round(run["metrics"]["x"]["final"]) for run in j["runs"]),
		"in rows of", [len(pool["runs"]) for pool in j["pools"]]' <sweep.json)"
}
sweep first
echo 'step = 10' >parts/p1.py
sweep edited-module
echo 'step = 100' >parts/p3.py
sweep new-module
