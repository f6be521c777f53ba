"""Where the steps of a round stand in the run's budget, `stop.steps`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple


class RoundBudget(NamedTuple):
    """The fields `budget`, `spent` and `pace` of trainer/PROTOCOL.md."""

    total: int
    """Optimiser steps of all clients together."""
    spent: float = 0
    """The run's steps before the round."""
    pace: float = 1.0
    """The run's steps for each step of the round."""

    def for_round(self, work: Mapping[str, Any]) -> RoundBudget:
        """Returns the budget of the round that a `work` message begins."""
        return RoundBudget(self.total, work.get("spent", 0), work.get("pace") or 1.0)

    def after(self, steps: int) -> RoundBudget:
        """Returns the budget of a round that would begin after some steps of this one."""
        return self._replace(spent=self.spent + self.pace * steps)

    def locate_step(self, step: int, length: int = 1) -> float:
        """Returns where a step of the round, from 0, stands on a scale from 0 to `length`."""
        # Dividing last keeps a whole number exact.
        return min(length, (self.spent + self.pace * step) * length / self.total)


def read_budget(welcome: Mapping[str, Any]) -> RoundBudget | None:
    """Returns the budget before the first round, or None if the run has none.

    Args:
        welcome: The `welcome` message from weir.

    """
    return RoundBudget(int(welcome["budget"])) if welcome.get("budget") else None
