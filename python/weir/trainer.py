"""The `Trainer` base class, and the values that weir exchanges with it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import chain, islice, repeat
from typing import Any, Literal, NamedTuple

import numpy as np
from numpy.typing import NDArray

from weir._protocol.budget import RoundBudget


@dataclass(frozen=True)
class Run:
    """The settings of a run, as passed to `Trainer.setup`."""

    clients: int
    """Number of clients, from the config."""
    seed: int
    """Seed for `setup`, for example for the initial model and the data partition."""
    args: Mapping[str, Any]
    """`problem.args` of the config."""
    local: Mapping[str, Any]
    """The section `local` of the config: `lr`, `batch`, `epochs`, ..."""
    kind: str = "sim"
    """`sim` or `cluster`."""
    hosted: Sequence[int] = ()
    """The clients whose data this machine needs: with `clients.own_data` its own, otherwise all."""


@dataclass(init=False, repr=False, eq=False)
class Client(int):
    """A client's index, together with its persistent state.

    It can be used wherever an integer can, as in `self.parts[client]` or `f"{client}.csv"`. Unlike
    an integer it is always truthy.
    """

    id: int
    """The client's number, from 0."""
    state: dict[str, Any] = field(default_factory=dict)
    """State that persists between the client's rounds; weir stores it.

    Values are arrays, tensors, numbers, strings, and dicts, lists and tuples of them, such as an
    optimiser's `state_dict()`. Tensors return on the CPU.
    """

    def __new__(cls, id: int, state: dict[str, Any] | None = None) -> Client:
        """Creates a client.

        Args:
            id: Index of the client, from 0.
            state: The client's persistent state; empty by default.

        """
        client = int.__new__(cls, id)
        client.id = int(client)
        client.state = {} if state is None else state
        return client

    def __bool__(self) -> bool:
        return True

    def __eq__(self, other: object) -> bool:
        if isinstance(other, Client):
            return (self.id, self.state) == (other.id, other.state)
        return int.__eq__(self, other)

    def __ne__(self, other: object) -> bool:
        return not self == other if isinstance(other, Client) else int.__ne__(self, other)

    __hash__ = int.__hash__

    def __repr__(self) -> str:
        return f"Client(id={self.id}, state={self.state!r})"

    def __format__(self, spec: str) -> str:
        return format(self.id, spec)


class WorkingClient(Client):
    """The client passed to `work`. It prints and compares as its index, to serve as a key."""

    __str__ = int.__repr__
    __eq__ = int.__eq__
    __ne__ = int.__ne__
    __hash__ = int.__hash__


class IntegerClient(WorkingClient):
    """The client passed to `validate`. Client 0 is falsy."""

    __bool__ = int.__bool__


@dataclass
class Round:
    """The settings of one round of a client's local training."""

    client: int
    """Index of the client, from 0."""
    number: int
    """Number of this round among the client's rounds, from 1."""
    version: int
    """Version of the model that the round starts from."""
    seed: int
    """Seed of this round. `random`, numpy and torch are already seeded with it."""
    epochs: float
    """Passes over the client's data: `local.epochs`, or what the run's time budget allows."""
    local: Mapping[str, Any]
    """The config's `local` section: `batch` (batch size), `lr` (scheduled learning rate), ..."""
    steps: int = 0
    """Steps of the optimiser: `local.steps`, or what the client's speed allows; 0 with `epochs`."""
    cancel: Any = field(default=None, repr=False, compare=False)
    privacy: Mapping[str, Any] | None = field(default=None, repr=False)
    """With `privacy.kind: sample`, the plan that `train_private` follows: `noise_multiplier`,
    `clip`, `rate` and `steps`. Otherwise None."""
    _budget: RoundBudget | None = field(default=None, repr=False)

    @property
    def cancelled(self) -> bool:
        """Whether weir has cancelled this round as too stale (`staleness.cutoff`).

        A long round can check this between steps, and return any report at once.
        """
        return self.cancel is not None and bool(self.cancel[0])

    def progress(self, step: int = 0) -> float | None:
        """Returns the share of the run's budget that is spent before a step, from 0 to 1.

        The budget is `stop.steps`, the optimiser steps of all clients together. Without it the
        result is None.

        Args:
            step: Index of the step within this round, from 0.

        """
        return None if self._budget is None else float(self._budget.locate_step(step))

    @cached_property
    def rng(self) -> np.random.Generator:
        """A generator seeded for this round."""
        return np.random.default_rng(self.seed)

    def batches(
        self, indices: NDArray[np.integer[Any]] | int
    ) -> Iterator[NDArray[np.integer[Any]]]:
        """Yields this round's shuffled mini-batches: `steps` of them, or those of `epochs` epochs.

        The batch size is `local.batch`.

        Args:
            indices: The client's sample indices. An integer n stands for 0 to n-1.

        """
        count = int(indices) if isinstance(indices, int | np.integer) else len(indices)
        size = self.local.get("batch") or count
        epochs = (batches(indices, size, self.rng) for _ in repeat(None)) if count else ()
        endless = chain.from_iterable(epochs)
        if self.steps:
            yield from islice(endless, self.steps)
            return
        remaining = max(1, round(self.epochs * count)) if count else 0
        while remaining:
            batch = next(endless)[:remaining]
            remaining -= len(batch)
            yield batch


class _ReportFields(NamedTuple):
    loss: float | None
    """Mean training loss; None if nobody measured it."""
    samples: int
    """Number of samples processed; a sample counts again in each epoch."""
    steps: int = 0
    """Steps of the optimiser."""
    rms: float = 0.0
    """Root mean square of the samples' losses, for client selection; with 0, `loss` is used."""


class Report(_ReportFields):
    """The result of a round of training: a tuple of `loss`, `samples`, `steps` and `rms`.

    `weir.TrainResult` is an alias. `ess` and `metrics` are additional attributes. Other keyword
    arguments, such as `accuracy=0.9`, are metrics of the round. They become columns of updates.csv
    (here `round_accuracy`), and an aggregation rule finds them in `updates.report[i].metrics`.
    """

    ess: float
    """Effective sample size `sum(w) ** 2 / sum(w ** 2)` of a round that weighs its samples by w,
    such as by importance ratios of an old policy; 0 if all count alike. `staleness.kind: ess` uses
    it."""
    metrics: Mapping[str, float | None]
    """Additional metrics by name, at most 32. None marks a metric that was not measured."""

    __match_args__ = ("loss", "samples", "steps", "rms", "ess", "metrics")

    def __new__(
        cls,
        loss: float | None,
        samples: int,
        steps: int = 0,
        rms: float = 0.0,
        ess: float = 0.0,
        metrics: Mapping[str, float | None] | None = None,
        **more: float | None,
    ) -> Report:
        """Creates a report.

        Args:
            loss: Mean training loss; None if it was not measured.
            samples: Number of samples processed; a sample counts again in each epoch.
            steps: Number of optimiser steps.
            rms: Root mean square of the per-sample losses, for selection; with 0, `loss` is used.
            ess: Effective sample size, for `staleness.kind: ess`; 0 if samples have equal weight.
            metrics: Additional metrics by name.
            **more: Additional metrics as keywords, which are merged into `metrics`.

        """
        merged = {**metrics, **more} if metrics else more
        report = tuple.__new__(cls, (loss, samples, steps, rms))
        report.ess, report.metrics = ess, merged
        return report

    # The methods of a named tuple would drop `ess` and `metrics`.
    @classmethod
    def _make(cls, iterable: Iterable[Any]) -> Report:  # type: ignore[override]
        return cls(*iterable)

    def _asdict(self) -> dict[str, Any]:
        return {name: getattr(self, name) for name in self.__match_args__}

    def _replace(self, /, **changes: Any) -> Report:
        if unknown := [name for name in changes if name not in self.__match_args__]:
            raise ValueError(f"Got unexpected field names: {unknown!r}")
        return self._make((self._asdict() | changes).values())

    __replace__ = _replace

    def __eq__(self, other: object) -> bool:
        if isinstance(other, Report):
            return self._asdict() == other._asdict()
        return tuple.__eq__(self, other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    __hash__ = tuple.__hash__

    def __repr__(self) -> str:
        fields = ", ".join(f"{name}={value!r}" for name, value in self._asdict().items())
        return f"{type(self).__name__}({fields})"


class Trainer:
    """Base class for the clients' local training. Subclass it in one of two ways.

    A torch trainer sets `self.model` in `setup`. weir loads the global model into it before each
    call of `work(client, round)` and `evaluate()`, and reads it back after `work`.

    Any other trainer defines `start()`, which returns the initial parameters as a dict of arrays.
    `work(client, x, round)` receives such a dict and returns the new one with its report, and
    `evaluate(x)` receives one too.

    A round must depend only on its arguments, never on earlier rounds: clients come in any order,
    and after a crash another process repeats a round. Keep anything that a client needs in its next
    round in `client.state`.
    """

    metrics: Mapping[str, Literal["up", "down", "neither"]] = {"loss": "down"}
    """What `evaluate` measures, the most important first, and which direction is better."""
    buffers: Literal["mean", "local"] = "mean"
    """Whether a torch model's floating-point buffers, such as BatchNorm's running statistics, are
    averaged or stay with each client."""
    statistics: Sequence[str] = ()
    """Which arrays of `start()` are statistics, such as BatchNorm's running mean and variance:
    names, or patterns such as `batch_stats.*`. They are averaged as values, and no optimiser moves
    them. In a torch model it names frozen parameters that are averaged, such as an EMA copy."""
    dtype: Literal["float32", "float64"] = "float32"
    """Precision in which the model is exchanged with weir."""
    model: Any = None
    """The torch module, set in `setup`. If it has `save_pretrained`, the run exports the final
    model with that method, together with an attribute `tokenizer` of the trainer."""
    _has_ending = False  # `_end_program` runs code of the user's after the run
    _has_open_metrics = False  # evaluations may return metrics that `metrics` lacks

    def _end_program(self) -> None:
        """Runs after a run that has a result."""

    def setup(self, run: Run) -> None:
        """Loads the data and builds the model. weir calls it once per process.

        Args:
            run: The run's settings.

        """

    def start(self) -> Any:
        """Returns the initial parameters as a dict of arrays, if `self.model` is not set."""
        raise NotImplementedError("set self.model to a torch module in setup, or define start()")

    def samples(self, client: int) -> int | None:
        """Returns the size of a client's data set, which is its aggregation weight.

        weir asks only about `run.hosted`. Return None if the size is known only after a round: weir
        then asks again after each `work` of the client, and the first size holds for the run.

        Args:
            client: Index of the client, from 0.

        """
        return 1

    def work(self, *args: Any, **kwargs: Any) -> Any:
        """Trains the model on one client's data for one round.

        Override it as `work(client, round)` in a torch trainer, and as `work(client, x, round)`
        otherwise. A torch model is in train mode, except for its frozen parts.

        Args:
            client: The `Client`, with its persistent `state`.
            x: The global model as a dict of arrays; not passed to a torch trainer.
            round: The `Round`, with its seed, learning rate and batch size.
            *args: Placeholder for the arguments above, which an override declares by name.
            **kwargs: Placeholder, like `*args`.

        Returns:
            A `Report` from a torch trainer; otherwise the trained arrays and a `Report`.

        """
        raise NotImplementedError(f"{type(self).__name__} has no method work")

    def evaluate(self, *args: Any, **kwargs: Any) -> Mapping[str, float | None]:
        """Evaluates the global model.

        Override it as `evaluate()` in a torch trainer, and as `evaluate(x)` otherwise. A torch
        model is in eval mode, with gradients disabled.

        Args:
            x: The global model as a dict of arrays; not passed to a torch trainer.
            version: The version number of the model; passed only if the method has this parameter.
            *args: Placeholder for the arguments above, which an override declares by name.
            **kwargs: Placeholder, like `*args`.

        Returns:
            A value for each name in `metrics`. A metric that is undefined for the data, such as the
            AUC of a single class, is None.

        """
        raise NotImplementedError(f"{type(self).__name__} has no method evaluate")

    def validate(self, *args: Any, **kwargs: Any) -> tuple[Mapping[str, float | None], int]:
        """Evaluates the global model on a client's held-out data, for `evaluate.by: clients`.

        Override it as `validate(client)` in a torch trainer, and as `validate(client, x)`
        otherwise. A torch model has the client's own buffers if `buffers` is `local`.

        Args:
            client: The `Client`, with its state. Changes to the state are not saved.
            x: The global model as a dict of arrays; not passed to a torch trainer.
            version: The version number of the model; passed only if the method has this parameter.
            *args: Placeholder for the arguments above, which an override declares by name.
            **kwargs: Placeholder, like `*args`.

        Returns:
            The metrics and the number of samples.

        """
        raise NotImplementedError(f"{type(self).__name__} has no method validate")

    # Trainers whose models are not dicts translate them here.
    def _flatten(self, model: Any) -> Mapping[str, Any]:
        if not isinstance(model, Mapping):
            raise TypeError(f"the model is a {type(model).__name__}: return a dict of arrays")
        return model

    def _unflatten(self, arrays: dict[str, NDArray[Any]]) -> Any:
        return arrays


def batches(
    indices: NDArray[np.integer[Any]] | int, size: int, rng: np.random.Generator
) -> Iterator[NDArray[np.integer[Any]]]:
    """Yields shuffled mini-batches of indices for one epoch. The last batch may be smaller.

    Args:
        indices: The sample indices. An integer n stands for 0 to n-1.
        size: The batch size.
        rng: The generator that shuffles the indices, such as `round.rng`.

    """
    order = rng.permutation(indices)
    for at in range(0, len(order), size):
        yield order[at : at + size]
