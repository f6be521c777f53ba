"""The loop of a script that counts steps: `loader.range` and `loader.steps`."""

from __future__ import annotations

from collections.abc import Iterator
from types import FrameType

from weir._prepare.boundaries import Boundaries
from weir._prepare.data_description import count_batches
from weir._prepare.loop import Loop, check_numbers, require_work
from weir._prepare.numbering import DrySteps
from weir._prepare.placement import RangePlacement
from weir._protocol import semantics
from weir._protocol.notices import UnsupportedError

# A script may leave out a step now and then, as after a bad batch. More often means accumulation.
_MAX_SKIPPED_SHARE, _FREE_SKIPS = 0.25, 3


class StepLoop:
    """Yields the numbers of this machine's steps, and those at which the script may validate."""

    def __init__(self, loop: Loop, form: str, numbers: range, every: int) -> None:
        check_numbers(form, numbers, every)
        self._loop, self._timeline = loop, loop.timeline
        self._form, self._numbers, self._every = form, numbers, int(every)
        # The timeline leaves out the first and the last numbers if all of them are dry.
        stop = numbers.stop
        is_trimmed = loop.site.rules in semantics.TRIMMED_TIMELINES
        if is_trimmed and every and stop > every and stop % every <= 2:
            stop -= stop % every
        is_first_dry = bool(every) and (numbers.start + 1) % every == 0
        first = min(numbers.start + is_first_dry, stop - 1)
        self._dry = DrySteps(self._every, last=stop - 1)
        self._stated = Boundaries(stop - first, intervals=(self._every,) * bool(every), first=first)
        self._placement = RangePlacement(loop.schedulers, self._dry, first)
        self._iterations = self._skipped_steps = 0

    def run(self, frame: FrameType) -> Iterator[int]:
        """Yields numbers until the run ends."""
        loop, timeline = self._loop, self._timeline
        loop.schedulers.own_rates.is_told = True
        loop.start(self._stated, frame, self._placement)
        if timeline.begin_stretch() and timeline.position == 0:
            require_work(self._form, self._numbers, timeline)
            timeline.show_version()
            first = range(self._numbers.start, self._stated.first + 1)
            yield from self._yield_dry([n for n in first if self._every and self._dry.includes(n)])
        while timeline.begin_stretch():
            yield from self._yield_step()
            if timeline.is_at_boundary:
                yield from self._yield_validation()

    def _yield_step(self) -> Iterator[int]:
        loop, timeline = self._loop, self._timeline
        timeline.begin_step()
        if timeline.steps.is_dry and timeline.is_last_step:  # the validation has iterations
            timeline.end_step()
            return
        position = timeline.position if timeline.steps.is_dry else self._placement.position
        number, before = self._dry.avoid(timeline.boundaries.first + position), timeline.steps.count
        loop.own_model.begin_step()
        yield self._tell(number)
        loop.own_model.end_step()
        is_skipped = timeline.steps.count == before
        self._check_skips(is_skipped=is_skipped)
        timeline.end_iteration(is_skipped=is_skipped)
        if loop.schedulers.own_rates.needs_trial and not timeline.steps.is_dry:
            with loop.schedulers.own_rates.run_trial(), loop.run_dry_iteration(is_validation=False):
                yield number
        timeline.end_step()

    def _yield_validation(self) -> Iterator[int]:
        timeline = self._timeline
        number = timeline.boundaries.first + timeline.position
        if not timeline.boundaries.includes(timeline.position):  # the run has been stopped
            yield from self._yield_dry([] if self._iterations else [self._dry.avoid(number)])
            return
        is_last = timeline.position >= timeline.boundaries.steps
        with self._loop.run_dry_iteration(is_validation=True):
            undo_step = timeline.steps.on_step

            def pass_last_step() -> None:  # a checkpoint after the step has the schedule's state
                undo_step()
                self._loop.schedulers.move_to(timeline.position, 0)

            timeline.steps.on_step = pass_last_step
            yield self._tell(number - 1)
        self._loop.schedulers.move_to(timeline.position, 0)
        yield from self._yield_dry(range(number, self._numbers.stop if is_last else number + 1))

    def _yield_dry(self, numbers: range | list[int]) -> Iterator[int]:
        for number in numbers:
            with self._loop.run_dry_iteration(is_validation=True):
                yield self._tell(number)

    def _tell(self, number: int) -> int:
        loop = self._loop
        loop.step, self._iterations = number, self._iterations + 1
        length = count_batches(loop.loader) if self._form == "steps" else 1
        loop.batch = number % length if length else number
        return number

    def _check_skips(self, *, is_skipped: bool) -> None:
        self._skipped_steps += is_skipped
        if self._skipped_steps > _FREE_SKIPS + _MAX_SKIPPED_SHARE * self._iterations:
            raise UnsupportedError(
                f"loader.{self._form}: each iteration must step the optimiser: for gradient "
                "accumulation, loop over a step's batches within the iteration, or use "
                "loader.epochs"
            )
