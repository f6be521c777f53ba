"""Measures the peak memory of every process of a DiLoCo run of `weir up` with a large model.

    python scripts/size/measure.py --parameters 400000000 --sites 1 --versions 10
    python scripts/size/measure.py --model distilbert/distilgpt2 --int8 --total 9

It fails if the nodes elect a second leader, or if a lease expires. With --parameters it fails if a
node or a worker takes more than five times the model. With --model it loads the run's folder with
`from_pretrained`, and generates. It wants Linux, the package weir and the program weir.
"""

import argparse
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

from trainers import TEXT

from weir.running import binary

MAX_MODELS = 5


def write_config(path: Path, args: argparse.Namespace) -> None:
    command = [sys.executable, str(Path(__file__).resolve().with_name("trainers.py"))]
    config = {
        "problem": {
            "kind": "program",
            "command": [*command, "language" if args.model else "stub"],
            "args": {name: getattr(args, name) for name in ("model", "parameters", "optimizer")},
            "processes": 1,
        },
        "clients": {
            "count": args.sites,
            "concurrency": args.sites,
            "speed": {"kind": "fixed", "median": "1ms"},  # no emulated delay
            "link": {},
        },
        "local": {"lr": 1e-4, "steps": 1},
        "aggregate": {"kind": "fedavg"},
        "outer": {"kind": "nesterov"},
        "compress": {"kind": "quant", "feedback": "ec"} if args.int8 else {"kind": "identity"},
        "evaluate": {"every": args.versions},
        "stop": {"versions": args.versions},
    }
    path.write_text(json.dumps(config))


def read_memory(pid: int) -> Counter[str]:
    """Returns the sizes in /proc/PID/status in bytes; they are 0 for a process that has ended."""
    with contextlib.suppress(OSError):
        rows = [line.split() for line in Path(f"/proc/{pid}/status").read_text().splitlines()]
        return Counter({row[0][:-1]: int(row[1]) * 1024 for row in rows if row[-1] == "kB"})
    return Counter()


def find_descendants(pid: int) -> list[int]:
    children: list[int] = []
    with contextlib.suppress(OSError):
        for thread in Path(f"/proc/{pid}/task").iterdir():
            children += map(int, (thread / "children").read_text().split())
    return children + [below for child in children for below in find_descendants(child)]


def watch_memory(process: subprocess.Popen[bytes], run: Path) -> tuple[Counter[str], int]:
    """Returns the peak of each process, which includes shared memory, and the peak of their sum."""
    peaks: Counter[str] = Counter()
    peak_total = 0
    while process.poll() is None:
        time.sleep(0.1)
        try:
            pids = json.loads((run / "cluster.json").read_text())["pids"]
        except OSError:
            continue
        total = 0
        for name, pid in pids.items():
            own, trainers = read_memory(pid), [read_memory(p) for p in find_descendants(pid)]
            peaks |= {name: own["VmHWM"], f"{name}'s trainer": sum(t["VmHWM"] for t in trainers)}
            total += sum(m["RssAnon"] + m["RssFile"] for m in [own, *trainers])
            total += max(m["RssShmem"] for m in [own, *trainers])
        peak_total = max(peak_total, total)
    return peaks, peak_total


def check_final_model(run: Path, name: str, reported_loss: float) -> list[str]:
    import transformers

    model, info = transformers.AutoModelForCausalLM.from_pretrained(run, output_loading_info=True)
    tokenizer = transformers.AutoTokenizer.from_pretrained(name)
    tokens = tokenizer(TEXT, return_tensors="pt").input_ids
    loss = model(tokens, labels=tokens).loss.item()
    print(f"the loaded model has loss {loss:.4f}, and the run reported {reported_loss:.4f}")
    print("it generates:", repr(tokenizer.decode(model.generate(tokens[:, :3], max_length=16)[0])))
    failures = [f"{what}: {keys}" for what, keys in info.items() if keys]
    return failures + ["the losses differ"] * (abs(loss - reported_loss) > 1e-4)


def measure_run(folder: Path, args: argparse.Namespace) -> list[str]:
    """Runs the cluster, prints its measurements, and returns what is wrong with them."""
    write_config(folder / "run.yaml", args)
    run = folder / "run"
    command = [binary(), "up", str(folder / "run.yaml"), "--out", str(run)]
    command += ["--workers", str(args.sites), "--coordinators", str(args.nodes)]
    # By default freed pages stay resident until the kernel needs them, and would count as used.
    env = os.environ | {"GODEBUG": "madvdontneed=1"}
    with subprocess.Popen([*command, *(f"--set={s}" for s in args.set)], env=env) as process:
        peaks, total = watch_memory(process, run)
    if process.returncode != 0:
        return [f"weir up ended with status {process.returncode}"]
    summary = json.loads((run / "summary.json").read_text())
    model_bytes, failures = 4 * summary["parameters"], []
    for name, peak in sorted(peaks.items()):
        print(f"{name:20}{peak / 1e6:8.0f} MB {peak / model_bytes:6.2f} times the model")
        if not args.model and "trainer" not in name and peak > MAX_MODELS * model_bytes:
            failures.append(f"{name} took more than {MAX_MODELS} times the model")
    print(f"{'all at once':20}{total / 1e6:8.0f} MB")
    if args.total and total > args.total * 1e9:
        failures.append(f"all processes took more than {args.total} GB")
    logs = "".join(path.read_text() for path in (run / "logs").glob("*.log"))
    leaders, leases = logs.count("became leader"), logs.count("worker lost")
    print(f"{summary['versions']} versions, {leaders} leader(s), {leases} expired lease(s)")
    if (summary["versions"], leaders, leases) != (args.versions, 1, 0):
        failures.append("the run was disturbed")
    if args.model:
        failures += check_final_model(run, args.model, summary["metrics"]["loss"]["final"])
    return failures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    size = parser.add_mutually_exclusive_group(required=True)
    size.add_argument("--parameters", type=int, default=0, help="size of a stub")
    size.add_argument("--model", default="", help="name or folder of a causal language model")
    parser.add_argument("--optimizer", default="AdamW", help="for --model, from torch.optim")
    parser.add_argument("--int8", action="store_true", help="quantize updates, with error feedback")
    parser.add_argument("--sites", type=int, default=2)
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--versions", type=int, default=3)
    parser.add_argument("--total", type=float, help="GB that all processes may take together")
    parser.add_argument("--set", action="append", default=[], help="as in weir up")
    parser.add_argument("--out", type=Path, help="keeps the run in this new folder")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(dir=".") as temporary:  # /tmp may be in memory
        folder = args.out or Path(temporary)
        folder.mkdir(exist_ok=not args.out)
        failures = measure_run(folder.resolve(), args)
    sys.exit("\n".join(failures) or None)


if __name__ == "__main__":
    main()
