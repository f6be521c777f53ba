"""What a trainer is, and what weir hands to it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, Literal, NamedTuple

import numpy as np
from numpy.typing import NDArray


@dataclass(frozen=True)
class Run:
    """The run that a trainer works for."""

    clients: int
    """Number of clients, from the config."""
    seed: int
    """For everything random in `setup`, such as the initial model and the partition of the data."""
    args: Mapping[str, Any]
    """`problem.args` of the config."""
    local: Mapping[str, Any]
    """The section `local` of the config: `lr`, `batch`, `epochs`, ..."""
    kind: str = "sim"
    """`sim` or `cluster`."""


class Client(int):
    """A client: its number, with what the client remembers.

    It may stand wherever a number may, such as in `self.parts[client]`.
    """

    state: dict[str, Any]
    """What the client remembers from round to round; weir keeps it.

    Values are arrays, tensors, numbers, strings, and dicts, lists and tuples of them, such as an
    optimiser's `state_dict()`. Tensors return on the CPU.
    """

    def __new__(cls, id: int, state: dict[str, Any] | None = None) -> Client:
        """Returns the client with this number."""
        client = super().__new__(cls, id)
        client.state = {} if state is None else state
        return client

    @property
    def id(self) -> int:
        """The client's number, from 0."""
        return int(self)

    def __repr__(self) -> str:
        return f"Client(id={int(self)}, state={self.state!r})"

    __str__ = int.__repr__


@dataclass
class Round:
    """One round of a client's local work."""

    client: int
    number: int
    """How often this client has worked, from 1."""
    version: int
    """Version of the model that the round starts from."""
    seed: int
    """For everything random. `random`, numpy and torch are already seeded with it."""
    epochs: float
    """Passes over the client's data: `local.epochs`, or what the run's time budget allows."""
    local: Mapping[str, Any]
    """The section `local` of the config: `batch`, `lr` as `local.schedule` has it now, ..."""
    steps: int = 0
    """Steps of the optimiser: `local.steps`, or what the client's speed allows; 0 with `epochs`."""
    cancel: Any = field(default=None, repr=False, compare=False)

    @property
    def cancelled(self) -> bool:
        """Whether weir no longer wants this round (`staleness.cutoff`).

        A long round may ask between two steps, and return any report at once.
        """
        return self.cancel is not None and bool(self.cancel[0])

    @cached_property
    def rng(self) -> np.random.Generator:
        """A generator seeded for this round."""
        return np.random.default_rng(self.seed)


class _Figures(NamedTuple):
    loss: float | None
    """Mean training loss; None if nobody measured it."""
    samples: int
    """Samples used, counted once for each use."""
    steps: int
    """Steps of the optimiser."""
    rms: float
    """Root mean square of the samples' losses; 0 if unknown. Oort's selection uses it."""
    ess: float
    """Effective sample size `sum(w) ** 2 / sum(w ** 2)` of a round that weighs its samples by w,
    such as by importance ratios of an old policy; 0 if all count alike. `staleness.kind: ess` uses
    it."""
    metrics: Mapping[str, float | None]
    """Further figures by name, at most 32. None is a figure that was not measured."""


class Report(_Figures):
    """What a round of training was like.

    Further keywords are metrics of the round, such as `accuracy=0.9`. They become columns of
    updates.csv, here `round_accuracy`, and a rule finds them in `updates.report[i].metrics`.
    """

    __slots__ = ()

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
        """Returns a report, with `more` among its metrics."""
        return tuple.__new__(cls, (loss, samples, steps, rms, ess, {**(metrics or {}), **more}))


class Trainer:
    """Does the clients' local work. Subclass it in one of two ways.

    A torch trainer sets `self.model` in `setup`. weir loads the model before each call of
    `work(client, round)` and `evaluate()`, and reads it after `work`.

    Any other trainer defines `start()`, which returns the initial model as a dict of arrays.
    `work(client, x, round)` gets such a dict and returns the new one with its report, and
    `evaluate(x)` gets one too.

    A round may depend on its arguments alone, never on earlier rounds: clients come in any order,
    and after a crash another process repeats a round. `client.state` is for what a client must
    remember.
    """

    metrics: Mapping[str, Literal["up", "down", "neither"]] = {"loss": "down"}
    """What `evaluate` measures, the most important first, and which direction is better."""
    buffers: Literal["mean", "local"] = "mean"
    """Whether a torch model's floating-point buffers, such as BatchNorm's running statistics, are
    averaged or stay with each client."""
    statistics: Sequence[str] = ()
    """Which arrays of `start()` are statistics, such as BatchNorm's running mean and variance:
    names, or patterns such as `batch_stats.*`. They are averaged as values, and no optimiser moves
    them."""
    dtype: Literal["float32", "float64"] = "float32"
    """Precision of the model on its way to weir and back."""
    model: Any = None
    """The torch module, set in `setup`."""

    def setup(self, run: Run) -> None:
        """Loads data and makes the model, once in a process."""

    def start(self) -> Any:
        """Returns the initial model as a dict of arrays, unless `self.model` is a torch module."""
        raise NotImplementedError("set self.model to a torch module in setup, or define start()")

    def samples(self, client: int) -> int:
        """Returns the size of a client's data set, which is the client's weight."""
        return 1

    def work(self, *args: Any, **kwargs: Any) -> Any:
        """Trains on a client's data. A torch model is in train mode, but for what is frozen."""
        raise NotImplementedError(f"{type(self).__name__} has no method work")

    def evaluate(self, *args: Any, **kwargs: Any) -> Mapping[str, float | None]:
        """Measures the model. A torch model is in eval mode, and without gradients.

        A metric that the data do not tell, such as the AUC of a single class, is None. A parameter
        called `version` gets the number of the model.
        """
        raise NotImplementedError(f"{type(self).__name__} has no method evaluate")

    def validate(self, *args: Any, **kwargs: Any) -> tuple[Mapping[str, float | None], int]:
        """Measures the model on data that a client holds out: `validate(client[, x])`.

        The client has its state, which does not change here, and a torch model the client's own
        buffers, if they stay with it.

        Returns the metrics and the number of samples. Used with `evaluate.by: clients`.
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
    """Yields the indices in random order, `size` at a time; the last batch may be smaller.

    An integer n stands for the indices 0 to n-1.
    """
    order = rng.permutation(indices)
    for at in range(0, len(order), size):
        yield order[at : at + size]
