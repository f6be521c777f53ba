"""The length of a script, and the steps after which it needs the global model."""

from __future__ import annotations

from typing import Any, NamedTuple


class Boundaries(NamedTuple):
    """The field `timeline` of trainer/PROTOCOL.md. A position counts the script's steps alone."""

    steps: int
    epoch: int = 0
    in_epoch: int = 0
    intervals: tuple[int, ...] = ()
    counts_batches: bool = False
    first: int = 0
    """The number that the script gives its first epoch, or without epochs its first step."""

    def describe(self) -> dict[str, Any]:
        """Returns the fields for weir. A `first` of 0 is absent, as in stored descriptions."""
        return {name: x for name, x in self._asdict().items() if name != "first" or x}

    def with_length(self, steps: int, epoch: int = 0) -> Boundaries:
        """Returns the boundaries of the run, which may have begun before a script that resumes.

        Args:
            steps: The run's length.
            epoch: The steps of its epochs. With 0, they follow from the length.

        """
        if not self.epoch:
            return self._replace(steps=steps, first=self.first + self.steps - steps)
        if not self.counts_batches:
            return self
        own_epochs = self.steps // self.epoch
        epoch = epoch or steps // own_epochs
        first = self.first + own_epochs - steps // epoch
        return Boundaries(steps, epoch, 0, self.intervals, first=first)

    def with_accumulation(self, batches: int) -> Boundaries:
        """Returns the boundaries in steps of so many batches, as problem.Timeline.InSteps does."""
        if not self.counts_batches:
            return self
        epoch = -(-self.epoch // batches) if self.intervals else max(1, self.epoch // batches)
        return self.with_length(self.steps // self.epoch * epoch)

    def find_next(self, position: int) -> int:
        """Returns the first boundary after a position, and at most the last one."""
        number = position if self.epoch else position + self.first
        intervals = filter(None, (self.epoch, *self.intervals))
        found = [self.steps, *(position + n - number % n for n in intervals)]
        if self.in_epoch:
            found.append(position + self.in_epoch - position % self.epoch % self.in_epoch)
        return min(found)

    def includes(self, position: int) -> bool:
        """Returns whether a position is a boundary."""
        return position > 0 and self.find_next(position - 1) == position
