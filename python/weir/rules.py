"""Custom aggregation rules: functions that compute the next model from a window's updates."""

from __future__ import annotations

import builtins
import io
import logging
import mmap
import os
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, redirect_stdout
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from weir._protocol import semantics, state_codec
from weir._protocol.layout import Layout, Tensor
from weir._protocol.notices import describe_function, warn
from weir._protocol.seeds import seed_everything
from weir.trainer import Report, Run


class Updates:
    """The updates in a window (the aggregation buffer), in order of arrival.

    All attributes except `part`, `run`, `args` and `discount` have one entry per update. The data
    belongs to weir, and is valid only during the call of the aggregation function.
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
    args: Mapping[str, Any]
    """`aggregate.args` of the config."""
    discount: str
    """The `staleness.kind` whose discount `weight` includes; `constant` if there is none."""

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
        self.args = message.get("args") or {}
        self.discount = message.get("discount") or "constant"

    def __len__(self) -> int:
        """Returns the number of updates."""
        return len(self.delta)


class _WatchedUpdates(Updates):
    """Updates with a discount, which note the attributes that a rule reads."""

    def __getattribute__(self, name: str) -> Any:
        object.__getattribute__(self, "__dict__").setdefault("_read", set()).add(name)
        return object.__getattribute__(self, name)

    def is_discounted_twice(self) -> bool:
        """Returns whether the rule seems to apply its own discount to weights that have one."""
        read = self.__dict__["_read"]
        return {"staleness", "weight"} <= read and "discount" not in read


Rule = Callable[[NDArray[Any], Updates, dict[str, Any]], NDArray[Any]]
"""An aggregation function. It receives the model as a vector, the updates, and a dict of state that
persists between calls. It returns the next model."""


_STATISTICS_KEY = "weir.statistics"  # in a rule's state: that of its calls for the statistics


class _Window(NamedTuple):
    """The arguments of one call of an aggregation function."""

    model: NDArray[Any]
    delta: NDArray[Any]
    updates: dict[str, Any]
    seed: int | None  # None leaves the random generators as they are


class Combiner:
    """Calls an aggregation function on the model and updates in shared memory.

    Statistics can be far larger than parameters, and would dominate a norm or a distance. So the
    function computes the parameters without them, unless it asks for them. A second call on the
    whole model, with a state of its own, gives the statistics. No single call can replace the two:
    a rule that clips needs the first, and a median that protects the statistics needs the second.
    """

    def __init__(
        self,
        rule: Rule,
        memory: int,
        layout: Layout,
        run: Run,
        rules: int = semantics.NEWEST,
        args: Mapping[str, Any] | None = None,
    ) -> None:
        """Maps the shared memory.

        Args:
            rule: The aggregation function.
            memory: File descriptor of the shared memory.
            layout: The layout of the model vector.
            run: The run's settings.
            rules: The run's semantics version.
            args: The function's hyperparameters.

        """
        self._rule, self._args = rule, args
        self._separates = rules in semantics.SEPARATE_STATISTICS
        self._memory = memory
        self._run = run
        self._shared = mmap.mmap(memory, 1)
        self._layout = layout
        # Statistics follow the parameters.
        self._parameter_dim = next((t.at for t in layout.tensors if t.role != "param"), layout.dim)
        self._warned = self._has_announced_discount = False

    def combine(self, vector: NDArray[Any], message: dict[str, Any], kept: bytearray) -> bytes:
        """Overwrites the model with the next one, and returns the rule's encoded state.

        Args:
            vector: The flat parameter vector.
            message: The `combine` message from weir.
            kept: The rule's encoded state from the previous call.

        """
        updates = message["updates"] | {"args": self._args}
        count, dim = len(updates["client"]), updates.get("dim", self._parameter_dim)
        model = vector[:dim]
        end = updates["at"] + count * model.nbytes
        if end > len(self._shared):
            self._shared = mmap.mmap(self._memory, end)
        flat = np.frombuffer(self._shared, model.dtype, count * dim, updates["at"])
        delta = flat.reshape(count, dim)
        window = _Window(model, delta, updates, self._run.seed + message["version"])
        with_statistics = getattr(self._rule, "with_statistics", None)
        if dim == self._parameter_dim or with_statistics is True:
            return self._call_once(window, kept)
        if with_statistics is False:
            return self._call_once(self._cut_statistics(window), kept)
        if self._separates:
            return self._call_twice(window, kept)
        return self._call_with_one_state(window, kept)

    def _call_once(self, window: _Window, kept: bytearray) -> bytes:
        memory = _decode_state(kept)
        answer = self._call_rule(window, memory)
        after = _encode_state(memory)  # before the write: it may view the slot
        self._write_result(window.model, answer)
        return after

    def _call_twice(self, window: _Window, kept: bytearray) -> bytes:
        memory = _decode_state(kept)
        second_memory = memory.pop(_STATISTICS_KEY, None)
        cut = self._cut_statistics(window)
        try:
            # The copies keep a rule that writes into its arguments from changing the next call's.
            parameters = self._call_rule(
                cut._replace(model=cut.model.copy(), delta=cut.delta.copy()), memory
            )
        except Exception as error:
            # A rule asks for the statistics by looking one up, or by never having worked without.
            if second_memory is not None and not self._is_missing_statistic(error):
                raise
            return self._call_once(window, kept)
        parameters, second_memory = parameters.copy(), second_memory or {}
        try:
            with _discard_logs():  # the rule has written its lines for this version
                answer = self._call_rule(window._replace(model=window.model.copy()), second_memory)
        except Exception as error:
            answer, second_memory = window.model, {}  # weir averages unchanged statistics
            self._warn_of_averaging(error)
        after = _encode_state(memory | {_STATISTICS_KEY: second_memory})
        self._write_result(window.model, np.concatenate([parameters, answer[len(parameters) :]]))
        return after

    def _call_with_one_state(self, window: _Window, kept: bytearray) -> bytes:
        before = window.model.copy()
        try:
            return self._call_once(window, kept)
        except Exception as error:
            window.model[:] = before
            try:
                after = self._call_once(self._cut_statistics(window)._replace(seed=None), kept)
            except Exception:
                raise error from error.__cause__
            self._warn_of_averaging(error)
            return after

    def _cut_statistics(self, window: _Window) -> _Window:
        dim = self._parameter_dim
        return window._replace(model=window.model[:dim], delta=window.delta[:, :dim])

    def _is_missing_statistic(self, error: Exception) -> bool:
        names = [(t.name,) for t in self._layout.tensors if t.role != "param"]
        return isinstance(error, KeyError) and error.args in names

    def _warn_of_averaging(self, error: Exception) -> None:
        if not self._warned:
            self._warned = True
            print(
                f"{describe_function(self._rule)} fails on a model with statistics ({error}): "
                "it gets only the parameters, and the statistics are averaged",
                file=sys.stderr,
            )

    def _list_tensors(self, model: NDArray[Any]) -> list[Tensor]:
        return [t for t in self._layout.tensors if t.role == "param" or t.at < len(model)]

    def _call_rule(self, window: _Window, memory: dict[str, Any]) -> NDArray[Any]:
        part = {t.name: slice(t.at, t.at + t.size) for t in self._list_tensors(window.model)}
        if window.seed is not None:
            seed_everything(window.seed)
        discount = window.updates.get("discount") or "constant"
        is_watched = discount != "constant" and not self._has_announced_discount
        kind = _WatchedUpdates if is_watched else Updates
        updates = kind(window.delta, part, self._run, window.updates)
        answer = self._rule(window.model, updates, memory)
        if isinstance(updates, _WatchedUpdates) and updates.is_discounted_twice():
            self._has_announced_discount = True
            warn(
                "double_discount",
                f"staleness.kind {discount} has already discounted the weights that "
                f"{describe_function(self._rule)} reads beside the staleness: if the rule has its "
                "own discount, set staleness.kind to constant",
            )
        return self._check_result(answer, window.model)

    def _write_result(self, model: NDArray[Any], result: NDArray[Any]) -> None:
        model[:] = result
        tensors = self._list_tensors(model)
        begins = [*(t.at for t in tensors[1:]), len(model)]
        for tensor, begin in zip(tensors, begins, strict=True):
            model[tensor.at + tensor.size : begin] = 0

    def _check_result(self, answer: Any, model: NDArray[Any]) -> NDArray[Any]:
        name = describe_function(self._rule)
        if answer is None:
            raise TypeError(f"{name} returned None: return the next model")
        result = np.asarray(answer)
        if result.shape != model.shape or result.dtype.kind != "f":
            raise ValueError(
                f"{name} returned {result.dtype} of shape {result.shape}: "
                f"the model is {model.dtype} of shape {model.shape}"
            )
        return result


@contextmanager
def _discard_logs() -> Iterator[None]:
    """Discards what is printed, logged, or appended to a file that is opened meanwhile."""
    open_file, disabled_level = builtins.open, logging.root.manager.disable

    def open_unless_appending(file: Any, mode: str = "r", *more: Any, **named: Any) -> Any:
        is_log = "a" in mode and "+" not in mode and not isinstance(file, int)
        return open_file(os.devnull if is_log else file, mode, *more, **named)

    builtins.open = io.open = open_unless_appending
    logging.disable()
    try:
        with redirect_stdout(io.StringIO()):
            yield
    finally:
        builtins.open = io.open = open_file
        logging.disable(disabled_level)


def _decode_state(kept: bytearray) -> dict[str, Any]:
    # A copy, since a rule may write into it.
    return state_codec.decode(bytearray(kept)) if kept else {}


def _encode_state(memory: dict[str, Any]) -> bytes:
    return state_codec.encode(memory, "state") if memory else b""
