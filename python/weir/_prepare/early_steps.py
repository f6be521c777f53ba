"""The steps that a prepared script takes while its update travels."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

from weir._round.exchange import Exchange
from weir._round.overlap import Overlap


class EarlySteps:
    """The last steps of a round, which follow its update and count for the next one.

    They usually stay in the module, and weir sends the next version minus the update's model. The
    script keeps a copy of that model itself only if its state must have the steps, or if the slot
    has other values than the module, as for weights of bfloat16.

    A process that lacks these steps, as after a restart, takes as many more in its next round.
    """

    def __init__(self, overlap: Overlap, exchange: Exchange, *, is_saved: bool) -> None:
        self._overlap, self._exchange = overlap, exchange
        self.is_saved = is_saved
        """Whether the kept state has these steps, as a simulation needs to resume exactly."""
        self._is_in_module = False
        self._began = self._seconds = 0.0
        self.count = 0
        """The steps whose change waits for the next version."""

    @property
    def takes_changes(self) -> bool:
        """Whether the steps may stay in the module."""
        return not self.is_saved and self._exchange.module.is_stored_exactly

    @property
    def needs_saving(self) -> bool:
        """Whether there are steps for the kept state."""
        return self.is_saved and self.count > 0

    def begin(self, work: Mapping[str, Any], *, stays_in_module: bool) -> bool:
        """Runs when the update is sent, and returns False if the model is seen to have diverged."""
        self._began, self._is_in_module = time.monotonic(), stays_in_module
        if stays_in_module:
            return True
        self._overlap.record_sent(work)
        return self._overlap.steps > 0

    def end(self, count: int) -> None:
        """Runs after so many steps."""
        if not self._is_in_module:
            self._overlap.end()
        self.count, self._seconds = count, time.monotonic() - self._began

    def expect(self, work: Mapping[str, Any]) -> None:
        """Drops steps in the module if the next round comes without their change."""
        if self._is_in_module and "change" not in work:
            self.discard()

    def load_version(self) -> None:
        """Gives the module the version of the open request, without these steps."""
        if self._is_in_module:
            self.discard()
        self._exchange.load_version()

    def carry_over(self, work: Mapping[str, Any]) -> tuple[int, float]:
        """Gives the module a round's version plus these steps, and returns their count and time."""
        carried, requests = (self.count, self._seconds), self._exchange.requests
        if self.count and self._is_in_module:
            self._exchange.module.add_change(requests.get_tensors(work["change"]), requests.tensors)
        else:
            self._exchange.load_version()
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
        self.count, self._seconds, self._is_in_module = state["count"], 0.0, False
        if self.count:
            self._overlap.load_state_dict(state["overlap"])
