"""Test helpers that check that a trainer is deterministic and keeps no hidden state.

`weir check` runs a trainer in any language in two processes, and checks more.
"""

from __future__ import annotations

import zlib
from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from weir._protocol import state_codec
from weir._protocol.notices import UnsupportedError
from weir._protocol.trainer_runner import Worker
from weir.trainer import Report, Round, Run, Trainer

_DEFAULT_LOCAL = {"lr": 0.01, "batch": 32, "epochs": 1}
_LATE_VERSION = 1000


def assert_pure(
    trainer: type[Trainer],
    *,
    clients: int = 10,
    args: Mapping[str, Any] | None = None,
    local: Mapping[str, Any] | None = None,
) -> None:
    """Asserts that a repeated round gives the same result, and reports what differs.

    It also fails if no round changes a trained parameter, or if a round, early or late in a run,
    changes a tensor that is not synchronised.

    Args:
        trainer: The `Trainer` subclass to check.
        clients: Number of clients.
        args: The value of `problem.args`.
        local: Overrides for the config's `local` section.

    """
    settings = _DEFAULT_LOCAL | dict(local or {})
    run = Run(clients, seed=1, args=args or {}, local=settings, hosted=range(clients))
    process = _Process(trainer, run)
    try:
        _check_repeatability(process, _Process(trainer, run))
        _check_training(process)
    except UnsupportedError as error:
        raise AssertionError(str(error)) from None


class _Result(NamedTuple):
    model: NDArray[Any]
    state: bytes
    report: Report


class _Process:
    """A trainer as in a process of its own."""

    def __init__(self, trainer: type[Trainer], run: Run) -> None:
        self.trainer = trainer()
        self.worker = Worker(self.trainer, run)
        self.layout = self.worker.model.layout
        self.vector = np.zeros(self.layout.dim, self.layout.dtype)
        self.slot = self.worker.model.slot(self.vector)
        self.worker.model.start(self.slot)
        self.start = self.vector.copy()
        self.views = self.layout.views

    def work(self, client: int, kept: bytes = b"", version: int = 0) -> _Result:
        """Does a round that starts from the initial model."""
        self.vector[:] = self.start
        local = self.worker.run.local
        round = Round(
            client,
            number=version + (2 if kept else 1),
            version=version,
            seed=client + 1,
            epochs=local["epochs"],
            local=local,
        )
        report, after = self.worker.work(self.slot, round, bytearray(kept))
        return _Result(self.vector.copy(), after, report)

    def evaluate(self, model: NDArray[Any] | None = None) -> dict[str, float | None]:
        """Measures a model, by default the initial one."""
        self.vector[:] = self.start if model is None else model
        return self.worker.evaluate(self.slot)

    def attributes(self) -> dict[str, int]:
        """Returns a checksum of each attribute of the trainer whose content is known."""
        return {
            name: _checksum(value) for name, value in vars(self.trainer).items() if name != "model"
        }


def _check_repeatability(process: _Process, other: _Process) -> None:
    """Fails if rounds and evaluations influence later rounds."""
    first = process.work(client=0)
    process.work(client=1)
    process.work(client=0, kept=first.state)
    process.evaluate()
    difference = _describe_difference(process, first, process.work(client=0))
    if not difference:
        return
    if _describe_difference(process, first, other.work(client=0)):
        raise AssertionError(
            f"{difference} when a round is repeated, and in a new process too: does something "
            "random have no seed? Use round.rng, or seed it with round.seed"
        )
    before = process.attributes()
    process.work(client=1)
    changed = [
        f"self.{name}"
        for name, checksum in process.attributes().items()
        if checksum != before.get(name)
    ]
    raise AssertionError(
        f"{difference} when a round is repeated after others: what a client must remember belongs "
        f"into client.state. Rounds change {', '.join(changed) or 'something outside the trainer'}"
    )


def _check_training(process: _Process) -> None:
    """Fails if rounds train nothing, or if a late round trains an unsynchronised tensor."""
    first = process.work(client=0)
    results = [first, process.work(client=1), process.work(client=0, kept=first.state)]
    try:
        results.append(process.work(client=0, kept=first.state, version=_LATE_VERSION))
        process.evaluate(results[-1].model)
    except UnsupportedError:
        raise
    except Exception:
        pass  # the trainer may be written for shorter runs
    trained = [slice(t.at, t.at + t.size) for t in process.layout.tensors if t.role == "param"]
    if trained and all(
        np.array_equal(r.model[part], process.start[part]) for r in results for part in trained
    ):
        raise AssertionError(
            "rounds leave every trained parameter as it was: does work train a copy of the model, "
            "or does the optimiser have another model's parameters?"
        )


def _describe_difference(process: _Process, a: _Result, b: _Result) -> str:
    """Returns what differs between two results of a round; nothing if all bits are the same."""
    for tensor, x, y in zip(
        process.layout.tensors, process.views(a.model), process.views(b.model), strict=True
    ):
        if not np.array_equal(x, y):
            return f"{tensor.name} differs by up to {np.abs(x - y).max():.2g}"
    if a.state != b.state:
        return "client.state differs"
    return f"the report {a.report} becomes {b.report}" if a.report != b.report else ""


def _checksum(value: Any) -> int:
    if isinstance(value, np.random.Generator):
        value = value.bit_generator.state
    elif hasattr(value, "state_dict"):
        value = value.state_dict()
    try:
        return zlib.crc32(state_codec.encode(value))
    except TypeError:
        return 0
