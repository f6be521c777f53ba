"""The length of a script, and the steps after which it needs the global model."""

from __future__ import annotations

from typing import NamedTuple


class Boundaries(NamedTuple):
    """The field `timeline` of trainer/PROTOCOL.md. A position counts the script's steps alone."""

    steps: int
    epoch: int = 0
    in_epoch: int = 0
    intervals: tuple[int, ...] = ()
    counts_batches: bool = False

    def with_length(self, steps: int) -> Boundaries:
        """Returns the boundaries in steps, once it is known how many the script has."""
        if not self.counts_batches:
            return self
        return Boundaries(steps, steps // (self.steps // self.epoch))

    def with_accumulation(self, batches: int) -> Boundaries:
        """Returns the boundaries in steps, once it is known how many batches a step takes."""
        if not self.counts_batches:
            return self
        return self.with_length(self.steps // self.epoch * max(1, self.epoch // batches))

    def find_next(self, position: int) -> int:
        """Returns the first boundary after a position, and at most the last one."""
        intervals = filter(None, (self.epoch, *self.intervals))
        found = [self.steps, *((position // n + 1) * n for n in intervals)]
        if self.in_epoch:
            found.append(position + self.in_epoch - position % self.epoch % self.in_epoch)
        return min(found)

    def includes(self, position: int) -> bool:
        """Returns whether a position is a boundary."""
        return position > 0 and self.find_next(position - 1) == position
