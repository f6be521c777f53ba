"""The loops of runs that release 0.8.0 has begun, whose first step gives the size of all."""

from __future__ import annotations

from collections.abc import Iterator
from types import FrameType
from typing import Any

from weir._prepared.boundaries import Boundaries
from weir._prepared.loop import Loop, require_positive
from weir._prepared.placement import Placement
from weir._prepared.schedulers import TimelineSchedulers
from weir._protocol.notices import UnsupportedError, warn


class Loop080:
    """`loader.epochs` and `loader.steps`. It also serves `every=2`, which leaves no dry numbers."""

    def __init__(self, loop: Loop) -> None:
        self._loop, self._timeline, self._schedulers = loop, loop.timeline, loop.schedulers
        self._placement = Placement(loop.schedulers)
        self._last_steps = _LastSteps(loop.schedulers)
        self.awaits_batches = False

    def run_epochs(self, count: int, frame: FrameType) -> Iterator[int]:
        """Yields the epoch that the run is in, until it ends."""
        loop, timeline, batches = self._loop, self._timeline, self._loop.count_batches("epochs")
        steps = require_positive("loader.epochs", count) * batches
        boundaries = Boundaries(steps, batches, counts_batches=True)
        loop.start(boundaries, frame, self._placement, [self._last_steps], can_skip=False)
        while timeline.begin_stretch():
            self.awaits_batches, loop.taken_batches = True, None
            yield (timeline.boundary - 1) // timeline.boundaries.epoch
            loop.require_boundary()

    def run_steps(self, count: int, every: int, frame: FrameType) -> Iterator[int]:
        """Yields the numbers of this machine's steps."""
        loop, timeline = self._loop, self._timeline
        if every == 1 or every < 0:
            raise UnsupportedError(f"loader.steps: every is {every}: must be at least 2")
        intervals = (int(every),) if every else ()
        boundaries = Boundaries(require_positive("loader.steps", count), intervals=intervals)
        loop.start(boundaries, frame, self._placement, [self._last_steps])
        while timeline.begin_stretch():
            timeline.begin_step()
            before, is_last, loop.step = timeline.steps.count, timeline.is_last_step, timeline.step
            # The rest of this iteration validates, so the exchange cannot wait for its end.
            timeline.steps.on_step = timeline.end_step if is_last else lambda: None
            yield loop.step
            if timeline.steps.count != before + 1:
                raise UnsupportedError(
                    "loader.steps: each iteration must step the optimiser once: for gradient "
                    "accumulation, use loader.epochs"
                )
            timeline.end_iteration()
            if not is_last:
                timeline.end_step()

    def leave_epoch(self) -> None:
        """Does nothing: such a run refuses every `break` within an epoch."""

    def yield_epoch(self) -> Iterator[Any]:
        """Yields this machine's batches of the epoch."""
        loop, timeline, taken, first_step_batches = self._loop, self._timeline, 0, 0
        while not timeline.is_at_boundary:
            timeline.begin_step()
            before, batches = timeline.steps.count, 0
            while timeline.steps.count == before:
                if (batches := batches + 1) > len(loop.loader):
                    raise UnsupportedError(
                        "weir.prepare: the optimiser has taken no step in a whole epoch: pass the "
                        "optimiser that the loop steps"
                    )
                yield next(loop.batches)
            timeline.end_iteration()
            timeline.set_step_size(batches)
            taken, first_step_batches = taken + batches, first_step_batches or batches
            if timeline.is_last_step and not timeline.steps.is_dry:
                whole_steps = (timeline.boundaries.epoch - 1) * timeline.batches_per_step
                rest = max(0, len(loop.loader) - first_step_batches - whole_steps)
                loop.taken_batches = taken = taken + rest  # a script may step at its last batch
                yield from self._yield_rest(rest)
            timeline.end_step()
        self.awaits_batches, loop.taken_batches = False, taken

    def _yield_rest(self, count: int) -> Iterator[Any]:
        """Yields the batches of an epoch that do not fill a step. The script decides their fate."""
        timeline = self._timeline
        if not count:
            return
        before = timeline.steps.count
        self._placement.arrive(timeline.boundary, timeline.boundaries)
        self._schedulers.begin_iteration()
        for _ in range(count):
            yield next(self._loop.batches)
        self._schedulers.end_iteration(is_extra=True)
        epoch = timeline.boundary // timeline.boundaries.epoch
        self._last_steps.record(epoch, has_stepped=timeline.steps.count > before)


class _LastSteps:
    """Catches up with the steps that a script takes on the last batches of its epochs."""

    def __init__(self, schedulers: TimelineSchedulers) -> None:
        self._schedulers, self._epoch = schedulers, 0

    def record(self, epoch: int, *, has_stepped: bool) -> None:
        missed, self._epoch = epoch - self._epoch - 1, epoch
        if has_stepped and missed > 0 and self._schedulers.all:
            self._schedulers.step_again(missed)
            warn(
                "scheduler_not_caught_up",
                f"a machine's schedule was {missed} steps late for one epoch: it had missed the "
                "short steps at the end of earlier epochs",
                "short steps",
            )

    def state_dict(self) -> dict[str, int]:
        return {"epoch": self._epoch}

    def load_state_dict(self, state: dict[str, int]) -> None:
        self._epoch = state["epoch"]
