"""Subclasses of weir.Trainer: python -m conformance.programs.trainer MODEL."""

from __future__ import annotations

import sys
from typing import Any

import weir
from conformance import data
from conformance.models import make_learner


class Base(weir.Trainer):
    """What the trainers share."""

    def setup(self, run: weir.Run) -> None:
        self.learner: Any = make_learner(run.args["model"], run.args["habit"])

    def samples(self, client: int) -> int:
        return data.SIZES[client]

    def train(self, client: weir.Client, round: weir.Round) -> weir.Report:
        loss = self.learner.train(client.id, round.number, client.state)
        return weir.Report(loss=loss, samples=data.STEPS * data.BATCH_SIZE, steps=data.STEPS)


class Module(Base):
    """Trains a torch module."""

    def setup(self, run: weir.Run) -> None:
        super().setup(run)
        self.model = self.learner.model

    def work(self, client: weir.Client, round: weir.Round) -> weir.Report:
        report = self.train(client, round)
        self.model = self.learner.model  # another object, with the habit `copy`
        return report

    def evaluate(self) -> dict[str, float]:
        return {"loss": self.learner.measure()}


class Arrays(Base):
    """Trains a dict of arrays."""

    def start(self) -> Any:
        return self.learner.get()

    def work(self, client: weir.Client, model: Any, round: weir.Round) -> tuple[Any, weir.Report]:
        self.learner.set(model)
        report = self.train(client, round)
        return self.learner.get(), report

    def evaluate(self, model: Any) -> dict[str, float]:
        self.learner.set(model)
        return {"loss": self.learner.measure()}


class Keras(Arrays):
    """Trains the result of `get_weights`."""

    statistics = ("*moving_mean", "*moving_variance")


class Sklearn(Arrays):
    """Trains coefficients in float64."""

    dtype = "float64"


def jax_trainer() -> type[weir.Trainer]:
    """Returns the trainer of a pytree. Only this imports JAX."""
    import weir.jax

    class Jax(Base, weir.jax.Trainer):
        statistics = ("batch_stats.*",)

        def start(self) -> Any:
            return self.learner.tree

        def work(self, client: weir.Client, tree: Any, round: weir.Round) -> Any:
            self.learner.tree = tree
            report = self.train(client, round)
            return self.learner.tree, report

        def evaluate(self, tree: Any) -> dict[str, float]:
            self.learner.tree = tree
            return {"loss": self.learner.measure()}

    return Jax


if __name__ == "__main__":
    trainers: dict[str, type[weir.Trainer]] = {"keras": Keras, "sklearn": Sklearn}
    weir.serve(jax_trainer() if sys.argv[1] == "jax" else trainers.get(sys.argv[1], Module))
