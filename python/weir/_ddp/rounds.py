"""The rounds of one machine, which its first rank exchanges with weir: docs/ddp.md#how-it-works.

The *clock* orders the points of the script, and is the same on all ranks: it is twice the number of
backward passes that DDP has averaged, plus one after their step. A machine *cuts* a round when it
sends its update. It does so after the planned steps, or as soon as it has reached a clock that any
machine has posted, and that the newest version lacks. A machine posts its clock whenever it waits.
A thread cuts for a script that is blocked, as in a barrier, so no wait can close a cycle.
"""

from __future__ import annotations

import threading
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import torch

from weir._ddp.board import Board
from weir._ddp.link import Link
from weir._ddp.round_timer import RoundTimer
from weir._ddp.shared_model import SharedModel
from weir._protocol.launch import refuse

_POLL_INTERVAL = 0.02
_SKIPPED_STEP_TIMEOUT = 2.0  # after a backward pass; a step that is left out calls no hook


class RunEndedError(RuntimeError):
    """weir has ended the run before the script."""


class Rounds:
    """Decides when this machine sends its update, and when it takes a version."""

    def __init__(self, link: Link, model: SharedModel, board: Board, position: int) -> None:
        """Waits for the first round.

        Args:
            link: The connection to weir.
            model: The model, with its exchange.
            board: The requests of the machines.
            position: The steps that the script has taken with DDP's averaging.

        """
        self._link, self._model, self._board = link, model, board
        self._is_real = link.welcome["kind"] == "cluster"
        self._changed = threading.Condition()  # guards the model and all that follows
        self._work: dict[str, Any] | None = None  # the open round
        self._requested: list[int] = []
        self._clock = self._sent_clock = self._own_request = 0
        self._position = self._sent_position = position
        self._overlap = self._early_steps = self._readers = 0
        self._is_current = self._is_stepping = self._is_over = False
        self._error = "weir has ended the run"
        self._timer = RoundTimer()
        self.rate_factor = 1.0
        threading.Thread(target=self._serve, daemon=True).start()
        with self._changed:
            self._await(lambda: self._work is not None)
            if self._work and self._work["version"] > 0:
                refuse("a script for torchrun cannot join a run that has begun: start a new run")
            self._catch_up()

    def record_pass(self, clock: int) -> None:
        """Runs in each backward pass that DDP averages."""
        with self._changed:
            self._clock, self._timer.passed_at = clock, time.monotonic()

    def set_stepping(self, is_stepping: bool) -> None:
        """Keeps the thread from the weights while an optimiser changes them."""
        with self._changed:
            self._is_stepping = is_stepping

    def end_step(self, clock: int) -> None:
        """Sends the update if it is due, and waits for a version if the script is too far ahead."""
        with self._changed, self._timer.end_step(is_early=not self._is_current):
            self._clock, self._position = max(self._clock, clock), self._position + 1
            self._is_stepping = False
            self._link.enter_phase("training")
            self._cut_if_due()
            while not self._is_current and self._must_catch_up():
                self._await(lambda: self._work is not None)
                self._catch_up()
                self._cut_if_due()
            if self._work is not None:
                self._link.connection.show_steps(self._count_steps(), self._work["steps"])

    def show_version(self, clock: int) -> None:
        """Gives the model a version that has the steps of all machines up to a clock."""
        with self._changed, self._timer.pause():
            self._await_version(clock)
            self._model.load_version()
            self._is_current, self._early_steps = True, 0
            self._sent_position = self._position
            self._link.enter_phase("validating")

    @contextmanager
    def lend_version(self, clock: int) -> Iterator[list[torch.Tensor]]:
        """Yields such a version for another rank of this machine."""
        with self._changed:
            self._await_version(clock)
            self._readers += 1
        try:
            yield self._link.requests.tensors
        finally:
            with self._changed:
                self._readers -= 1

    def close(self) -> None:
        """Runs at the script's exit. The thread must then call nothing of torch's."""
        self._board.close()
        with self._changed:
            self._is_over = True

    def _count_steps(self) -> int:
        return self._position - self._sent_position

    def _must_catch_up(self) -> bool:
        """A simulation takes each version at the planned step, so that it repeats."""
        return self._count_steps() >= self._overlap or (self._is_real and self._work is not None)

    def _await_version(self, clock: int) -> None:
        self._own_request = max(self._own_request, clock)
        self._await(lambda: self._work is not None and self._work.get("clock", 0) >= clock)

    def _await(self, is_done: Callable[[], bool]) -> None:
        while not is_done():
            if self._is_over:
                raise RunEndedError(self._error)
            self._board.post(max(self._own_request, self._sent_clock))
            self._cut_if_due()
            began = time.monotonic()
            self._changed.wait(_POLL_INTERVAL)
            if threading.current_thread() is threading.main_thread():
                self._timer.waited += time.monotonic() - began

    def _cut_if_due(self) -> None:
        work = self._work
        if work is None or self._is_stepping or self._readers or self._is_over:
            return
        requests = (*self._requested, self._own_request)
        is_requested = any(work.get("clock", 0) < clock <= self._clock for clock in requests)
        if is_requested or self._count_steps() >= (1 if self._model.is_jumping else work["steps"]):
            self._cut(work)

    def _cut(self, work: dict[str, Any]) -> None:
        began, steps = time.monotonic(), self._count_steps()
        if self._model.is_replaced():  # the slot goes back as it has come
            fields: dict[str, Any] = self._model.skip_round()
        else:
            self._catch_up()
            fields = self._model.store(work)
        self._timer.copied += time.monotonic() - began
        seconds, metrics = self._timer.end_round(steps)
        metrics |= {"end_position": self._position, "clock": self._clock}
        metrics |= {"early_steps": self._early_steps, "jump": fields.pop("jump")}
        self._link.send_update(steps, metrics, seconds=seconds, **fields)
        self._overlap = 0 if metrics["jump"] else work.get("overlap", 0)
        self._sent_position, self._sent_clock = self._position, self._clock
        self._work, self._is_current = None, False
        self._changed.notify_all()

    def _catch_up(self) -> None:
        """Moves the model to the open round's version, and keeps its steps since the last cut."""
        if self._work is not None and not self._is_current:
            began = time.monotonic()
            self._model.catch_up(self._work)
            self._is_current, self._early_steps = True, self._count_steps()
            self._timer.copied += time.monotonic() - began

    def _serve(self) -> None:
        try:
            while (work := self._link.receive_round()) is not None and self._watch_round(work):
                pass
        except Exception:
            self._error = traceback.format_exc()
        with self._changed:
            self._is_over = True
            self._changed.notify_all()

    def _watch_round(self, work: dict[str, Any]) -> bool:
        """Returns True when the round is cut, and False after the script's exit."""
        with self._changed:
            self._work, self.rate_factor = work, work.get("rate_factor", 1.0)
            self._changed.notify_all()
        while True:
            requested = self._board.read()  # without the lock, since it crosses the link
            with self._changed:
                self._requested = requested
                is_skipped = time.monotonic() > self._timer.passed_at + _SKIPPED_STEP_TIMEOUT
                if is_skipped and self._clock + 1 in (*requested, self._own_request):
                    self._clock |= 1
                self._cut_if_due()
                if self._work is not None and not self._is_over:
                    self._changed.wait(_POLL_INTERVAL)
                if self._work is None or self._is_over:
                    return not self._is_over
