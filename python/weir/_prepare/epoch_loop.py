"""The loop of a script that counts epochs: `loader.epochs`."""

from __future__ import annotations

import itertools
import threading
from collections.abc import Generator, Iterator
from types import FrameType
from typing import Any

from weir._prepare.boundaries import Boundaries
from weir._prepare.epoch_placement import EpochPlacement
from weir._prepare.loop import Loop, check_numbers, require_work
from weir._prepare.means import check_divisors, count_samples
from weir._prepare.numbering import DrySteps
from weir._protocol.notices import UnsupportedError


class EpochLoop:
    """Yields batches for whole steps, so that no round ends amid an accumulation."""

    def __init__(self, loop: Loop, numbers: range, every: int) -> None:
        check_numbers("epochs", numbers, every)
        self._loop, self._timeline, self._numbers = loop, loop.timeline, numbers
        self._dry = DrySteps(int(every))
        batches, first = loop.count_batches(), min(numbers.start, numbers.stop - 1)
        self._stated = Boundaries(
            (numbers.stop - first) * batches,
            batches,
            intervals=(int(every),) * bool(every),
            counts_batches=True,
            first=first,
        )
        self._placement = EpochPlacement(loop.schedulers, lambda: len(loop.loader), self._stated)
        self._epoch = 0  # of the script, counted from the run's first
        self.awaits_batches = self._has_left_epoch = False
        self._taken = self._samples = 0  # the batches and the samples in this epoch
        self._dry_number: int | None = None  # of the iteration that begins the epoch
        self._thread = threading.current_thread()  # that trains
        self._dry_size = 0  # the batches of the last dry iteration
        self._open_step: tuple[int, int] | None = None  # the counts of steps and batches before it
        self._unread: Iterator[Any] | None = None  # the epoch, after a look at its first batch
        self._count_at_look = 0  # of the optimiser's steps
        self._has_checked_divisors = False

    def run(self, frame: FrameType) -> Iterator[int]:
        """Yields the epoch that the run is in, until it ends."""
        loop, timeline = self._loop, self._timeline
        can_skip = bool(self._dry.every)  # a validation may outlast the few steps that follow it
        loop.start(self._stated, frame, self._placement, [self._placement], can_skip=can_skip)
        if timeline.begin_stretch() and timeline.position == 0:
            require_work("epochs", self._numbers, timeline)
            self._dry_number = 0 if self._dry.every else None
        while self._begin_epoch():
            self.awaits_batches, loop.taken_batches = True, None
            try:
                yield timeline.boundaries.first + self._epoch
            finally:
                has_looked, self._unread = self._unread is not None, None
            if has_looked and timeline.steps.count == self._count_at_look:  # it was a `break`
                self.awaits_batches = False
                self.leave_epoch()
            if self.awaits_batches:
                raise UnsupportedError(
                    "weir.prepare: the script has ended an epoch without its batches: train on "
                    "`for batch in loader`, with the loader that prepare has returned. To resume, "
                    "start a new run that begins later, with loader.epochs(start, stop)"
                )
            loop.require_boundary()
            if self._has_left_epoch and not timeline.has_ended:
                if self._epoch + 1 < timeline.boundaries.steps // timeline.boundaries.epoch:
                    raise UnsupportedError(
                        "weir.prepare: the script has left an epoch with `break`, and begins the "
                        "next. To end the run there, leave the loop over the epochs too. For "
                        "shorter epochs, shorten the loader, or loop with loader.steps(n)"
                    )
                timeline.end_training()
            loop.schedulers.ignores_calls = False

    def leave_epoch(self) -> None:
        """Runs after a `break`, and gives the script the global model."""
        loop, timeline, placement = self._loop, self._timeline, self._placement
        if self._unread is not None:  # only what follows tells a look from a `break`
            return
        with loop.report_errors():
            is_open = self._open_step is not None and timeline.steps.count > self._open_step[0]
            if self._open_step is not None and is_open and not timeline.is_at_boundary:
                self._end_iteration(self._taken - self._open_step[1])
                is_complete = timeline.steps.is_dry or placement.is_round_complete
                if is_complete and placement.ends_epoch:
                    timeline.end_step()
            loop.leave_round()
            self._has_left_epoch = timeline.position == 0 or bool(
                timeline.position % timeline.boundaries.epoch
            )
            loop.taken_batches, loop.taken_samples = self._taken, self._samples
            loop.batches.leave_loader()

    def _begin_epoch(self) -> bool:
        timeline = self._timeline
        if timeline.is_at_boundary and self._dry_number is not None:  # its validation continues
            self._epoch += 1
        elif timeline.begin_stretch():
            self._epoch = self._find_epoch()
        return not timeline.has_ended

    def _find_epoch(self) -> int:
        return (self._timeline.boundary - 1) // self._timeline.boundaries.epoch

    def yield_epoch(self) -> Iterator[Any]:
        """Yields this machine's batches of the epoch. A look at the first one does not use it."""
        own_model, steps = self._loop.own_model, self._timeline.steps
        own_model.is_in_step = self._unread is not None and not steps.is_dry
        batches, self._unread = self._unread or self._yield_steps(), None
        self.awaits_batches, before = False, steps.count
        for batch in itertools.islice(batches, 1):
            try:
                yield batch
            except GeneratorExit:
                if steps.count == before:
                    self._unread, self._count_at_look = itertools.chain([batch], batches), before
                    self.awaits_batches, own_model.is_in_step = True, False
                raise
        yield from batches

    def _yield_steps(self) -> Iterator[Any]:
        loop, timeline = self._loop, self._timeline
        self._taken = self._samples = loop.taken_samples = 0
        number, self._dry_number = self._dry_number, None
        if number is not None:
            if not timeline.is_at_boundary:
                timeline.show_version()
            yield from self._yield_dry(number)
        while timeline.begin_stretch():
            if self._find_epoch() != self._epoch:  # the run has gone on without this machine
                timeline.show_version()
                loop.schedulers.ignores_calls = True
                break
            yield from self._yield_step()
            if timeline.is_at_boundary and not (yield from self._yield_validation()):
                break
        loop.taken_batches, loop.taken_samples = self._taken, self._samples
        loop.step = self._placement.number - 1
        loop.batches.leave_loader()
        if self._taken < len(loop.loader) and not self._has_checked_divisors:
            self._has_checked_divisors = True
            check_divisors(loop.loader, (self._taken, self._samples))

    def _yield_step(self) -> Iterator[Any]:
        loop, timeline, placement = self._loop, self._timeline, self._placement
        before = placement.cursor.batch
        timeline.begin_step()
        is_dry, first = timeline.steps.is_dry, placement.cursor.batch
        has_skipped = not is_dry and first > before
        placement.has_dry_step |= is_dry
        if has_skipped and placement.cursor.goes_by_distance:
            yield from self._yield_skipped_end()
            loop.schedulers.begin_iteration()
        if is_dry and timeline.is_last_step and self._is_dry_before(timeline.position):
            timeline.end_step()  # the validation has iterations of its own
            return
        loop.step = self._choose_number(timeline.position if is_dry else placement.number)
        if not is_dry and (placement.cursor.usual_size or self._dry_size) == 1:
            first = max(0, first + loop.step - placement.number)  # so it avoids the dry numbers too
        loop.own_model.begin_step()
        loop.schedulers.own_rates.is_epoch_start = self._taken == 0
        self._open_step = timeline.steps.count, self._taken
        size = yield from self._yield_batches(first)
        placement.cursor.reads_step = loop.is_step_told
        placement.cursor.reads_batch = loop.is_batch_told
        if has_skipped and loop.is_batch_told and size == 1 < placement.cursor.size:
            placement.cursor.goes_by_distance = True
        self._end_iteration(size)
        loop.schedulers.own_rates.is_epoch_start = False
        if not is_dry:
            if loop.schedulers.own_rates.needs_trial and placement.cursor.can_skip:
                yield from self._yield_trial(first, size)
            if placement.is_round_complete and placement.ends_epoch:
                yield from self._yield_rest()
        timeline.end_step()

    def _end_iteration(self, size: int) -> None:
        timeline, cursor = self._timeline, self._placement.cursor
        assert self._open_step is not None
        steps_before, self._open_step = self._open_step[0], None
        self._loop.own_model.end_step()
        if not timeline.steps.is_dry and timeline.steps.count == steps_before:
            self._loop.schedulers.end_rest(0)
            self._placement.record_unfinished_step(size)
            return
        timeline.end_iteration(is_irregular=not cursor.can_skip or size != cursor.size)
        if not timeline.steps.is_dry:
            self._placement.record_step(size)

    def _yield_batches(self, first: int) -> Generator[Any, None, int]:
        """Yields batches until a step, or until the end of the epoch, and returns their number."""
        steps, length = self._timeline.steps, len(self._loop.loader)
        before, size = steps.count, 0
        while steps.count == before:
            if size == length:
                raise UnsupportedError(
                    "weir.prepare: the optimiser has taken no step in a whole epoch: pass the "
                    "optimiser that the loop steps"
                )
            if size == 1 and before == 0 and self._is_read_ahead():
                steps.on_step = (
                    _refuse_reader  # an error in the reader would leave the loop waiting
                )
            if size and first + size >= length and self._loop.is_batch_told:
                break  # a script that goes by these numbers would wait for a larger one
            number = min(first + size, length - 1)
            # After dry iterations, the script's own count may reach the length before the end.
            is_early = self._taken + 1 == length and (steps.is_dry or number + 1 < length)
            is_longer = is_early and not self._loop.needs_whole_length
            self._loop.taken_batches = length + 1 if is_longer else None
            yield self._fetch(number)
            size += 1
        return size

    def _is_read_ahead(self) -> bool:
        """Returns whether another thread wants the second batch before any backward pass."""
        if threading.current_thread() is self._thread:
            return False
        groups = (g for o in self._loop.schedulers.optimizers for g in o.param_groups)
        return all(p.grad is None for group in groups for p in group["params"])

    def _yield_trial(self, first: int, size: int) -> Iterator[Any]:
        loop = self._loop
        with loop.schedulers.own_rates.run_trial(), loop.run_dry_iteration(is_validation=False):
            if (yield from self._yield_batches(first)) != size:
                loop.schedulers.own_rates.skip_trial()
                self._placement.cursor.goes_by_distance = True

    def _yield_skipped_end(self) -> Iterator[Any]:
        """Yields the last skipped batch without effect, so that the script measures from there."""
        loop, cursor = self._loop, self._placement.cursor
        if cursor.size == 1:  # the next step has its size at any distance
            return
        for average in loop.averages:
            average.observe()
        loop.step = self._choose_number(self._placement.number - 1)
        with loop.run_dry_iteration(is_validation=False):
            yield self._fetch(cursor.batch - 1)

    def _yield_rest(self) -> Iterator[Any]:
        """Yields the batches of an epoch that do not fill a step. The script decides their fate."""
        loop, placement = self._loop, self._placement
        end, count = placement.cursor.batch, placement.skip_to_rest()
        if placement.cursor.goes_by_distance and placement.cursor.batch > end:
            yield from self._yield_skipped_end()
        before = self._timeline.steps.count
        if not loop.needs_whole_length:  # a script may step where its own count reaches the length
            loop.taken_batches = self._taken + count
        if count:
            loop.step = self._choose_number(placement.number)
            loop.schedulers.begin_iteration()
            for index in range(count):
                yield self._fetch(placement.cursor.batch + index)
            loop.schedulers.end_rest(self._timeline.steps.count - before)
        placement.record_rest(steps := self._timeline.steps.count - before)
        for average in loop.averages:
            average.observe(steps)

    def _yield_validation(self) -> Generator[Any, None, bool]:
        """Yields the dry iterations of a boundary, and returns whether the epoch continues."""
        timeline, position = self._timeline, self._timeline.position
        if not self._is_dry_before(position):
            return False
        yield from self._yield_dry(position - 1)
        if position >= timeline.boundaries.steps or timeline.is_over:
            return False
        if position % timeline.boundaries.epoch == 0:
            self._dry_number = position
            self._epoch = position // timeline.boundaries.epoch - 1
            return False
        yield from self._yield_dry(position)
        return True

    def _yield_dry(self, number: int) -> Iterator[Any]:
        loop, epoch = self._loop, self._timeline.boundaries.epoch
        loop.step = number
        with loop.run_dry_iteration(is_validation=True):
            first = round(number % epoch * self._placement.unit)
            self._dry_size = yield from self._yield_batches(first)

    def _fetch(self, number: int) -> Any:
        loop = self._loop
        loop.batch, self._taken = number, self._taken + 1
        loop.restore_buffers()
        if self._timeline.steps.is_dry and loop.site.welcome["clients"] > 1:
            # This machine may have no step in the epoch.
            loop.batches.enter_epoch(self._timeline.boundaries.first + self._epoch)
        batch = next(loop.batches)
        self._samples += count_samples(batch, loop.loader)
        if type(loop.loader).__name__ == "DataLoaderShard":  # accelerate steps at the last batch
            loop.loader.end_of_dataloader = number == len(loop.loader) - 1
        return batch

    def _is_dry_before(self, position: int) -> bool:
        """Returns whether a boundary begins with a dry iteration for the step before it."""
        if not self._dry.every or position == 0:
            return False
        rest = position % self._dry.every
        # With a rest of 1, the run's last number has had its iteration at the last multiple.
        return rest == 0 or (rest > 1 and position == self._timeline.boundaries.steps)

    def _choose_number(self, number: int) -> int:
        """Keeps a step before its boundary, and off the numbers of dry iterations."""
        timeline = self._timeline
        if not self._dry.every or timeline.boundaries.counts_batches:
            return self._dry.avoid(number)
        last = timeline.boundaries.steps - 1
        number = max(0, min(number, timeline.boundary - 1, last - 1))
        return self._dry._replace(last=last).avoid(number)


def _refuse_reader() -> None:
    raise UnsupportedError(
        "weir.prepare: a thread reads the loader ahead, so weir would exchange the model amid a "
        "step: remove that reader, and let the DataLoader's num_workers read ahead. Or give "
        "prepare a wrapper with a length that does the reading"
    )
