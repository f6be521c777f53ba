"""Compares aggregation policies at equal virtual time: python policies.py OUT SEED..."""

import sys
from pathlib import Path
from typing import Any

import numpy as np
import torch

import weir

from cifar10 import Cifar

SHORT = {
    "problem.args": {"every": 40, "test_every": 10},
    "clients.count": 20,
    "stop": {"versions": 0, "time": "90s"},
    "evaluate.every": "10s",
    "checkpoint.every": 1,
}
POLICIES: dict[str, dict[str, Any]] = {
    "default": {},
    "fedavg": {"aggregate.kind": "fedavg"},
    "fedbuff": {"aggregate.kind": "fedbuff"},
    "fedfix": {"aggregate.kind": "fedfix"},
    "co2": {"aggregate.kind": "co2", "clients.concurrency": 0},  # all clients work without a break
}


def measure(changes: dict[str, Any], out: Path) -> tuple[float, float]:
    """Returns the mean of a run's last four accuracies, and the least variance of any version."""
    run = weir.simulate(Cifar, Path(__file__).with_name("cifar10.yaml"), set=changes, out=out)
    accuracy = run.versions()["test_accuracy"]
    variance = min(
        tensor.min()
        for version in range(1, run.summary["versions"] + 1)
        for name, tensor in run.model(version).items()
        if name.endswith("running_var")
    )
    return accuracy[np.isfinite(accuracy)][-4:].mean(), variance


if __name__ == "__main__":
    torch.set_num_threads(1)
    for seed in map(int, sys.argv[2:]):
        for name, policy in POLICIES.items():
            folder = Path(sys.argv[1]) / f"{name}-{seed}"
            accuracy, variance = measure({**SHORT, **policy, "seed": seed}, folder)
            print(f"{folder}: accuracy {accuracy:.3f}, least variance {variance:.2g}", flush=True)
