"""Custom client selection: functions that choose the clients that train next."""

from __future__ import annotations

import mmap
from collections.abc import Callable, Mapping
from functools import cached_property
from typing import Any

import numpy as np
from numpy.typing import ArrayLike, NDArray

from weir._protocol import state_codec
from weir._protocol.notices import describe_function
from weir._protocol.seeds import seed_everything

_IDLE, _PRESENT, _SAMPLES, _ROUNDS, _VERSION, _LOSS, _RMS, _DURATION, _FIXED_COLUMNS = range(9)


class Clients:
    """The table of a run's clients, as a selection function sees it.

    Each column is an array with one entry per client. NaN marks a value that is not known yet. The
    data belongs to weir, and is valid only during the call.
    """

    loss: NDArray[np.float64]
    """Training loss of each client's last round."""
    rms: NDArray[np.float64]
    """Root mean square of the samples' losses in that round."""
    duration: NDArray[np.float64]
    """Seconds from that round's assignment to its arrival. Before it, the simulated time."""
    newest: int
    """Number of the newest model version."""
    call: int
    """Number of this call in the run, from 1."""
    args: Mapping[str, Any]
    """`selection.args` of the config."""

    def __init__(
        self, table: NDArray[np.float64], message: dict[str, Any], args: Mapping[str, Any]
    ) -> None:
        """Wraps the table. weir creates this object for the function.

        Args:
            table: The columns, one per row of the array.
            message: The `select` message from weir.
            args: The function's hyperparameters.

        """
        self._table, self._message, self.args = table, message, args
        self.loss, self.rms, self.duration = table[_LOSS], table[_RMS], table[_DURATION]
        self.newest, self.call = message["version"], message["table"]["call"]

    def __len__(self) -> int:
        """Returns the number of clients."""
        return len(self.loss)

    @cached_property
    def idle(self) -> NDArray[np.bool_]:
        """Whether each client can start a round now. Only these clients may be chosen."""
        return np.array(self._table[_IDLE], np.bool_)

    @cached_property
    def present(self) -> NDArray[np.bool_]:
        """Whether each client is connected."""
        return np.array(self._table[_PRESENT], np.bool_)

    @cached_property
    def samples(self) -> NDArray[np.int64]:
        """Size of each client's data set."""
        return np.array(self._table[_SAMPLES], np.int64)

    @cached_property
    def rounds(self) -> NDArray[np.int64]:
        """How often each client has been chosen."""
        return np.array(self._table[_ROUNDS], np.int64)

    @cached_property
    def version(self) -> NDArray[np.int64]:
        """The newest version when each client was last chosen; -1 if it never was."""
        return np.array(self._table[_VERSION], np.int64)

    @cached_property
    def metrics(self) -> Mapping[str, NDArray[np.float64]]:
        """A column for each metric that the trainer reports with a round, by name."""
        names = self._message["table"].get("metrics") or ()
        metrics = _Metrics(zip(names, self._table[_FIXED_COLUMNS:], strict=True))
        if not names and np.isnan(self.loss).all():
            metrics.before_first_update = np.full(len(self), np.nan)
        return metrics

    @cached_property
    def rng(self) -> np.random.Generator:
        """A generator for this call: `numpy.random.default_rng([seed, call])`."""
        return np.random.default_rng([int(self._message["seed"]), self.call])


class _Metrics(dict[str, NDArray[np.float64]]):
    """The reported metrics. Their names are unknown until an update has arrived."""

    before_first_update: NDArray[np.float64] | None = None

    def __missing__(self, name: str) -> NDArray[np.float64]:
        if self.before_first_update is None:
            raise KeyError(f"no client has reported the metric {name}, only {list(self)}")
        return self.before_first_update.copy()


Select = Callable[[Clients, int, dict[str, Any]], ArrayLike]
"""A selection function. It receives the clients, the largest number to choose, and a dict of state
that persists between calls. It returns clients' numbers, or a float weight for every client."""


class Selector:
    """Calls a selection function on the table in shared memory, and checks its result."""

    def __init__(self, function: Select, memory: int, args: Mapping[str, Any]) -> None:
        """Creates a selector.

        Args:
            function: The selection function.
            memory: File descriptor of the shared memory.
            args: The function's hyperparameters.

        """
        self._function, self._memory, self._args = function, memory, args
        self._table: NDArray[np.float64] = np.empty((0, 0))

    def select(self, message: dict[str, Any], kept: bytearray) -> tuple[dict[str, Any], bytes]:
        """Returns the fields of `selected`, and the function's encoded state.

        Args:
            message: The `select` message from weir.
            kept: The function's encoded state from the previous call.

        """
        request = message["table"]
        clients = Clients(self._map_table(request), message, self._args)
        state = state_codec.decode(kept) if kept else {}
        seed_everything((int(message["seed"]) * 1_000_003 + clients.call) % 2**63)
        answer = self._function(clients, request["count"], state)
        if answer is None:
            raise self._refuse("None", "return the chosen clients")
        result = np.asarray(list(answer) if isinstance(answer, set | range) else answer)
        if result.dtype.kind == "f" and result.size:
            fields = self._draw_clients(result, clients, request["count"])
        else:
            fields = {"chosen": self._check_clients(result, request["count"])}
        if not fields["chosen"] and not request["may_wait"]:
            raise self._refuse("no idle client", "choose at least one while none is training")
        return fields, state_codec.encode(state, "state") if state else b""

    def _map_table(self, request: dict[str, Any]) -> NDArray[np.float64]:
        shape = _FIXED_COLUMNS + len(request.get("metrics") or ()), request["clients"]
        if shape != self._table.shape:
            count = shape[0] * shape[1]
            shared = mmap.mmap(self._memory, request["at"] + 8 * count)
            self._table = np.frombuffer(shared, np.float64, count, request["at"]).reshape(shape)
        return self._table

    def _check_clients(self, result: NDArray[Any], count: int) -> list[int]:
        idle = self._table[_IDLE]
        if result.dtype.kind == "b" and result.shape == idle.shape:
            result = np.flatnonzero(result)
        if result.size and (result.dtype.kind not in "iu" or result.ndim > 1):
            what = f"{result.dtype} of shape {result.shape}"
            raise self._refuse(what, "return a list of clients, or a float for each client")
        chosen: list[int] = result.ravel().tolist()
        if len(chosen) > count:
            hint = "; weights must be floats" if len(chosen) == len(idle) else ""
            raise self._refuse(f"{len(chosen)} clients", f"return at most count, {count}{hint}")
        for client in chosen:
            if not 0 <= client < len(idle):
                raise self._refuse(f"the client {client}", f"the run has 0 to {len(idle) - 1}")
            if not idle[client]:
                raise self._refuse(f"the client {client}", "it is not idle; see clients.idle")
        if len(set(chosen)) < len(chosen):
            raise self._refuse(str(chosen), "choose each client at most once")
        return chosen

    def _draw_clients(self, weights: NDArray[Any], clients: Clients, count: int) -> dict[str, Any]:
        """Draws idle clients without replacement, in proportion to their weights."""
        idle = np.flatnonzero(self._table[_IDLE])
        if weights.shape != (len(clients),):
            what = f"floats of shape {weights.shape}"
            raise self._refuse(what, f"return a weight for each of the {len(clients)} clients")
        scores = weights[idle].astype(np.float64)
        if len(wrong := idle[~(np.isfinite(scores) & (scores >= 0))]):
            what = f"the weight {weights[wrong[0]]} for the client {wrong[0]}"
            raise self._refuse(what, "a weight is finite, and not negative")
        if not scores.any():
            return {"chosen": []}
        shares = scores / scores.max()  # their sum cannot overflow
        shares /= shares.sum()
        count = min(count, int(np.count_nonzero(shares)))
        drawn = clients.rng.choice(len(idle), count, replace=False, p=shares)
        return {
            "chosen": idle[drawn].tolist(),
            "scores": scores[drawn].tolist(),
            "probabilities": shares[drawn].tolist(),
        }

    def _refuse(self, what: str, remedy: str) -> ValueError:
        return ValueError(f"{describe_function(self._function)} returned {what}: {remedy}")
