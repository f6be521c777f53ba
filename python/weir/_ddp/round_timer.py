"""Measures the rounds of one machine, so that the leader can plan their length."""

from __future__ import annotations

import statistics
import time
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager

_TIMED_STEPS, _TIMED_EXCHANGES = 32, 3


class RoundTimer:
    """Divides a round's time into steps, the exchange, waits, and the rest, which is validation.

    An overlap hides the exchange only if the machine has cores to spare for it. Otherwise the early
    steps, which run beside it, are slower than the others. That delay counts like the copies of the
    model, since only longer rounds reduce it.
    """

    def __init__(self) -> None:
        self.passed_at = self._round_began = self._step_began = time.monotonic()
        self.waited = self.copied = 0.0
        self._steps: deque[float] = deque(maxlen=_TIMED_STEPS)  # without the early ones
        self._early_steps: list[float] = []  # of this round
        self._delays: deque[float] = deque(maxlen=_TIMED_EXCHANGES)

    @contextmanager
    def end_step(self, *, is_early: bool) -> Iterator[None]:
        """Records a step, and leaves the time of the block out of the next one."""
        (self._early_steps if is_early else self._steps).append(time.monotonic() - self._step_began)
        yield
        self._step_began = time.monotonic()

    @contextmanager
    def pause(self) -> Iterator[None]:
        """Leaves the time of the block out of the present step."""
        began = time.monotonic()
        yield
        self._step_began += time.monotonic() - began

    def end_round(self, steps: int) -> tuple[float, dict[str, float]]:
        """Returns the round's time without its waits, and its metrics."""
        now, step = time.monotonic(), statistics.median(self._steps or [0.0])
        if self._early_steps:
            self._delays.append(max(0.0, sum(self._early_steps) - len(self._early_steps) * step))
        exchange = self.copied + min(self._delays, default=0.0)  # a stall only adds to a delay
        seconds = max(0.0, now - self._round_began - self.waited)
        rest = max(0.0, seconds - max(1, steps) * step - exchange)
        self._round_began, self.waited, self.copied, self._early_steps = now, 0.0, 0.0, []
        metrics = {"step_seconds": step, "exchange_seconds": exchange, "validation_seconds": rest}
        return seconds, metrics
