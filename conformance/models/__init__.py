"""Tiny models, each with its local training. Nothing here imports weir."""

from __future__ import annotations

import importlib
from typing import Any, Protocol

from conformance.data import Arrays

UNFREEZE_ROUND = 3
"""The round from which the layer `stem` is trained, with the habits `freeze` and `unfreeze`."""


class Learner(Protocol):
    """A model in its initial state, and the code that trains and measures it."""

    def get(self) -> Arrays:
        """Returns copies of all tensors, by their names in a saved file."""

    def set(self, arrays: Arrays) -> None:
        """Replaces all tensors."""

    def load(self, path: str) -> None:
        """Loads a saved model with the library's own loader."""

    def train(self, client: int, round: int, state: dict[str, Any]) -> float:
        """Trains for a round, and returns the mean loss. `state` is what the client remembers."""

    def measure(self) -> float:
        """Returns the loss on the test data."""


def module_of(model: str) -> str:
    """Returns the name of the module that has a model. Importing it imports the model's library."""
    library = model.partition("-")[0]
    return f"{__name__}.with_{library if library in ('keras', 'jax', 'sklearn') else 'torch'}"


def make_learner(model: str, habit: str) -> Learner:
    """Returns a model of the matrix."""
    learner: Learner = importlib.import_module(module_of(model)).make_learner(model, habit)
    return learner
