"""Aggregation rules: functions that make the next model from the updates of a window."""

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
    """The updates of a window, in the order of their arrival.

    Everything has one entry an update. It belongs to weir, and is valid during the call.
    """

    delta: NDArray[Any]
    """How each update would change the model: a row of `delta` has as many numbers as the model.
    For statistics, such as BatchNorm's, `model + delta[i]` is the client's value."""
    client: NDArray[np.int64]
    """Whose update it is."""
    samples: NDArray[np.int64]
    """Size of the client's data set."""
    staleness: NDArray[np.int64]
    """Number of versions that were made since the one from which the client started."""
    weight: NDArray[np.float64]
    """What weir would multiply the update by: `aggregate.weights` times the discount for staleness.
    Without a rule the next model is `model + updates.weight @ updates.delta`."""
    report: list[Report]
    """What the trainer returned."""
    part: dict[str, slice]
    """Where each tensor lies: `model[updates.part["bias"]]`. This has one entry a tensor."""

    run: Run
    """The run, with its number of clients. This is one for all updates."""

    def __init__(
        self, delta: NDArray[Any], part: dict[str, slice], run: Run, message: dict[str, Any]
    ) -> None:
        """`message` has a list for each property."""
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
"""Gets the model as a vector, the updates, and a dict for whatever it has to remember. Returns the
next model."""


class Combiner:
    """Calls a rule with what lies in shared memory."""

    def __init__(self, rule: Rule, memory: int, layout: Layout, run: Run) -> None:
        """`memory` is a descriptor."""
        self._rule = rule
        self._memory = memory
        self._run = run
        self._shared = mmap.mmap(memory, 1)
        self._layout = layout
        # Statistics follow the parameters.
        self._trained = next((t.at for t in layout.tensors if t.role != "param"), layout.dim)
        self._warned = False

    def combine(self, vector: NDArray[Any], message: dict[str, Any], kept: bytearray) -> bytes:
        """Replaces the model in a slot by the next one, and returns what the rule remembers."""
        updates = message["updates"]
        count, dim = len(updates["client"]), updates.get("dim", self._trained)
        model = vector[:dim]
        end = updates["at"] + count * model.nbytes
        if end > len(self._shared):
            self._shared = mmap.mmap(self._memory, end)
        delta = np.frombuffer(self._shared, model.dtype, count * dim, updates["at"])
        delta = delta.reshape(count, dim)
        if dim == self._trained:
            return self._call(model, delta, updates, kept)
        before = model.copy()
        try:
            return self._call(model, delta, updates, bytearray(kept))
        except Exception as error:
            # Rules got no statistics up to release 0.2.0, and may rely on the parameters' number.
            model[:] = before
            try:
                after = self._call(model[: self._trained], delta[:, : self._trained], updates, kept)
            except Exception:
                raise error from error.__cause__
            if not self._warned:
                self._warned = True
                print(
                    f"{_name(self._rule)} fails on a model with statistics ({error}): "
                    "it gets only the parameters, and the statistics are averaged",
                    file=sys.stderr,
                )
            return after

    def _call(
        self, model: NDArray[Any], delta: NDArray[Any], updates: dict[str, Any], kept: bytearray
    ) -> bytes:
        tensors = [t for t in self._layout.tensors if t.role == "param" or t.at < len(model)]
        part = {t.name: slice(t.at, t.at + t.size) for t in tensors}
        memory = state.decode(kept) if kept else {}
        answer = self._rule(model, Updates(delta, part, self._run, updates), memory)
        after = state.encode(memory, "state") if memory else b""  # it may have views of the slot
        model[:] = self._check(answer, model)
        begins = [*(t.at for t in tensors[1:]), len(model)]
        for tensor, begin in zip(tensors, begins, strict=True):
            model[tensor.at + tensor.size : begin] = 0
        return after

    def _check(self, answer: Any, model: NDArray[Any]) -> NDArray[Any]:
        name = _name(self._rule)
        if answer is None:
            raise TypeError(f"{name} returned None: return the next model")
        result = np.asarray(answer)
        if result.shape != model.shape or result.dtype.kind != "f":
            raise ValueError(
                f"{name} returned {result.dtype} of shape {result.shape}: "
                f"the model is {model.dtype} of shape {model.shape}"
            )
        return result


def _name(rule: Rule) -> str:
    code = getattr(rule, "__code__", None)
    if code is None:
        return repr(rule)
    return f"{rule.__name__} ({os.path.basename(code.co_filename)}, line {code.co_firstlineno})"
