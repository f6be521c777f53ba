"""Places a machine's steps on a timeline that counts steps, and moves its schedulers there."""

from __future__ import annotations

from collections import deque

from weir._prepare.boundaries import Boundaries
from weir._prepare.numbering import MAX_RANK, DrySteps, choose_steps, rank_number, rank_step
from weir._prepare.requests import Request
from weir._prepare.schedulers import TimelineSchedulers
from weir._protocol.notices import warn

# A finding needs this many multiples of ten, of which a machine has missed this share.
_MIN_COUNTED_HOOKS, _MAX_MISSED_SHARE = 16, 0.25


class Placement:
    """Follows the planned steps of a round. A subclass chooses them."""

    unit = 1.0
    """The batches in one step of the timeline, if the placement counts batches."""
    last_size = 1
    """The batches of the last step, likewise."""
    version_steps = 0.0
    """The steps that the script alone takes up to the newest version."""

    def __init__(self, schedulers: TimelineSchedulers) -> None:
        self._schedulers = schedulers
        self._planned: deque[int] = deque()

    @property
    def position(self) -> int:
        """Where the present step of the open round stands."""
        return self._planned[0]

    @property
    def is_last_step(self) -> bool:
        """Whether the present step ends its round."""
        return len(self._planned) == 1

    def begin_round(self, request: Request, boundaries: Boundaries) -> None:
        """Plans a round."""
        self.version_steps = request.position
        self._planned = deque(self._choose_positions(request, boundaries))

    def begin_step(self, boundaries: Boundaries) -> None:
        """Runs before a step's first batch."""
        self._move_schedulers(self.position, boundaries, is_validated=False)

    def end_step(self) -> bool:
        """Returns whether the round is complete."""
        self._planned.popleft()
        return not self._planned

    def arrive(self, position: int, boundaries: Boundaries) -> None:
        """Runs before the script validates the version at a position."""
        self.version_steps = position
        self._move_schedulers(position, boundaries, is_validated=True)

    def _choose_positions(self, request: Request, boundaries: Boundaries) -> list[int]:
        raise NotImplementedError

    def _move_schedulers(
        self, position: int, boundaries: Boundaries, *, is_validated: bool
    ) -> None:
        epoch = 0 if boundaries.counts_batches else boundaries.epoch
        self._schedulers.move_to(position, epoch, is_validated=is_validated)


class TrainerPlacement(Placement):
    """Gives a library's trainer each epoch's first step, and the round numbers of its hooks."""

    def __init__(self, schedulers: TimelineSchedulers, *, has_hooks: bool) -> None:
        super().__init__(schedulers)
        self._has_hooks = has_hooks
        self._due = self._missed = 0

    def _choose_positions(self, request: Request, boundaries: Boundaries) -> list[int]:
        last, first = boundaries.find_next(request.position) - 1, boundaries.first
        epoch = boundaries.epoch or boundaries.intervals[0]  # a resumed trainer has it there

        def rank(step: int) -> int:
            if step == last:
                return MAX_RANK
            return max(rank_step(first + step), rank_number((first + step) % epoch))

        steps = range(request.position, max(request.end, request.position + 1))
        chosen = choose_steps(steps, request.steps, rank)
        if self._has_hooks:
            numbers = range(first + steps.start, first + steps.stop)
            self._count_missed_hooks(numbers, {first + step for step in chosen}, epoch)
        return chosen

    def _count_missed_hooks(self, steps: range, chosen: set[int], epoch: int) -> None:
        due = [step for step in steps if (step + 1) % 10 < 2 or step % epoch % 10 == 0]
        self._due += len(due)
        self._missed += sum(step not in chosen for step in due)
        if self._due >= _MIN_COUNTED_HOOKS and self._missed > _MAX_MISSED_SHARE * self._due:
            self._has_hooks = False
            warn(
                "hooks_skipped",
                "a machine takes so few of the steps that it skips many multiples of 10. If a hook "
                "goes by global_step or batch_idx, it runs less often there than alone: write "
                "`if global_step >= next_due` in place of `if global_step % n == 0`",
            )


class RangePlacement(Placement):
    """Keeps the steps of `loader.range` and `loader.steps` off the numbers of dry iterations."""

    def __init__(self, schedulers: TimelineSchedulers, dry: DrySteps, own_first: int) -> None:
        super().__init__(schedulers)
        self._dry, self._own_first = dry, own_first

    def arrive(self, position: int, boundaries: Boundaries) -> None:
        """Stops one step short, for the dry iteration that has the last step's number."""
        super().arrive(position - boundaries.includes(position), boundaries)
        self.version_steps = position

    def _choose_positions(self, request: Request, boundaries: Boundaries) -> list[int]:
        first = boundaries.first
        self._schedulers.assume_resumed(self._own_first - first, epochs=0)
        numbers = range(first + request.position, first + max(request.end, request.position + 1))
        return [number - first for number in self._dry.choose(numbers, request.steps)]
