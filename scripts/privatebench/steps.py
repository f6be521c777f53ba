"""Times a step of DP-SGD in `weir.train_private` and in Opacus, on the same models and batches.

    python scripts/privatebench/steps.py [--steps N]

It needs the packages weir, torch and opacus. weir differentiates each item alone, and its noise
comes from the operating system. Opacus differentiates a batch, and uses torch's generator.
"""

from __future__ import annotations

import argparse
import statistics
import time
import warnings
from collections.abc import Callable
from itertools import pairwise
from typing import Any

import numpy as np
import torch
from opacus import GradSampleModule  # type: ignore[import-untyped]
from opacus.optimizers import DPOptimizer  # type: ignore[import-untyped]
from torch import nn
from torch.nn.functional import cross_entropy
from torch.utils.data import TensorDataset

import weir
from weir._protocol.trainer_runner import Worker

ITEMS, RATE, LR, REPEATS = 3200, 0.02, 0.01, 5
WIDTHS = {"small": [20, 2], "large": [784, 1024, 512, 10]}


def build_model(widths: list[int]) -> nn.Module:
    """Returns a multilayer perceptron.

    Args:
        widths: The number of inputs, and of each layer's outputs.

    """
    layers = [m for pair in pairwise(widths) for m in (nn.Linear(*pair), nn.ReLU())]
    return nn.Sequential(*layers[:-1])


def prepare_weir(model: nn.Module, data: TensorDataset, steps: int) -> Callable[[], Any]:
    """Returns a function that takes the steps as a round on a cluster does, with all its checks.

    Args:
        model: The model to train.
        data: The items.
        steps: The number of steps.

    """

    class Site(weir.Trainer):
        def setup(self, run: weir.Run) -> None:
            self.model = model

        def work(self, client: weir.Client, round: weir.Round) -> weir.Report:
            optimizer = torch.optim.SGD(model.parameters(), lr=LR)
            return weir.train_private(
                model, optimizer, data, round, lambda b: cross_entropy(model(b[0]), b[1])
            )

    worker = Worker(Site(), weir.Run(1, 1, {}, {}, "cluster"), private=True)
    slot = worker.model.slot(np.zeros(worker.model.layout.dim, np.float32))
    worker.model.start(slot)
    plan = {"noise_multiplier": 1.0, "clip": 1.0, "rate": RATE, "steps": steps}
    round = weir.Round(0, 1, 0, seed=1, epochs=0, local={}, privacy=plan)
    return lambda: worker.work(slot, round, bytearray())


def prepare_opacus(model: nn.Module, data: TensorDataset, steps: int) -> Callable[[], Any]:
    """Returns a function that takes the steps with Opacus's per-sample gradients.

    Args:
        model: The model to train.
        data: The items.
        steps: The number of steps.

    """
    wrapped = GradSampleModule(model)
    optimizer = DPOptimizer(
        torch.optim.SGD(model.parameters(), lr=LR),
        noise_multiplier=1.0,
        max_grad_norm=1.0,
        expected_batch_size=int(RATE * ITEMS),
    )

    def take_steps() -> None:
        for _ in range(steps):
            x, y = data[torch.rand(ITEMS) < RATE]
            optimizer.zero_grad()
            cross_entropy(wrapped(x), y).backward()
            optimizer.step()

    return take_steps


def measure_seconds(run: Callable[[], Any]) -> float:
    """Returns the median duration of a function, after one call to warm up.

    Args:
        run: The function.

    """
    durations = []
    for _ in range(1 + REPEATS):
        began = time.perf_counter()
        run()
        durations.append(time.perf_counter() - began)
    return statistics.median(durations[1:])


def compare_steps() -> None:
    """Prints a row for each model."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--steps", type=int, default=5, help="steps of one measurement")
    steps = parser.parse_args().steps
    torch.set_num_threads(1)
    warnings.filterwarnings("ignore", "Full backward hook")
    print(f"milliseconds for a step of {RATE * ITEMS:.0f} items, on one thread")
    print("model  parameters     weir   Opacus  weir/Opacus")
    for name, widths in WIDTHS.items():
        data = TensorDataset(torch.randn(ITEMS, widths[0]), torch.arange(ITEMS) % widths[-1])
        ours, theirs = (
            1000 * measure_seconds(prepare(build_model(widths), data, steps)) / steps
            for prepare in (prepare_weir, prepare_opacus)
        )
        size = sum(p.numel() for p in build_model(widths).parameters())
        print(f"{name:5}  {size:10,}  {ours:7.1f}  {theirs:7.1f}  {ours / theirs:11.2f}")


if __name__ == "__main__":
    compare_steps()
