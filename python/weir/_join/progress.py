"""The place of a joined script's next step in the run's budget."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from weir._join.schedulers import FollowingScheduler, follow_together
from weir._protocol.budget import RoundBudget


class Progress:
    """Tracks the step, and keeps the schedulers of `follow_budget` there."""

    def __init__(self, budget: RoundBudget | None) -> None:
        self.budget = budget
        """That of the present round; None if the run has no budget."""
        self.step = 0
        """The step of the round that the present iteration takes, from 0."""
        self.schedulers: list[FollowingScheduler] = []
        """Those that follow the budget."""

    @property
    def share(self) -> float | None:
        """The share of the budget that is spent before the step."""
        return None if self.budget is None else float(self.budget.locate_step(self.step))

    def follow(self, lengths: Mapping[Any, Any]) -> None:
        """Replaces the schedulers that follow the budget."""
        self.schedulers = follow_together(lengths)
        self.place_schedulers()

    def begin_round(self, work: Mapping[str, Any], step: int) -> None:
        """Begins the round of a `work` message, of which an overlap may have taken some steps."""
        if self.budget is None:
            return
        self.budget, self.step = self.budget.for_round(work), step
        for scheduler in self.schedulers:
            scheduler.begin_round(self.budget)
        self.place_schedulers()

    def begin_overlap(self, budget: RoundBudget | None) -> None:
        """Begins the steps that precede the next `work` message."""
        self.budget, self.step = budget or self.budget, 0
        self.place_schedulers()

    def replace_own_calls(self) -> None:
        """Is `place_schedulers` after the script's own code, which may have changed the rates."""
        for scheduler in self.schedulers:
            scheduler.check_own_calls()
        self.place_schedulers()

    def place_schedulers(self) -> None:
        """Moves the schedulers to the step, wherever the script's own calls have left them."""
        for scheduler in self.schedulers:
            assert self.budget is not None
            scheduler.place(self.budget, self.step)
