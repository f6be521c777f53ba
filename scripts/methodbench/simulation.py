"""One simulated run of a trainer on given machines, for few_sites.py and speedup.py."""

import contextlib
import csv
import io
import json
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import mean, stdev
from typing import Any

import numpy as np
import yaml

import weir

Config = dict[str, Any]

BITS_PER_INT8_VALUE = 8.25  # with the scales of its blocks
INT8 = {"kind": "quant", "feedback": "ec", "down": {"format": "int8"}}
FEDAVG: Config = {"compress": INT8, "aggregate": {"kind": "fedavg", "memory": "none"}}


@dataclass(frozen=True)
class Outcome:
    curve: list[float]  # the metric at each evaluation, from the initial model on
    seconds: float
    megabytes: float  # in both directions


def read_methods(name: str) -> Config:
    """Returns the sections of a shipped config that do not depend on the problem."""
    shipped = yaml.safe_load((Path(__file__).parents[2] / f"configs/{name}.yaml").read_text())
    for key in ("lr", "batch", "schedule"):  # the trainers have their own
        shipped["local"].pop(key, None)
    sections = ("local", "selection", "compress", "aggregate", "staleness", "outer")
    return {section: shipped[section] for section in sections if section in shipped}


def describe_machines(
    round_seconds: Sequence[float], jitter: float, bits_per_second: float, seed: int
) -> list[Config]:
    """Returns the machines of a clients.file. jitter is the noise in a round's log time."""
    noise = np.exp(jitter * np.random.default_rng(seed).normal(size=(len(round_seconds), 200)))
    rate, latency = f"{bits_per_second / 1000:.4f}kbit", float(np.median(round_seconds)) / 1000
    return [
        {"up": rate, "down": rate, "rounds": [[latency, seconds * f, latency, 0] for f in factors]}
        for seconds, factors in zip(round_seconds, noise.tolist(), strict=True)
    ]


def simulate(
    trainer: weir.Trainer | None, config: Config, machines: list[Config], metric: str
) -> Outcome:
    """A run that diverges has the curve up to that point, and then NaN."""
    clients = {"count": len(machines), "concurrency": len(machines), "file": "machines.yaml"}
    with tempfile.TemporaryDirectory() as folder:
        file, out = Path(folder, "run.yaml"), Path(folder, "run")
        file.write_text(json.dumps(config | {"clients": clients}))
        Path(folder, "machines.yaml").write_text(json.dumps({"machines": machines}))
        with contextlib.redirect_stderr(io.StringIO()), np.errstate(all="ignore"):
            try:
                weir.simulate(trainer, file, out=out, progress=False)
            except RuntimeError:
                if "diverged" not in (out / "summary.json").read_text():
                    raise
        summary = json.loads((out / "summary.json").read_text())
        with (out / "versions.csv").open() as rows:
            curve = [float(row[metric]) for row in csv.DictReader(rows) if row[metric]]
    if summary["stopped_by"] == "diverged":
        curve.append(float("nan"))
    total_bytes = summary["bytes"]["up"] + summary["bytes"]["down"]
    return Outcome(curve, summary["virtual_seconds"], total_bytes / 1e6)


def format_mean(values: Sequence[float], digits: int, sign: str = "") -> str:
    """Returns the mean with its standard error."""
    return f"{mean(values):{sign}.{digits}f} ± {stdev(values) / len(values) ** 0.5:.{digits}f}"
