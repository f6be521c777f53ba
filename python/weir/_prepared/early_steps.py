"""The steps that a prepared script takes while its update travels."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

from weir._script.overlap import Overlap


class EarlySteps:
    """The last steps of a round, which follow its update and count for the next one.

    A process that lacks them, as after a restart, takes as many more in its next round.
    """

    def __init__(self, overlap: Overlap, *, is_saved: bool) -> None:
        self._overlap = overlap
        self.is_saved = is_saved
        """Whether the kept state has these steps, as a simulation needs to resume exactly."""
        self._began = self._seconds = 0.0
        self.count = 0
        """The steps whose change waits for the next version."""

    @property
    def needs_saving(self) -> bool:
        """Whether there are steps for the kept state."""
        return self.is_saved and self.count > 0

    def begin(self, work: Mapping[str, Any]) -> bool:
        """Runs when the update is sent, and returns False for a model that has diverged."""
        self._began = time.monotonic()
        self._overlap.record_sent(work)
        return self._overlap.steps > 0

    def end(self, count: int) -> None:
        """Takes the change of so many steps out of the module."""
        self._overlap.end()
        self.count, self._seconds = count, time.monotonic() - self._began

    def carry_over(self) -> tuple[int, float]:
        """Adds the change to the version in the module, and returns its steps and their seconds."""
        carried = self.count, self._seconds
        if self.count:
            self._overlap.carry_over()
        self.discard()
        return carried

    def discard(self) -> None:
        """Drops the change, for a version that the script validates."""
        self.count, self._seconds = 0, 0.0

    def state_dict(self) -> dict[str, Any]:
        """Returns what survives a restart."""
        if not self.needs_saving:
            return {"count": 0}
        return {"count": self.count, "overlap": self._overlap.state_dict()}

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Returns to a saved state."""
        self.count, self._seconds = state["count"], 0.0
        if self.count:
            self._overlap.load_state_dict(state["overlap"])
