"""Measures the memory of clusters that run the five methods with a large model.

    python scripts/size/compressed.py --parameters 25000000 --clients 4 32 --updates 64
    python scripts/size/compressed.py --parameters 250000000 --clients 1 --updates 10

Each count of clients gets a run of one node and one worker, in which the smallest count trains at
a time. The script fails if a worker or a leader is lost, if a client has sent nothing, or if the
node's peaks differ by a model or more. It needs Linux, the package weir and the program weir.
"""

import argparse
import csv
import json
import math
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from measure import watch_memory
from weir.running import binary


def build_command(run: Path, clients: int, args: argparse.Namespace) -> list[str]:
    trainer = [sys.executable, str(Path(__file__).resolve().with_name("trainers.py")), "stub"]
    size = {"parameters": args.parameters}
    settings = {
        "problem": {"kind": "program", "command": trainer, "args": size, "processes": 1},
        "clients": {"count": clients, "concurrency": min(args.clients)},
        "clients.link": {"up": "100Gbit", "down": "100Gbit", "latency": "0s"},
        "clients.speed": {"kind": "fixed", "median": "1ms"},  # no emulated delay
        "stop.rounds": math.ceil(args.updates / clients),
    }
    sets = [f"{key}={json.dumps(value)}" for key, value in settings.items()] + args.set
    command = [binary(), "up", args.config, f"--out={run}", "--workers=1", "--coordinators=1"]
    return command + [f"--set={s}" for s in sets]


def measure_node(run: Path, clients: int, args: argparse.Namespace) -> float:
    """Runs a cluster, prints its measurements, and returns the node's peak in models."""
    env = os.environ | {"GODEBUG": "madvdontneed=1"}  # freed pages would otherwise count as used
    with subprocess.Popen(build_command(run, clients, args), env=env, stdout=sys.stderr) as process:
        peaks, total = watch_memory(process, run)
    if process.returncode != 0:
        sys.exit(f"weir up ended with status {process.returncode}")
    summary = json.loads((run / "summary.json").read_text())
    with (run / "updates.csv").open() as rows:
        senders = {row["client"] for row in csv.DictReader(rows) if row["verdict"] == "admitted"}
    logs = "".join(path.read_text() for path in (run / "logs").glob("*.log"))
    leaders, lost = logs.count("became leader"), logs.count("worker lost")
    print(f"{len(senders)} of {clients} clients made {summary['versions']} versions", end=" ")
    print(f"in {summary['wall_seconds']:.0f} s; {leaders} leader(s), {lost} lost worker(s)")
    model_bytes: int = 4 * args.parameters
    for name, peak in [*sorted(peaks.items()), ("all at once", total)]:
        print(f"{name:20}{peak / 1e6:8.0f} MB {peak / model_bytes:6.2f} times the model")
    if (len(senders), leaders, lost) != (clients, 1, 0):
        sys.exit("the run was disturbed, or too short for all clients")
    return peaks["node-1"] / model_bytes


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--parameters", type=int, required=True)
    parser.add_argument("--config", choices=["thin-links", "few-sites"], default="thin-links")
    parser.add_argument("--clients", type=int, nargs="+", required=True)
    parser.add_argument("--updates", type=int, required=True, help="of each run")
    parser.add_argument("--set", action="append", default=[], help="as in weir up")
    args = parser.parse_args()
    peaks = []
    for clients in args.clients:
        with tempfile.TemporaryDirectory(dir=".") as folder:  # /tmp may be in memory
            peaks.append(measure_node(Path(folder).resolve() / "run", clients, args))
    if max(peaks) - min(peaks) >= 1:
        sys.exit(f"the node's peaks differ by {max(peaks) - min(peaks):.1f} times the model")


if __name__ == "__main__":
    main()
