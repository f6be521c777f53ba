"""Measures the speed-up of `weir run` with its defaults: docs/results.md#scripts-with-weir-run.

    python scripts/methodbench/gain.py --data DIR --out DIR [--costs 0.2,8,30]

It needs the programs weir and python with CI's libraries. Results that --out has are used again.
"""

from __future__ import annotations

import argparse
import dataclasses
import itertools
import json
import os
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
from gain_script import SCRIPTS
from minilm import make_minilm_task
from tasks import Classifier, Task, make_images_task, make_text_task, make_transformer_task
from torch import nn

HERE = Path(__file__).resolve().parent
FLEETS = {"four equal": (1,) * 4, "eight equal": (1,) * 8, "1:2:4:8": (1, 2, 4, 8)}
METHODS = {"weir run": (), "pooled": ("outer.kind=pooled",)}
SEEDS = (1, 2, 3)
SHARES = (0.25, 0.5, 0.71, 1.0, 1.41)
"""Of its steps, with which a script also runs alone."""
STEP_SECONDS = 0.1


def make_cnn_task(data: str) -> Task:
    layers: list[nn.Module] = [nn.Unflatten(1, (1, 14, 14))]
    for inputs, outputs in (1, 16), (16, 32):
        layers += [nn.Conv2d(inputs, outputs, 3, 2, 1), nn.BatchNorm2d(outputs), nn.ReLU()]
    model = Classifier(*layers, nn.Flatten(), nn.Linear(512, 10))
    return dataclasses.replace(make_images_task(data), model=model)


TASKS = {
    "cnn": make_cnn_task,
    "minilm": make_minilm_task,
    "images": make_images_task,
    "transformer": make_transformer_task,
    "text": make_text_task,
}


def make_tasks(names: set[str], data: str, out: Path) -> None:
    """Writes the tasks that the folder lacks."""
    out.mkdir(parents=True, exist_ok=True)
    torch.set_num_threads(1)
    for name in names:
        if not (path := out / f"{name}.pt").exists():
            torch.manual_seed(0)
            torch.save(TASKS[name](data), path)


class Bench:
    """Starts scripts through the fork server of the conformance suite, and keeps their results."""

    def __init__(self, out: Path, scratch: str, settings: list[str]) -> None:
        self._out, self._scratch, self._settings = out, scratch, settings
        paths = [str(HERE), str(HERE.parents[1]), os.environ.get("PYTHONPATH", "")]
        self._environment = os.environ | {"PYTHONPATH": ":".join(paths), "OMP_NUM_THREADS": "1"}
        libraries = ["torch._dynamo", "lightning", "tasks", "minilm"]
        self._server = subprocess.Popen(  # it ends with its standard input
            [sys.executable, "-m", "conformance.forkserver", f"{scratch}/fork", *libraries],
            env=self._environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        assert self._server.stdout and b"ready\n" in self._server.stdout

    def run_alone(self, name: str, share: float, machines: float, seed: int) -> list[float]:
        """Returns the script's test loss."""
        key = f"{name} {seed} {share} {machines}"
        return self.run_script(key, [], "gain_script", name, seed, share, machines)

    def run_with_weir(
        self, name: str, fleet: str, method: str, cost: float, seed: int
    ) -> list[float]:
        """Returns the test loss, and the run's share of the script's time."""
        settings = [*METHODS[method], *self._settings, f"seed={seed}"]
        settings += [f"clients.speed.unit={1000 * STEP_SECONDS}s"]
        settings += [f"clients.link.latency={cost * STEP_SECONDS / 2}s"]
        command = [os.environ.get("WEIR_BINARY", "weir"), "run", "--out=run"]
        command += [f"--simulate={','.join(map(str, FLEETS[fleet]))}"]
        command += [*(f"--set={setting}" for setting in settings), "--"]
        key = " ".join(map(str, (name, seed, fleet, method, cost, *self._settings)))
        return self.run_script(key, command, "gain_script", name, seed, 1, 1)

    def run_script(
        self, key: str, prefix: list[str], module: str, name: str, *numbers: float
    ) -> list[float]:
        """Returns the script's losses, and after a run of weir its share of the script's time."""
        if not (kept := self._out / f"{key}.json").exists():
            launch = [sys.executable, "-IS", str(HERE.parents[1] / "conformance/launch.py")]
            script = [f"{self._scratch}/fork", module, str(self._out), name]
            with tempfile.TemporaryDirectory(dir=self._scratch) as parent:
                (folder := Path(parent, "script")).mkdir()
                command = [*prefix, *launch, *script, *map(str, numbers), "loss"]
                ended = subprocess.run(
                    command, cwd=folder, env=self._environment, capture_output=True
                )
                assert ended.returncode == 0, ended.stderr.decode()
                result = np.ravel(json.loads((folder / "loss").read_text())).tolist()
                if prefix:
                    summary = json.loads((folder / "run/summary.json").read_text())
                    result.append(summary["virtual_seconds"] / summary["steps"] / STEP_SECONDS)
            kept.write_text(json.dumps(result))
        return list(json.loads(kept.read_text()))


class Cell(NamedTuple):
    time_ratio: float
    """The script's time, divided by the run's."""
    share: float
    """Of its steps, with which the script alone reaches the run's loss; 1 if it overfits."""
    is_worse: bool
    """Whether the loss is clearly above the script's, and above that with 71% of its steps."""

    @property
    def speed_up(self) -> float:
        return self.time_ratio * self.share

    def __str__(self) -> str:
        return f"{self.speed_up:.2f} ({self.time_ratio:.2f}){'*' * self.is_worse}"


def run_seeds(measure: Callable[[int], list[float]]) -> np.ndarray:
    with ThreadPoolExecutor(len(SEEDS)) as pool:
        return np.array(list(pool.map(measure, SEEDS)))


def measure_cell(bench: Bench, name: str, fleet: str, method: str, cost: float) -> Cell:
    alone = {x: run_seeds(partial(bench.run_alone, name, x, 1))[:, 0] for x in SHARES}
    if method in METHODS:
        losses, times = run_seeds(partial(bench.run_with_weir, name, fleet, method, cost)).T
        ratio = 1 / times.mean()
    else:
        ratio = sum(1 / step for step in FLEETS[fleet])
        losses = run_seeds(partial(bench.run_alone, name, 1 / ratio, ratio))[:, 0]
    means, share = [alone[x].mean() for x in reversed(SHARES)], 1.0
    if means == sorted(means):
        share = float(np.exp(np.interp(losses.mean(), means, np.log(SHARES[::-1]))))
    error = np.sqrt((losses.var(ddof=1) + alone[1].var(ddof=1)) / len(SEEDS))
    limit = max(alone[1].mean() + 2 * error, alone[0.71].mean())
    return Cell(ratio, share, not losses.mean() <= limit)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--data", required=True)
    parser.add_argument("--out", type=Path, required=True)
    parser.add_argument("--costs", default="0.2,8,30", help="of a round, in steps")
    parser.add_argument("--scripts", nargs="+", default=list(SCRIPTS)[:6])
    parser.add_argument("--fleets", nargs="+", default=list(FLEETS))
    parser.add_argument("--methods", nargs="+", default=[*METHODS, "DDP"])
    parser.add_argument("--set", action="append", default=[], help="a further setting of the runs")
    arguments = parser.parse_args()
    out, names = arguments.out.resolve(), arguments.scripts
    make_tasks({SCRIPTS[name].task for name in names}, arguments.data, out)
    print(f"| cost | machines | method | {' | '.join(names)} | geometric mean |")
    with tempfile.TemporaryDirectory() as scratch:
        bench, costs = Bench(out, scratch, arguments.set), map(float, arguments.costs.split(","))
        for cost, fleet, method in itertools.product(costs, arguments.fleets, arguments.methods):
            cells = [measure_cell(bench, name, fleet, method, cost) for name in names]
            means = [statistics.geometric_mean(c.speed_up for c in cells)]
            means += [statistics.geometric_mean(c.time_ratio for c in cells)]
            texts = [f"{cost:g}", fleet, method, *map(str, cells), "{:.2f} ({:.2f})".format(*means)]
            print(f"| {' | '.join(texts)} |", flush=True)


if __name__ == "__main__":
    main()
