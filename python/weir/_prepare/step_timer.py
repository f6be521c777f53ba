"""Times a script's steps, although a device runs them after the script has gone on."""

from __future__ import annotations

import statistics
import time
from collections import deque
from typing import Any

# The median is taken over so many steps. Only a process's first ones are timed singly, since a
# device that is awaited at every step runs more slowly.
_TIMED_STEPS = 32


class StepTimer:
    """Gives the median time of a batch, so that a compilation or a stall does not count."""

    def __init__(self, model: Any) -> None:
        self._probe = next((p for p in model.parameters() if p.requires_grad), None)
        self._seconds: deque[float] = deque(maxlen=_TIMED_STEPS)
        self._first_seconds = 0.0  # of the round's first step, which may start the loader's workers
        self._began, self._steps, self._batches, self._total_steps = 0.0, 0, 0, 0

    def begin_round(self) -> None:
        """Runs before the round's first step."""
        self._began, self._steps, self._batches, self._first_seconds = time.monotonic(), 0, 0, 0.0

    def count_step(self, batches: int) -> None:
        """Runs after each step."""
        self._steps, self._batches = self._steps + 1, self._batches + batches
        self._total_steps += 1
        if not self._first_seconds:
            self._first_seconds = self._take_interval()
        elif self._total_steps <= _TIMED_STEPS:
            self._seconds.append(self._take_interval())

    def skip_pause(self) -> None:
        """Runs after `end_round`, if further steps of the round follow the exchange."""
        self._began = time.monotonic()

    def end_round(self, steps: int) -> float:
        """Returns the seconds for a batch, after a round of so many steps."""
        if untimed := self._steps:
            self._seconds.extend([self._take_interval()] * min(untimed, _TIMED_STEPS))
        if steps == 1 and self._total_steps > 1:  # a slow machine may never take more
            self._seconds.append(self._first_seconds)
        return statistics.median(self._seconds or [self._first_seconds])

    def _take_interval(self) -> float:
        if self._probe is not None and self._probe.device.type != "cpu":
            self._probe.detach().reshape(-1)[:1].cpu()  # any device must finish its work for this
        began, self._began = self._began, time.monotonic()
        seconds, self._steps, self._batches = (self._began - began) / self._batches, 0, 0
        return max(seconds, 1e-9)
