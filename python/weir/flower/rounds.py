"""Keeps a live ServerApp's rounds in step with weir's versions.

The ServerApp's thread calls `train`, which returns when weir has the round's version. The trainers'
requests, each on a thread of its own, tell it so, and wait until the ServerApp has evaluated that
version and has configured its next round.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any, NamedTuple

from weir._protocol.notices import ClientFinishedError, UnsupportedError
from weir.flower.replies import Arrays

_MAX_KEPT_ROUNDS = 256  # of instructions, for asynchronous clients that start from an old version


class Settings(NamedTuple):
    """What the live ServerApp must know of the run's config."""

    rounds: int
    versions_per_round: int
    exact: bool
    """Whether the run is synchronous and lossless, so that it equals Flower's."""
    combines: bool
    """Whether the strategy aggregates, and not weir."""
    trains_all: bool
    """Whether weir gives every client a round in every version."""
    has_start: bool
    is_simulated: bool


class Result(NamedTuple):
    """What a ClientApp has made of a message."""

    content: Any
    """The reply's RecordDict, or None after an error."""
    error: str = ""
    state: bytes = b""


class Closing(NamedTuple):
    """The end of a round."""

    round: int
    version: int
    model: Arrays | None
    """weir's version, unless the strategy computes it."""
    results: list[tuple[int, Result]]


class Rounds:
    """The state that the ServerApp's thread shares with the trainers' requests."""

    def __init__(self, settings: Settings) -> None:
        """Starts before the initial model's evaluation.

        Args:
            settings: The run's settings.

        """
        self.settings = settings
        self.changed = threading.Condition()
        self.version = -1
        """The version that the ServerApp has."""
        self.is_idle = False
        """Whether the ServerApp's current round is left out, since weir is ahead or has stopped."""
        self._round = 0
        self._evaluated = -1  # the ServerApp waits for weir if this is `version`
        self._instructions: dict[int, dict[int, Any]] = {}
        self._results: dict[tuple[int, int], Result] = {}  # by client and base version
        self._closing: Closing | None = None
        self._is_run_over = self._has_loop_ended = False
        self._failure = ""

    def wait_for_start(self) -> Arrays | None:
        """Returns the initial model of a warm start, once the trainers are ready."""
        with self.changed:
            self.changed.wait_for(lambda: self._closing or self._is_run_over)
            closing, self._closing = self._closing, None
            return closing and closing.model

    def begin_round(self) -> None:
        """Decides whether the ServerApp's next round is idle."""
        with self.changed:
            is_behind = self._closing is not None and self._round + 1 < self._closing.round
            self.is_idle = self._is_run_over or is_behind
            self._round += self.is_idle

    def train(self, instructions: dict[int, Any]) -> Closing | None:
        """Offers a round's instructions, and returns its end; None if the round has become idle.

        Args:
            instructions: By client.

        """
        with self.changed:
            self._round += 1
            self._instructions[self._round] = instructions
            kept = 2 if self.settings.exact and self.settings.combines else _MAX_KEPT_ROUNDS
            if len(self._instructions) > kept:
                del self._instructions[min(self._instructions)]
            if self._closing is None:
                self._evaluated = self.version
                self.changed.notify_all()
                self.changed.wait_for(lambda: self._closing or self._is_run_over)
            if self._closing is None or self._round < self._closing.round:
                self.is_idle = True
                return None
            closing, self._closing = self._closing, None
            return closing

    def end_loop(self, failure: str = "") -> None:
        """Notes that the ServerApp runs no further round.

        Args:
            failure: Its error, if it has failed.

        """
        with self.changed:
            if not self._has_loop_ended:
                self._has_loop_ended, self._failure = True, failure
            self.changed.notify_all()

    def wait_for_end(self) -> None:
        """Blocks until weir has written the run's record."""
        with self.changed:
            self.changed.wait_for(lambda: self._is_run_over)

    def end_run(self) -> None:
        """Makes the ServerApp's remaining rounds idle."""
        with self.changed:
            self._is_run_over = True
            self.changed.notify_all()

    def find_instruction(self, client: int, version: int, fetch: Callable[[], Arrays]) -> Any:
        """Returns a client's instruction for training, or None if the strategy has left it out.

        Args:
            client: Index of the client.
            version: The version that it starts from.
            fetch: Returns that version's arrays.

        """
        each = self.settings.versions_per_round
        ended = version // each
        # On a cluster, asynchronous clients do not wait for the ServerApp's evaluation.
        waits = self.settings.exact or self.settings.is_simulated
        with self.changed:
            if waits or version == 0:
                self.advance(ended * each, version, fetch)
            self.wait_until(lambda: bool(self._instructions))
            if self._has_loop_ended and ended >= max(self._instructions, default=0):
                raise ClientFinishedError
            known = [round for round in self._instructions if round <= ended + 1]
            return self._instructions[max(known, default=min(self._instructions))].get(client)

    def advance(self, target: int, version: int, fetch: Callable[[], Arrays]) -> None:
        """Waits until the ServerApp has evaluated a version, which it gets from here if need be.

        Args:
            target: The version to wait for.
            version: The version that the caller has, which is not older.
            fetch: Returns its arrays.

        """
        with self.changed:
            self.wait_until(lambda: self.is_waiting() or self._evaluated >= target)
            if self.version < target and not self._has_loop_ended:
                model = fetch() if version or self.settings.has_start else None
                done = sorted(key for key in self._results if key[1] < version)
                taken = [] if self.settings.combines else done  # the rule takes its own
                self.close(target, version, model, [(k[0], self._results.pop(k)) for k in taken])
            self.wait_until(lambda: self._evaluated >= target)

    def close(
        self, target: int, version: int, model: Arrays | None, results: list[tuple[int, Result]]
    ) -> None:
        """Ends the round of a version. The caller holds `changed`.

        Args:
            target: The last version of the round.
            version: The version that the ServerApp gets.
            model: Its arrays, unless the strategy computes them.
            results: The round's replies, with their clients.

        """
        round = -(-target // self.settings.versions_per_round)
        self.version, self._closing = version, Closing(round, version, model, results)
        self.changed.notify_all()

    def add_result(self, client: int, version: int, result: Result) -> None:
        """Keeps a client's reply until a round ends with it.

        Args:
            client: Index of the client.
            version: The version that it has started from.
            result: Its reply.

        """
        with self.changed:
            self._results[client, version] = result
            own = sorted(base for c, base in self._results if c == client)
            for base in own[: -2 * self.settings.versions_per_round - 2]:  # weir has dropped them
                del self._results[client, base]

    def take_results(self, counted: list[tuple[int, int]]) -> list[tuple[int, Result]]:
        """Waits for the ServerApp's open round, and returns the replies that a version is made of.

        Args:
            counted: The client and the base version of each update. The caller holds `changed`.

        """
        self.wait_until(self.is_waiting)
        failed = sorted(key for key, result in self._results.items() if result.error)
        return [(k[0], self._results.pop(k)) for k in counted + failed if k in self._results]

    def is_waiting(self) -> bool:
        """Returns whether the ServerApp has evaluated its version, and waits for the next."""
        return self._evaluated == self.version

    def has_loop_ended(self) -> bool:
        """Returns whether the ServerApp runs no further round."""
        return self._has_loop_ended

    def wait_until(self, holds: Callable[[], bool]) -> None:
        """Waits for a condition or the loop's end, and passes on a failure.

        Args:
            holds: The condition. The caller holds `changed`.

        """
        self.changed.wait_for(lambda: holds() or self._has_loop_ended)
        if self._failure:
            raise UnsupportedError(self._failure)
