"""Compares the processor time of this tree with that of releases, by turns.

    python scripts/size/cputime.py              # all workloads
    python scripts/size/cputime.py pipeline --turns 9

It fails if the median ratio of a workload exceeds its limit, or if the builds compute different
models. It needs Go, the history of the repository, and an idle machine.
"""

import argparse
import csv
import functools
import json
import os
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from statistics import median

ROOT = Path(__file__).resolve().parents[2]
TOOLS = Path(os.environ.get("WEIR_TOOLS") or Path.home() / ".cache/weir-ci").resolve()
COMMITS = {"0.4.0": "1dc34931", "0.5.0": "76141677"}
TIMER = "scripts/size/timeversions"


@dataclass
class Workload:
    release: str
    program: str
    arguments: list[str]
    stage: str
    max_ratio: float


DENSE = ["configs/fashion-fedbuff.yaml"]
# Release 0.5.0 has no automatic window, and refuses the gap beside an update memory.
THIN_LINKS = ["configs/thin-links.yaml", "aggregate.window=1s", "stop={versions: 1}"]
THIN_LINKS += ["staleness.kind=constant"]
CLUSTER = ["up", "scripts/size/dense.yaml", "--coordinators=3", "--workers=4"]
SIMULATION = ["bench", "sim", "--case", "none, 1,000,000 clients, 10,000 in flight"]
WORKLOADS = {
    "pipeline": Workload("0.5.0", TIMER, ["configs/pipeline.yaml"], "commit", 0.4),
    "thin-links": Workload("0.5.0", TIMER, THIN_LINKS, "commit", 0.4),
    "dense": Workload("0.5.0", TIMER, ["-versions=9", *DENSE], "commit, wall", 1),
    "dense-cluster": Workload("0.5.0", "cmd/weir", CLUSTER, "version, wall", 1),
    "simulation": Workload("0.4.0", "cmd/weir", SIMULATION, "run", 1.03),
}


def extract_release(release: str) -> Path:
    """Returns a release's source with today's timer. A fixed path lets Go reuse its build cache."""
    source = TOOLS / "compared" / release
    source.mkdir(parents=True, exist_ok=True)
    archive = subprocess.check_output(["git", "archive", COMMITS[release]], cwd=ROOT)
    subprocess.run(["tar", "x", "-C", source], input=archive, check=True)
    for package in TIMER, "internal/versioncost", "internal/forkjoin":
        shutil.rmtree(source / package, ignore_errors=True)
        shutil.copytree(ROOT / package, source / package)
    return source


@functools.cache
def build_program(program: str, release: str, folder: Path) -> Path:
    """Builds a program of a release, or of this tree if the release is empty."""
    binary = folder / (Path(program).name + release)
    command = ["go", "build", "-buildvcs=false", "-o", str(binary), f"./{program}"]
    subprocess.run(command, cwd=extract_release(release) if release else ROOT, check=True)
    return binary


def time_cluster(binary: Path, arguments: list[str]) -> dict[str, float]:
    """Returns the processor time of a whole run, and the median interval of its versions, in ms."""
    with tempfile.TemporaryDirectory(dir=ROOT) as folder:  # /tmp may be in memory
        run, before = Path(folder) / "run", sum(os.times()[2:4])
        subprocess.check_output([binary, *arguments, "--quiet", "--out", run], cwd=ROOT)
        used = sum(os.times()[2:4]) - before
        with (run / "versions.csv").open() as rows:
            times = [float(row["time"]) for row in csv.DictReader(rows)]
    return {"run": 1e3 * used, "version, wall": 1e3 * median(b - a for a, b in pairwise(times))}


def time_stages(binary: Path, arguments: list[str]) -> tuple[dict[str, float], str]:
    """Returns the milliseconds of each stage, and the digest of the model."""
    if arguments[0] == "up":
        return time_cluster(binary, arguments), ""
    result = json.loads(subprocess.check_output([binary, *arguments], cwd=ROOT))
    if "stages" not in result:
        return {"run": 1e3 * result["cpu_seconds"]}, ""
    stages = {s["stage"]: s for s in result["stages"]}
    times = {name: s["cpu_ns"] / 1e6 for name, s in stages.items()}
    return times | {"commit, wall": stages["commit"]["ns"] / 1e6}, result["digest"]


def compare_builds(name: str, turns: int, folder: Path) -> list[str]:
    """Prints the times of a workload, and returns what is wrong with them."""
    workload = WORKLOADS[name]
    old: list[dict[str, float]] = []
    new: list[dict[str, float]] = []
    builds = [(build_program(workload.program, workload.release, folder), old)]
    builds += [(build_program(workload.program, "", folder), new)]
    digests = set()
    for _ in range(turns):
        for binary, runs in builds:
            times, digest = time_stages(binary, workload.arguments)
            runs.append(times)
            digests.add(digest)
        builds.reverse()
    failures = [f"{name}: the models differ"] * (len(digests) > 1)
    print(f"{name:15}{workload.release:>11}{'this tree':>11}  ratio (range)        copies")
    for stage in new[0]:
        before, now = (median(run[stage] for run in runs) for runs in (old, new))
        ratios = [b[stage] / a[stage] for a, b in zip(old, new, strict=True)]
        ratio = f"{median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
        copies = f"{median(run[stage] / run['copy'] for run in new):8.1f}" if digest else ""
        print(f"  {stage:13}{before:8.1f} ms{now:8.1f} ms  {ratio}{copies}", flush=True)
        if stage == workload.stage and median(ratios) > workload.max_ratio:
            failures.append(f"{name}: {stage} has the ratio {ratio}, above {workload.max_ratio}")
    return failures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("workloads", nargs="*", default=list(WORKLOADS), help=", ".join(WORKLOADS))
    parser.add_argument("--turns", type=int, default=3, help="runs of each build")
    args = parser.parse_args()
    if args.turns < 1 or set(args.workloads) - set(WORKLOADS):
        parser.error(f"give at least one turn, and workloads among {', '.join(WORKLOADS)}")
    with tempfile.TemporaryDirectory() as folder:
        failures = [f for w in args.workloads for f in compare_builds(w, args.turns, Path(folder))]
    sys.exit("\n".join(failures) or None)


if __name__ == "__main__":
    main()
