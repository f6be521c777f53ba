"""Places a machine's steps in epochs that count batches, whatever a step takes of them.

A machine follows the script alone with a cursor: a batch of the epoch, and the steps before it. Its
own steps move the cursor by what they really take. It skips only whole steps, of the size that its
newest steps have had. So the script's own count of batches keeps its remainder, and the steps of an
epoch add up to those of the script alone, also if the first or the last one is short.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import asdict, dataclass, field
from functools import partial
from typing import Any

from weir._prepare.boundaries import Boundaries
from weir._prepare.numbering import MAX_RANK, DrySteps, rank_step
from weir._prepare.placement import Placement
from weir._prepare.requests import Request
from weir._prepare.schedulers import TimelineSchedulers
from weir._protocol.notices import UnsupportedError, warn

# After so many steps of unlike sizes, their mean counts as the usual size.
_MAX_UNLIKE_STEPS = 4
_MAX_SHORT_STEPS = 2  # in an epoch: its first and its last
# The first round takes several steps only if the later rounds are long enough to make up for it.
_MIN_MEASURED_RUN_STEPS, _MIN_MEASURED_EPOCH_STEPS = 40, 8


@dataclass
class Cursor:
    """Where a machine stands in the script alone, and what it has seen of the script's steps."""

    epoch: int = 0
    batch: int = 0
    step: int = 0
    epoch_first_step: int = 0
    usual_size: int = 0
    """The batches of a step; 0 until two steps in a row have agreed."""
    unlike_sizes: list[int] = field(default_factory=list)
    """Those of this epoch's steps since the last one of the usual size."""
    epoch_steps: int = 0
    """Those of the last epoch that this machine has ended itself."""
    steps_on_rest: bool = False
    """Whether that epoch had a step on the batches that were left over."""
    estimated_epochs: int = 0
    """Those whose end this machine has missed, before it had ended one."""
    estimated_steps: int = 0
    """The steps that it has counted for them."""
    goes_by_distance: bool = False
    """Whether the script steps when `loader.batch` is far enough from that of its last step."""
    reads_step: bool = False
    reads_batch: bool = False
    """Whether the script reads `loader.step` and `loader.batch`."""

    @property
    def size(self) -> int:
        """The batches that the next step probably takes."""
        return self.unlike_sizes[-1] if self.unlike_sizes else self.usual_size or 1

    @property
    def can_skip(self) -> bool:
        """Whether the last step has shown that the usual size holds in this epoch."""
        return self.batch > 0 and not self.unlike_sizes

    def record_step(self, size: int) -> None:
        """Moves past a step that the machine has taken."""
        self.batch, self.step = self.batch + size, self.step + 1
        sizes = [*self.unlike_sizes, size]
        if size == self.usual_size or sizes[-2:] == [size, size]:
            self.usual_size, sizes = size, []
        elif len(sizes) == _MAX_UNLIKE_STEPS:
            self.usual_size, sizes = round(sum(sizes) / len(sizes)), []
        self.unlike_sizes = sizes

    def skip(self, steps: int) -> None:
        """Moves by whole steps; by -1 for a step that repeats a number."""
        steps = max(steps, -(self.batch // self.size))
        self.batch, self.step = self.batch + steps * self.size, self.step + steps

    def count_whole_steps(self, end: int) -> int:
        """Returns how many steps fit before a batch."""
        return max(0, end - self.batch) // self.size


@dataclass
class _RoundPlan:
    """The open round, in batches of its epoch."""

    start: int
    end: int
    budget: float
    """The batches that the machine may still take."""
    takes_all: bool
    ends_epoch: bool
    has_stepped: bool = False


class EpochPlacement(Placement):
    """Moves the cursor and the schedulers through the rounds of `loader.epochs`."""

    def __init__(
        self, schedulers: TimelineSchedulers, count_batches: Callable[[], int], stated: Boundaries
    ) -> None:
        """Begins at the start of the run.

        Args:
            schedulers: The script's schedulers.
            count_batches: Returns the present length of the loader.
            stated: The timeline in batches, as this process describes it.

        """
        super().__init__(schedulers)
        self.cursor = Cursor()
        self.is_round_complete = False
        self.has_dry_step = False
        """Whether a step without effect has taken batches since the machine has ended an epoch."""
        self._count_batches, self._stated, self._boundaries = count_batches, stated, stated
        self._dry = DrySteps(next(iter(stated.intervals), 0))
        self._round: _RoundPlan | None = None  # None in the round that measures a step's size

    @property
    def number(self) -> int:
        """The number of the cursor's step. With `every`, all machines must count alike."""
        cursor = self.cursor
        if not self._dry.every or self._boundaries.counts_batches:
            return cursor.step
        return cursor.epoch * self._boundaries.epoch + cursor.step - cursor.epoch_first_step

    @property
    def ends_epoch(self) -> bool:
        """Whether the open round is the last of its epoch."""
        if self._round is None:
            return self._stated.with_accumulation(self.cursor.size).epoch == 1
        return self._round.ends_epoch

    def begin_round(self, request: Request, boundaries: Boundaries) -> None:
        """Moves to the round's epoch."""
        self._boundaries, self._planned, self.is_round_complete = boundaries, deque(), False
        if boundaries.counts_batches:
            self._round = None
            return
        epoch, start = divmod(request.position, boundaries.epoch)
        self._skip_epochs(epoch)
        self._measure_unit()
        end, length = start + request.end - request.position, self._count_batches()
        self._round = _RoundPlan(
            start=round(start * self.unit),
            end=length if end >= boundaries.epoch else round(end * self.unit),
            budget=request.steps * self.unit,
            takes_all=request.steps == end - start,
            ends_epoch=end >= boundaries.epoch,
        )
        cursor, size = self.cursor, self.cursor.usual_size or self.unit
        self.version_steps = cursor.step + (self._round.start - cursor.batch) / size
        self._plan_steps()

    def begin_step(self, boundaries: Boundaries) -> None:
        """Skips to the next planned step."""
        if self._planned:
            self.cursor.skip(self._planned.popleft() - self.number)
        self._schedulers.move_to(self.cursor.step, 0)

    def record_step(self, size: int) -> None:
        """Notes the batches that a step has taken, and plans anew if they are not as expected."""
        is_expected = self.cursor.can_skip and size == self.cursor.size
        self.cursor.record_step(size)
        self.last_size = size
        if self._round is None:
            self.unit, self.is_round_complete = self.cursor.size, self._has_measured_size()
            return
        self._round.budget -= size
        self._round.has_stepped = True
        if not is_expected or not self._planned:
            self._planned = deque()
            self._plan_steps(is_due=is_expected)

    def record_unfinished_step(self, size: int) -> None:
        """Notes that the epoch's batches have run out within a step, which ends the round."""
        self.cursor.batch, self.last_size, self.is_round_complete = (
            self._count_batches(),
            size,
            True,
        )

    def end_step(self) -> bool:
        """Returns whether the round is complete."""
        return self.is_round_complete

    def skip_to_rest(self) -> int:
        """Skips the epoch's last whole steps, and returns the batches that are left over."""
        self.cursor.skip(self.cursor.count_whole_steps(self._count_batches()))
        self._schedulers.move_to(self.cursor.step, 0)
        return max(0, self._count_batches() - self.cursor.batch)

    def record_rest(self, steps: int) -> None:
        """Notes the steps that the script has taken on the leftover batches."""
        cursor = self.cursor
        cursor.batch, cursor.step = self._count_batches(), cursor.step + steps
        cursor.steps_on_rest = steps > 0
        had_dry_step, self.has_dry_step = self.has_dry_step, False
        if had_dry_step and cursor.estimated_epochs and not cursor.epoch_steps:
            return  # it may have hidden a short first step, so the next epoch must measure
        cursor.epoch_steps = cursor.step - cursor.epoch_first_step
        self._correct_estimates()

    def arrive(self, position: int, boundaries: Boundaries) -> None:
        """Moves to a version that the script validates."""
        self._boundaries = boundaries
        if boundaries.counts_batches:  # the run has been stopped before its first update
            return
        epoch, steps = divmod(position - 1, boundaries.epoch)
        self._skip_epochs(epoch)
        is_open = self.cursor.epoch == epoch  # a restarted process may repeat a validation
        if is_open and steps + 1 == boundaries.epoch:
            self._end_epoch(is_scripts=True)
        elif is_open and self.cursor.can_skip:
            self._measure_unit()
            self.cursor.skip(self.cursor.count_whole_steps(round((steps + 1) * self.unit)))
            self._schedulers.move_to(self.cursor.step, 0)
        self.version_steps = max(self.version_steps, self.cursor.step)

    def state_dict(self) -> dict[str, Any]:
        """Returns what survives a restart."""
        return asdict(self.cursor)

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Returns to a saved state."""
        self.cursor = Cursor(**state)

    def _correct_estimates(self) -> None:
        """Gives the epochs that the machine has missed the steps of the first that it has ended."""
        cursor = self.cursor
        late = cursor.estimated_epochs * cursor.epoch_steps - cursor.estimated_steps
        if abs(late) > _MAX_SHORT_STEPS * cursor.estimated_epochs:
            warn(
                "scheduler_not_caught_up",
                "a machine has missed epochs that had other numbers of steps: weir cannot catch up "
                "with that, so its rate and its loader.step may differ from those of the others",
                "unlike epochs",
            )
        elif late > 0:
            cursor.step, cursor.epoch_first_step = (
                cursor.step + late,
                cursor.epoch_first_step + late,
            )
            if self._schedulers.all:
                warn(
                    "scheduler_not_caught_up",
                    f"a machine's schedule was {late} steps late for one epoch: it had missed the "
                    "short steps of earlier epochs",
                    "short steps",
                )
        cursor.estimated_epochs = cursor.estimated_steps = 0

    def _has_measured_size(self) -> bool:
        steps = self._stated.with_accumulation(self.cursor.size)
        if steps.steps < _MIN_MEASURED_RUN_STEPS or steps.epoch < _MIN_MEASURED_EPOCH_STEPS:
            return True
        return self.cursor.can_skip

    def _measure_unit(self) -> None:
        length, size, steps = self._count_batches(), self.cursor.size, self._boundaries.epoch
        self.unit = size if steps in (length // size, -(-length // size)) else length / steps

    def _plan_steps(self, *, is_due: bool = False) -> None:
        """Plans the rest of the round. Without a plan, the next step follows the cursor."""
        plan, cursor = self._round, self.cursor
        assert plan is not None
        room = cursor.count_whole_steps(self._count_batches())
        start = cursor.count_whole_steps(plan.start)
        end = room if plan.ends_epoch else min(room, round((plan.end - cursor.batch) / cursor.size))
        count = end - start if plan.takes_all else round(plan.budget / cursor.size)
        if plan.has_stepped and (is_due or count <= 0 or end <= start):
            # To skip the rest of its epoch, a machine must know the size of those steps.
            self.is_round_complete = cursor.can_skip or not plan.ends_epoch or room == 0
        elif room == 0:
            self._planned = deque([self.number - 1] * max(1, count))
        elif cursor.can_skip:
            steps = range(self.number + start, self.number + max(end, start + 1))
            if cursor.goes_by_distance:  # each skip costs such a script a batch
                steps = steps[max(0, len(steps) - count) // 2 :][: max(1, count)]
            rank = partial(self._rank_step, last=self.number + room - 1)
            self._planned = deque(self._dry.choose(steps, max(1, count), rank))

    def _rank_step(self, step: int, last: int) -> int:
        """Prefers round numbers as the script counts them, and the number that ends its epoch."""
        cursor = self.cursor
        if step == last and (cursor.reads_step or cursor.reads_batch):
            return MAX_RANK
        if cursor.reads_batch and not cursor.reads_step:
            step -= self.number - cursor.batch // cursor.size
        return rank_step(step)

    def _skip_epochs(self, epoch: int) -> None:
        resumed = self._stated.first - self._boundaries.first
        if self.cursor.step == 0 and resumed > 0:  # the script has loaded a checkpoint of its own
            self._schedulers.assume_resumed(resumed * self._boundaries.epoch, epochs=resumed)
        while self.cursor.epoch < epoch:
            self._end_epoch(is_scripts=False)

    def _end_epoch(self, *, is_scripts: bool) -> None:
        cursor, length = self.cursor, self._count_batches()
        if cursor.batch == 0:
            cursor.step += cursor.epoch_steps or self._boundaries.epoch
        else:
            cursor.skip(cursor.count_whole_steps(length))
            cursor.step += cursor.batch < length and cursor.steps_on_rest
        if not cursor.epoch_steps:
            cursor.estimated_epochs += 1
            cursor.estimated_steps += cursor.step - cursor.epoch_first_step
        self._check_numbers()
        cursor.epoch, cursor.batch, cursor.unlike_sizes = cursor.epoch + 1, 0, []
        cursor.epoch_first_step = cursor.step
        self._schedulers.move_to(cursor.step, 0)
        self._schedulers.end_epoch(cursor.epoch, is_scripts=is_scripts)

    def _check_numbers(self) -> None:
        """With `every`, the boundaries are fixed before the script has shown a whole epoch."""
        taken, numbered = self.cursor.epoch_steps, self._boundaries.epoch
        if self._dry.every and taken and abs(taken - numbered) > numbered // 100:
            raise UnsupportedError(
                f"loader.epochs: with every, loader.step counts {numbered} steps in an epoch, but "
                f"the script takes {taken}. Step after every N batches, where "
                "(loader.batch + 1) % N == 0, and where loader.batch + 1 == len(loader)"
            )
