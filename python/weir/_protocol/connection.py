"""A program's connection to weir, which encodes every message of trainer/PROTOCOL.md."""

from __future__ import annotations

import json
import math
import mmap
import os
import platform
import sys
import traceback
from collections.abc import Callable, Mapping
from types import TracebackType
from typing import Any

import numpy as np
from numpy.typing import NDArray

from weir._protocol.layout import Layout
from weir._protocol.notices import UnsupportedError, take_findings
from weir._protocol.wire import Wire
from weir.trainer import Report

Metrics = Mapping[str, float | None]
Handler = Callable[[dict[str, Any], bytearray], None]

_PACKAGE_FOLDER = os.path.dirname(os.path.dirname(__file__))
_NO_SLOT = -1  # a failure that answers no request ends the run


class Connection:
    """The messages and the shared memory of a `Trainer`, a joined script or a Flower app."""

    def __init__(self, wire: Wire | None, memory: int) -> None:
        """Opens the protocol with `hello`.

        Args:
            wire: The socket. A rank other than 0 has none, and sends nothing.
            memory: File descriptor of the shared memory.

        """
        self.wire = wire
        self.memory = memory
        self._cancel_flags: list[Any] = []
        self._step_counts: list[Any] = []
        self._takes_notices = False
        loaded = [name for name in ("weir", "numpy", "torch", "jax") if name in sys.modules]
        self._send(
            op="hello",
            protocol=1,
            language=f"Python {platform.python_version()}",
            libraries={name: str(sys.modules[name].__version__) for name in loaded},
            vectors="shared",
            personal=True,
            statistics=True,
        )

    def _send(self, state: bytes = b"", **message: Any) -> None:
        if "slot" in message and (findings := take_findings()):
            message["findings"] = findings
        if self.wire is not None:
            self.wire.send(state, **message)

    def receive(self) -> tuple[dict[str, Any], bytearray]:
        """Returns weir's next message and the state that follows it; empty without a socket."""
        message, state = ({}, bytearray()) if self.wire is None else self.wire.receive()
        self._takes_notices |= bool(message.get("notices"))
        return message, state

    def map_memory(self, message: dict[str, Any], layout: Layout) -> list[NDArray[Any]]:
        """Returns the vector in each slot of the shared memory.

        Args:
            message: The `memory` message from weir.
            layout: The layout of the model vector.

        """
        shared = mmap.mmap(self.memory, message["bytes"])
        flags = np.frombuffer(shared, np.uint8)
        self._cancel_flags = [flags[at : at + 1] for at in message.get("cancel") or ()]
        self._step_counts = [np.frombuffer(shared, "<u4", 2, at) for at in message.get("steps", ())]
        return [np.frombuffer(shared, layout.dtype, layout.dim, at) for at in message["slots"]]

    def cancel_flag(self, slot: int) -> Any:
        """Returns a byte that becomes nonzero when a slot's round is cancelled, or None.

        Args:
            slot: Index of the slot.

        """
        return self._cancel_flags[slot] if self._cancel_flags else None

    def show_steps(self, done: int, planned: int) -> None:
        """Lets weir see how far a script's round has come.

        The counts go into every slot: during an overlap, weir reads that of the next request.

        Args:
            done: The optimiser steps that the round has taken.
            planned: The steps that it will have.

        """
        for counts in self._step_counts:
            counts[0], counts[1] = done % 2**32, planned % 2**32

    def send_description(
        self, layout: Layout, metrics: Mapping[str, str] | None, **fields: Any
    ) -> None:
        """Sends `describe`.

        Args:
            layout: The layout of the model vector.
            metrics: Which direction of each metric is better; None if the program only aggregates.
            **fields: The other fields of the message.

        """
        if metrics is not None:
            fields["metrics"] = _encode_directions(metrics)
        self._send(op="describe", **layout.describe(), **fields)

    def send_start(self, slot: int) -> None:
        """Says that a slot holds the initial model.

        Args:
            slot: Index of the slot.

        """
        self._send(op="started", slot=slot)

    def send_report(self, slot: int, report: Report, state: bytes, **fields: Any) -> None:
        """Ends a round.

        Args:
            slot: Index of the slot that holds the trained model.
            report: What the round has measured.
            state: The client's encoded state; may be empty.
            **fields: The other fields of `done`.

        """
        if report.metrics:
            fields["metrics"] = _encode_metrics(report.metrics)
        if findings := take_findings():
            fields["findings"] = findings
        # This is the only frequent message, so it is formatted by hand: json takes twice as long.
        more = f"{json.dumps(fields)[1:-1]}," if fields else ""
        if report.loss is not None:  # 0 would look like a perfect loss
            more += f'"loss":{_json_number(report.loss)},'
        if report.ess:
            more += f'"ess":{_json_number(report.ess)},'
        if self.wire is not None:
            self.wire.write(
                f'{{"op":"done","slot":{slot},{more}"rms":{_json_number(report.rms)},'
                f'"samples":{int(report.samples)},"steps":{int(report.steps)},"state":{len(state)}}}',
                state,
            )

    def send_findings(self) -> None:
        """Passes on warnings at once, where no reply can be expected."""
        if self._takes_notices and (findings := take_findings()):
            self._send(op="notice", findings=findings)

    def send_phase(self, phase: str) -> None:
        """Tells weir what a prepared script begins to do: training, validating or saving."""
        if self._takes_notices:
            self._send(op="notice", phase=phase)

    def send_evaluation(self, slot: int, metrics: Metrics) -> None:
        """Answers `evaluate`.

        Args:
            slot: Index of the slot.
            metrics: The values by name; None for one that was not measured.

        """
        self._send(op="measured", slot=slot, metrics=_encode_metrics(metrics))

    def send_validation(self, slot: int, metrics: Metrics, samples: int) -> None:
        """Answers `validate`.

        Args:
            slot: Index of the slot.
            metrics: The values by name; None for one that was not measured.
            samples: The weight of the metrics.

        """
        self._send(op="validated", slot=slot, metrics=_encode_metrics(metrics), samples=samples)

    def send_aggregate(self, slot: int, state: bytes) -> None:
        """Answers `combine`.

        Args:
            slot: Index of the slot that holds the next model.
            state: The aggregation function's encoded state.

        """
        self._send(state, op="combined", slot=slot)

    def send_selection(self, slot: int, fields: Mapping[str, Any], state: bytes) -> None:
        """Answers `select`.

        Args:
            slot: Index of the slot.
            fields: The chosen clients, and their scores and probabilities if they were drawn.
            state: The selection function's encoded state.

        """
        self._send(state, op="selected", slot=slot, **fields)

    def send_finished(self, slot: int, error: str | None = None) -> None:
        """Answers `finish`.

        Args:
            slot: Index of the slot.
            error: Why the run's model lacks a part of the program's training, if it does.

        """
        fields: dict[str, Any] = {"error": error} if error else {}
        self._send(op="finished", slot=slot, **fields)

    def send_error(self, slot: int, error: BaseException, **fields: Any) -> None:
        """Reports an error to weir, which decides whether the run continues.

        Args:
            slot: Index of the slot of the failed request.
            error: The exception.
            **fields: The other fields of `failed`.

        """
        if isinstance(error, UnsupportedError):
            self._send(op="failed", slot=_NO_SLOT, error=str(error))
            return
        what, details = explain_error(error)
        self._send(op="failed", slot=slot, error=what, traceback=details, **fields)


def dispatch(handlers: Mapping[str, Handler], message: dict[str, Any], state: bytearray) -> None:
    """Calls the handler of a message.

    Args:
        handlers: The handlers by the messages' `op`.
        message: The message from weir.
        state: The state that follows it.

    """
    if message["op"] not in handlers:
        raise ValueError(
            f"weir sent {message['op']!r}: this package is older than the program weir"
        )
    handlers[message["op"]](message, state)


def check_round_metrics(metrics: Metrics, reporter: str) -> None:
    """Raises an error unless every metric of a round is a number or None.

    Args:
        metrics: The values by name.
        reporter: The start of the error message.

    """
    for name, value in metrics.items():
        if value is not None and not hasattr(value, "__float__"):
            raise TypeError(f"{reporter} reports {name}={value!r}: a metric is a number, or None")


def stated_size(samples: int | None) -> int:
    """Checks the size that a client states after a round.

    Args:
        samples: What the user's `samples` returned.

    """
    if samples is None or samples < 1:
        raise ValueError(f"samples is {samples} after a round: return the client's size by then")
    return int(samples)


def explain_error(error: BaseException) -> tuple[str, str]:
    """Returns an error with its place in the user's code, and its traceback.

    Args:
        error: The exception.

    """
    what = "".join(traceback.format_exception_only(error)).strip()
    stack = error.__traceback__  # skip this package's frames, up to the call of the trainer
    while stack and stack.tb_frame.f_code.co_filename.startswith(_PACKAGE_FOLDER):
        stack = stack.tb_next
    details = "".join(traceback.format_exception(type(error), error, stack))
    return _user_code_location(stack) + what, details


def _user_code_location(stack: TracebackType | None) -> str:
    """Returns the innermost line that is the user's own, not a library's: `train.py:15: `."""
    for frame in reversed(traceback.extract_tb(stack)):
        path = frame.filename
        if os.path.isfile(path) and not path.startswith((sys.prefix, sys.base_prefix)):
            return f"{os.path.basename(path)}:{frame.lineno}: "
    return ""


def _json_number(value: float) -> str:
    return repr(float(value)) if math.isfinite(value) else "null"


def _encode_metrics(metrics: Metrics) -> dict[str, float | None]:
    """Omits metrics that were not measured. NaN and infinities become null, which weir handles."""
    measured = {name: float(value) for name, value in metrics.items() if value is not None}
    return {name: value if math.isfinite(value) else None for name, value in measured.items()}


def _encode_directions(metrics: Mapping[str, str]) -> list[dict[str, Any]]:
    if not hasattr(metrics, "items"):
        raise TypeError(f'metrics is {metrics!r}: must be a dict, such as {{"accuracy": "up"}}')
    for name, better in metrics.items():
        if better not in ("up", "down", "neither"):
            raise ValueError(
                f'the metric {name} is better {better!r}: must be "up", "down" or "neither"'
            )
    return [
        {"name": name, "larger": better == "up"}
        | ({"neutral": True} if better == "neither" else {})
        for name, better in metrics.items()
    ]
