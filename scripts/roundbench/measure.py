"""Measures what the rounds of weir run cost a script, on machines that are folders of this one.

    python scripts/roundbench/measure.py MACHINES SCRIPT [ARGUMENT ...]

SCRIPT is noise.py, gpt.py or resnet.py of this folder, and with 0 machines it runs alone. The links
are loopback, and the machines share one GPU. The figures are one line of JSON. It needs Linux.
"""

import json
import os
import random
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from itertools import pairwise
from pathlib import Path
from typing import Any

import weir
from weir.running import binary

HERE = Path(__file__).resolve().parent
LOCAL_HOSTS = HERE.parents[1] / "tests/launch/local_hosts.py"


def read_processor_seconds() -> float:
    """Returns the time of all processes, since weir's are no children of this one."""
    ticks = Path("/proc/stat").read_text().split()[1:4]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def summarise_steps(path: Path, began: float, ended: float) -> dict[str, float]:
    """Returns the figures of one machine. Its first step, which loads kernels, does not count."""
    first, *steps = (tuple(map(float, line.split())) for line in path.read_text().splitlines())
    durations = [end - start for start, end in steps]
    gaps = [start - end for (_, end), (start, _) in pairwise(steps)]
    return {
        "steps": 1 + len(steps),
        "step, s": statistics.median(durations),
        "share of the training in steps": sum(durations) / (steps[-1][1] - steps[0][0]),
        "longest pause, s": max(gaps),
        "before the first step, s": first[0] - began,
        "after the last step, s": ended - steps[-1][1],
    }


def measure(folder: Path, machines: int, script: str, arguments: list[str]) -> dict[str, Any]:
    project, names = folder / "project", [f"m{i}" for i in range(machines)]
    project.mkdir()
    for name in (script, "steps.py"):
        shutil.copy(HERE / name, project)
    command = [sys.executable, script, *arguments]
    if machines:
        subprocess.run([sys.executable, LOCAL_HOSTS, folder / "lab", *names], check=True)
        flags = [f"--hosts={','.join(names)}", f"--port={random.randrange(20000, 30000, 4)}"]
        command = [binary(), "run", *flags, "--out=run", "--", *command]
    variables = {"PATH": f"{folder}/lab/bin:{os.environ['PATH']}", "STEP_LOGS": str(folder)}
    used, began = read_processor_seconds(), time.time()
    subprocess.run(command, cwd=project, env=os.environ | variables, stdout=sys.stderr, check=True)
    used, ended = read_processor_seconds() - used, time.time()
    figures = summarise_steps(folder / "steps-0", began, ended) | {"command, s": ended - began}
    if machines:
        run = weir.read(project / "run")
        rounds = len(run.versions()["version"]) - 1
        figures["rounds"] = rounds
        figures["steps in a round"] = float(statistics.median(run.updates()["steps"]))
        figures["processor time for each machine and round, s"] = used / machines / rounds
    result: dict[str, Any] = json.loads((folder / "result-0").read_text())
    return {name: round(value, 4) for name, value in (result | figures).items()}


if __name__ == "__main__":
    if len(sys.argv) < 3 or not sys.argv[1].isdecimal():
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as temporary:
        print(json.dumps(measure(Path(temporary), int(sys.argv[1]), sys.argv[2], sys.argv[3:])))
