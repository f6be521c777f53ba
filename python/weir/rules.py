"""Custom aggregation rules: functions that compute the next model from a window's updates."""

from __future__ import annotations

import mmap
import os
import sys
from collections.abc import Callable
from typing import Any

import numpy as np
from numpy.typing import NDArray

from weir import state
from weir.layout import Layout
from weir.trainer import Report, Run


class Updates:
    """The updates in a window (the aggregation buffer), in order of arrival.

    All attributes except `part` and `run` have one entry per update. The data belongs to weir, and
    is valid only during the call of the aggregation function.
    """

    delta: NDArray[Any]
    """How each update would change the model: a row of `delta` has as many numbers as the model.
    For statistics, such as BatchNorm's, `model + delta[i]` is the client's value."""
    client: NDArray[np.int64]
    """The client that sent each update."""
    samples: NDArray[np.int64]
    """Size of the client's data set."""
    staleness: NDArray[np.int64]
    """Number of versions committed since the version from which the client started."""
    weight: NDArray[np.float64]
    """Aggregation weight of each update: `aggregate.weights` times the staleness discount.
    Without a rule the next model is `model + updates.weight @ updates.delta`."""
    report: list[Report]
    """The report that the trainer returned with each update."""
    part: dict[str, slice]
    """Each tensor's slice of the model vector, by name: `model[updates.part["bias"]]`."""

    run: Run
    """The run's settings, such as its number of clients."""

    def __init__(
        self, delta: NDArray[Any], part: dict[str, slice], run: Run, message: dict[str, Any]
    ) -> None:
        """Wraps the updates of a window. weir creates this object for the rule.

        Args:
            delta: The updates, one per row.
            part: Each tensor's slice of the model vector.
            run: The run's settings.
            message: The updates' metadata, as one list per attribute.

        """
        self.delta, self.part, self.run = delta, part, run
        self.client = np.array(message["client"], np.int64)
        self.samples = np.array(message["samples"], np.int64)
        self.staleness = np.array(message["staleness"], np.int64)
        self.weight = np.array(message["weight"], np.float64)
        self.report = [Report(**r) for r in message["report"]]

    def __len__(self) -> int:
        """Returns the number of updates."""
        return len(self.delta)


Rule = Callable[[NDArray[Any], Updates, dict[str, Any]], NDArray[Any]]
"""An aggregation function. It receives the model as a vector, the updates, and a dict of state that
persists between calls. It returns the next model."""


class Combiner:
    """Calls an aggregation function on the model and updates in shared memory."""

    def __init__(self, rule: Rule, memory: int, layout: Layout, run: Run) -> None:
        """Maps the shared memory.

        Args:
            rule: The aggregation function.
            memory: File descriptor of the shared memory.
            layout: The layout of the model vector.
            run: The run's settings.

        """
        self._rule = rule
        self._memory = memory
        self._run = run
        self._shared = mmap.mmap(memory, 1)
        self._layout = layout
        # Statistics follow the parameters.
        self._parameter_dim = next((t.at for t in layout.tensors if t.role != "param"), layout.dim)
        self._warned = False

    def combine(self, vector: NDArray[Any], message: dict[str, Any], kept: bytearray) -> bytes:
        """Overwrites the model with the next one, and returns the rule's encoded state.

        Args:
            vector: The flat parameter vector.
            message: The `combine` message from weir.
            kept: The rule's encoded state from the previous call.

        """
        updates = message["updates"]
        count, dim = len(updates["client"]), updates.get("dim", self._parameter_dim)
        model = vector[:dim]
        end = updates["at"] + count * model.nbytes
        if end > len(self._shared):
            self._shared = mmap.mmap(self._memory, end)
        delta = np.frombuffer(self._shared, model.dtype, count * dim, updates["at"])
        delta = delta.reshape(count, dim)
        if dim == self._parameter_dim:
            return self._call_rule(model, delta, updates, kept)
        before = model.copy()
        try:
            return self._call_rule(model, delta, updates, bytearray(kept))
        except Exception as error:
            # Rules written for 0.2.0 or earlier may assume a vector without statistics.
            model[:] = before
            try:
                after = self._call_rule(
                    model[: self._parameter_dim], delta[:, : self._parameter_dim], updates, kept
                )
            except Exception:
                raise error from error.__cause__
            if not self._warned:
                self._warned = True
                print(
                    f"{_describe_rule(self._rule)} fails on a model with statistics ({error}): "
                    "it gets only the parameters, and the statistics are averaged",
                    file=sys.stderr,
                )
            return after

    def _call_rule(
        self, model: NDArray[Any], delta: NDArray[Any], updates: dict[str, Any], kept: bytearray
    ) -> bytes:
        tensors = [t for t in self._layout.tensors if t.role == "param" or t.at < len(model)]
        part = {t.name: slice(t.at, t.at + t.size) for t in tensors}
        memory = state.decode(kept) if kept else {}
        answer = self._rule(model, Updates(delta, part, self._run, updates), memory)
        after = state.encode(memory, "state") if memory else b""  # it may have views of the slot
        model[:] = self._check_result(answer, model)
        begins = [*(t.at for t in tensors[1:]), len(model)]
        for tensor, begin in zip(tensors, begins, strict=True):
            model[tensor.at + tensor.size : begin] = 0
        return after

    def _check_result(self, answer: Any, model: NDArray[Any]) -> NDArray[Any]:
        name = _describe_rule(self._rule)
        if answer is None:
            raise TypeError(f"{name} returned None: return the next model")
        result = np.asarray(answer)
        if result.shape != model.shape or result.dtype.kind != "f":
            raise ValueError(
                f"{name} returned {result.dtype} of shape {result.shape}: "
                f"the model is {model.dtype} of shape {model.shape}"
            )
        return result


def _describe_rule(rule: Rule) -> str:
    code = getattr(rule, "__code__", None)
    if code is None:
        return repr(rule)
    return f"{rule.__name__} ({os.path.basename(code.co_filename)}, line {code.co_firstlineno})"
