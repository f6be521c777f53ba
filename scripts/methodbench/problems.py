"""The problems of compare.py, and one simulated run on a problem."""

import contextlib
import csv
import io
import json
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path
from statistics import mean
from typing import Any, Literal

import small_models
import torch

import weir
from weir.running import binary

Config = dict[str, Any]

TARGET_ACCURACY = 0.78


@dataclass(frozen=True)
class Problem:
    """A model with its data and its clients, which have links of 2 Mbit/s."""

    model: type[weir.Trainer] | Config  # a trainer, or the section problem
    measure: Literal["loss", "accuracy", "seconds"]  # the seconds are those to TARGET_ACCURACY
    clients: int
    active: int
    round_seconds: float  # of the median client
    sigma: float  # of the logarithm of the clients' speeds
    budget_seconds: float
    steps: int
    batch: int
    lr: float  # the middle one of the three rates
    budget_rounds: int = 0  # for each client on average, in place of budget_seconds


def describe_mlp(dataset: str, alpha: float) -> Config:
    return {
        "kind": "learn",
        "dataset": dataset,
        "model": {"kind": "mlp", "hidden": [64]},
        "partition": {"kind": "dirichlet", "alpha": alpha},
    }


PROBLEMS = {
    "transformer": Problem(small_models.Transformer, "loss", 8, 8, 5, 0.5, 180, 6, 8, 0.005),
    "characters": Problem(small_models.CharacterMLP, "loss", 8, 8, 2, 0.5, 100, 10, 32, 0.008),
    "cnn": Problem(small_models.CNN, "accuracy", 20, 10, 5, 1, 180, 5, 16, 0.04),
    "stale": Problem(
        describe_mlp("fashion-mnist", 0.1), "seconds", 100, 50, 0.2, 1.5, 30, 10, 32, 0.07
    ),
    "fresh": Problem(
        describe_mlp("fashion-mnist", 0.1), "seconds", 100, 20, 0.2, 1, 30, 10, 32, 0.07
    ),
    "digits": Problem(small_models.DigitMLP, "accuracy", 16, 8, 10, 0.8, 500, 8, 32, 0.012),
    "census": Problem(describe_mlp("a9a", 0.5), "loss", 5, 5, 60, 0.7, 3000, 20, 32, 0.025),
}


def make_config(problem: Problem, lr: float, seed: int, split: str) -> Config:
    """Returns the sections that all arms share."""
    speed = {"kind": "lognormal", "median": f"{problem.round_seconds}s", "sigma": problem.sigma}
    link = {"up": "2Mbit", "down": "2Mbit", "latency": "20ms"}
    config: Config = {
        "seed": seed,
        "clients": {
            "count": problem.clients,
            "concurrency": problem.active,
            "speed": speed,
            "link": link,
        },
        "local": {"lr": lr, "steps": problem.steps, "batch": problem.batch},
        "stop": {"time": f"{problem.budget_seconds}s"},
        "evaluate": {"every": f"{problem.budget_seconds / 12}s"},
    }
    if problem.measure == "seconds":
        config["stop"]["target"] = {"metric": f"{split}_accuracy", "value": TARGET_ACCURACY}
        config["evaluate"]["every"] = "500ms"
    if problem.budget_rounds:
        config |= {"stop": {"rounds": problem.budget_rounds}, "evaluate": {"every": 10}}
    return config


def simulate_run(problem: Problem, config: Config, split: str, data: str) -> tuple[float, float]:
    """Returns a run's measure, and the megabytes that it has sent in both directions."""
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    with tempfile.TemporaryDirectory() as folder:
        file, out = Path(folder, "arm.yaml"), Path(folder, "run")
        if isinstance(problem.model, dict):
            evaluate = config["evaluate"] | {"split": split}
            file.write_text(json.dumps(config | {"problem": problem.model, "evaluate": evaluate}))
            command = [binary(), "sim", str(file), "--quiet", f"--out={out}", f"--data={data}"]
            done = subprocess.run(command, capture_output=True, text=True)
            if not (out / "summary.json").exists():
                raise RuntimeError(done.stderr)
        else:
            section = {"kind": "program", "args": {"data": data, "split": split}}
            file.write_text(json.dumps(config | {"problem": section}))
            with contextlib.redirect_stderr(io.StringIO()):  # badly tuned runs warn
                weir.simulate(problem.model, file, out=out, progress=False)
        return read_result(problem, out)


def read_result(problem: Problem, run: Path) -> tuple[float, float]:
    """A run that misses the target counts with the whole budget."""
    summary = json.loads((run / "summary.json").read_text())
    megabytes = (summary["bytes"]["up"] + summary["bytes"]["down"]) / 1e6
    if problem.measure == "seconds":
        reached = summary.get("time_to_target")
        return reached["seconds"] if reached else problem.budget_seconds, megabytes
    name, unit = ("loss", 1) if problem.measure == "loss" else ("test_accuracy", 100)
    with (run / "versions.csv").open() as file:
        curve = [float(row[name]) for row in csv.DictReader(file) if row[name]]
    return unit * mean(curve[-3:]), megabytes
