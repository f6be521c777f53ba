"""A trainer that every release runs, and whose model depends on the types of problem.args."""

import os
import time
import zlib
from pathlib import Path
from typing import Any

import numpy as np

import weir

Model = dict[str, np.ndarray]
GATE_VERSION = 20


def wait_at_gate() -> None:
    """Blocks while the file $GATE exists."""
    while (gate := os.environ.get("GATE")) and Path(gate).exists():
        Path(gate + ".reached").touch()
        time.sleep(0.02)


class Means(weir.Trainer):
    """Moves the model towards each client's own point."""

    metrics = {"loss": "down", "test_accuracy": "up", "accuracy": "up"}

    def setup(self, run: weir.Run) -> None:
        seed = zlib.crc32(repr(sorted(run.args.items())).encode())
        self.points = np.random.default_rng(seed).normal(size=(run.clients, 8))
        self.dtype = run.args.get("dtype", "float32")
        self.noise = run.args.get("noise", 0.1)
        self.uses_values = run.args.get("values", False)
        self.blocks = run.clients if run.args.get("blocks") else 0

    def start(self) -> Model:
        return {"x": np.zeros(8)}

    def samples(self, client: int) -> int:
        return 10 + client

    def work(self, client: weir.Client, model: Model, round: weir.Round) -> tuple[Model, Any]:
        if round.version >= GATE_VERSION:
            wait_at_gate()
        error = self.points[client.id] - model["x"] + self.noise * round.rng.normal(size=8)
        if self.blocks:
            error *= np.arange(8) % self.blocks == client.id
        if self.uses_values:  # they differ between releases, and a run keeps those of its own
            error += bool(client) + len(weir.Report(1.0, 1))
        client.state["momentum"] = 0.5 * client.state.get("momentum", 0) + error
        report = weir.Report(loss=float(error @ error), samples=self.samples(client.id), steps=1)
        return {"x": model["x"] + 0.1 * client.state["momentum"]}, report

    def evaluate(self, model: Model) -> dict[str, float]:
        loss = float(np.mean((self.points - model["x"]) ** 2))
        return {"loss": loss, "test_accuracy": 1 / (1 + loss), "accuracy": 1 / (1 + loss)}

    def validate(self, client: weir.Client, model: Model) -> tuple[dict[str, float], int]:
        return self.evaluate(model), 10


weir.serve(Means)
