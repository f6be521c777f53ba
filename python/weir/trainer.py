"""What a trainer is, and what weir hands to it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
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


@dataclass(init=False, repr=False, eq=False)
class Client(int):
    """A client: its number, with what the client remembers.

    It may stand wherever a number may, such as in `self.parts[client]` or `f"{client}.csv"`.
    Unlike a number it is always true.
    """

    id: int
    """The client's number, from 0."""
    state: dict[str, Any] = field(default_factory=dict)
    """What the client remembers from round to round; weir keeps it.

    Values are arrays, tensors, numbers, strings, and dicts, lists and tuples of them, such as an
    optimiser's `state_dict()`. Tensors return on the CPU.
    """

    def __new__(cls, id: int, state: dict[str, Any] | None = None) -> Client:
        """Returns the client with this number."""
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
    """The client that `work` gets. Trainers name files and key caches by it, whatever its state."""

    __str__ = int.__repr__
    __eq__ = int.__eq__
    __ne__ = int.__ne__
    __hash__ = int.__hash__


class ValidatingClient(WorkingClient):
    """The client that `validate` gets. It has always been a number there, so client 0 is false."""

    __bool__ = int.__bool__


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
    steps: int = 0
    """Steps of the optimiser."""
    rms: float = 0.0
    """Root mean square of the samples' losses; 0 if unknown. Oort's selection uses it."""


class Report(_Figures):
    """What a round of training was like: a tuple of `loss`, `samples`, `steps` and `rms`.

    `ess` and `metrics` are further attributes. Further keywords are metrics of the round, such as
    `accuracy=0.9`. They become columns of updates.csv, here `round_accuracy`, and a rule finds them
    in `updates.report[i].metrics`.
    """

    ess: float
    """Effective sample size `sum(w) ** 2 / sum(w ** 2)` of a round that weighs its samples by w,
    such as by importance ratios of an old policy; 0 if all count alike. `staleness.kind: ess` uses
    it."""
    metrics: Mapping[str, float | None]
    """Further figures by name, at most 32. None is a figure that was not measured."""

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
        """Returns a report, with `more` among its metrics."""
        report = tuple.__new__(cls, (loss, samples, steps, rms))
        report.ess, report.metrics = ess, {**metrics, **more} if metrics else more
        return report

    # In 0.2.0 `ess` and `metrics` were the fifth and sixth element. What used them still works.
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

    def __getitem__(self, index: Any) -> Any:
        if isinstance(index, int) and index in (4, 5):
            return self.ess if index == 4 else self.metrics
        return tuple.__getitem__(self, index)

    def __eq__(self, other: object) -> bool:
        if isinstance(other, Report):
            return self._asdict() == other._asdict()
        if isinstance(other, tuple) and len(other) == len(self.__match_args__):
            return (*self, self.ess, self.metrics) == other
        return tuple.__eq__(self, other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    __hash__ = tuple.__hash__

    def __repr__(self) -> str:
        fields = ", ".join(f"{name}={value!r}" for name, value in self._asdict().items())
        return f"{type(self).__name__}({fields})"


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
    them. In a torch model it names frozen parameters that are averaged, such as an EMA copy."""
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
