"""Computes a strategy's messages for any round, in any order, and in any process."""

from __future__ import annotations

import random
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import numpy as np

from weir._protocol.notices import UnsupportedError
from weir.flower.replies import Arrays, Task
from weir.flower.strategies import ServerStrategy

_MAX_SNAPSHOTS = 8  # asynchronous clients start from slightly different rounds


class Schedule:
    """The instructions of a strategy, as a function of the round and the model.

    A strategy may change itself when it configures a round, for example to lower a learning rate.
    A custom strategy is therefore taken through all earlier rounds first.
    """

    def __init__(self, strategy: ServerStrategy, seed: int) -> None:
        """Copies a strategy that has not configured any round.

        Args:
            strategy: The strategy.
            seed: The run's seed, from which the strategy samples clients.

        """
        self._seed = seed
        self._is_stateless = strategy.is_configured_by_flower()
        self._before_round = {1: strategy.fork()}
        self._newest: dict[Task, tuple[int, Arrays, dict[int, Any]]] = {}

    def instructions(self, task: Task, round: int, model: Arrays) -> dict[int, Any]:
        """Returns the instructions by client. Every client has one for training.

        Args:
            task: What the clients are to do.
            round: Flower's round, from 1.
            model: The global model.

        """
        if task in self._newest:
            known_round, known_model, instructions = self._newest[task]
            if known_round == round and all(
                map(np.array_equal, known_model.values(), model.values())
            ):
                return instructions
        strategy = self._strategy_before(round, model).fork()
        if task == "evaluate" and not self._is_stateless:
            self.configure(strategy, "train", round, model)
        instructions = self.configure(strategy, task, round, model)
        self._newest[task] = (round, model, instructions)
        return instructions

    def configure(
        self, strategy: ServerStrategy, task: Task, round: int, model: Arrays
    ) -> dict[int, Any]:
        """Has a copy of the strategy configure a round, with the same random numbers everywhere.

        Args:
            strategy: The copy, which the call may change.
            task: What the clients are to do.
            round: Flower's round, from 1.
            model: The global model.

        """
        states = random.getstate(), np.random.get_state()
        random.seed(f"{self._seed} {task} {round}")
        np.random.seed(random.getrandbits(32))
        try:
            with sampling_all_for_training(strategy):
                return strategy.configure(task, round, model)
        finally:
            random.setstate(states[0])
            np.random.set_state(states[1])

    def _strategy_before(self, round: int, model: Arrays) -> ServerStrategy:
        if self._is_stateless:
            return self._before_round[1]
        for earlier in range(max(r for r in self._before_round if r <= round), round):
            strategy = self._before_round[earlier].fork()
            self.configure(strategy, "train", earlier, model)
            self.configure(strategy, "evaluate", earlier, model)
            self._before_round[earlier + 1] = strategy
            if len(self._before_round) > _MAX_SNAPSHOTS:
                del self._before_round[list(self._before_round)[1]]  # the oldest after round 1
        return self._before_round[round]


@contextmanager
def sampling_all_for_training(strategy: ServerStrategy) -> Iterator[None]:
    """Makes the strategy write a message for every client, since weir selects those that train.

    Args:
        strategy: The strategy.

    """
    fractions = [
        (layer, name, getattr(layer, name))
        for layer in strategy.layers()
        for name in ("fraction_train", "fraction_fit")
        if hasattr(layer, name)
    ]
    for layer, name, _ in fractions:
        setattr(layer, name, 1.0)
    yield
    for layer, name, fraction in fractions:
        if getattr(layer, name) != 1.0:
            refuse_selection(strategy)
        setattr(layer, name, fraction)


def refuse_selection(strategy: ServerStrategy) -> None:
    """Refuses a strategy that does not sample a fixed fraction of the clients.

    Args:
        strategy: The strategy.

    """
    raise UnsupportedError(
        f"{strategy.name} selects clients by a rule of its own, which needs a live ServerApp: "
        "give it a fixed fraction_train or fraction_fit, and choose a rule with selection.kind"
    )


def refuse_feedback(strategy: ServerStrategy) -> None:
    """Refuses a strategy whose messages depend on the results of earlier rounds.

    Args:
        strategy: The strategy.

    """
    raise UnsupportedError(
        f"{strategy.name} sends clients values that depend on earlier results, which needs a live "
        "ServerApp: start a new run with weir sim or weir up, without privacy"
    )
