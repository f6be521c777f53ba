"""What a prepared script does between its stretches of steps, with the global model."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

_MAX_REMEMBERED_VERSIONS = 8
_FLAGS = ("has_missed", "has_lost_variables", "judges", "has_overwritten")


class Validations:
    """The metrics and times of the script's validations. `keep` saves the public fields."""

    def __init__(self) -> None:
        self.metrics: dict[int, dict[str, float]] = {}
        """By version, of the newest validations: weir may ask after the next round has begun."""
        self.passed = 0
        """The position up to which the script has had its chance to validate."""
        self.has_missed = False
        """Whether the run has passed a boundary without this site's validation."""
        self.has_lost_variables = False
        """Whether a restart has lost what the script knew of earlier validations."""
        self.judges = False
        """Whether the script validates or saves there, so that a missed validation matters."""
        self.has_overwritten = False
        """Whether the script has saved a model that it may have chosen by too few validations."""
        self._version: int | None = None
        self._began = self._seconds = 0.0

    @property
    def is_incomplete(self) -> bool:
        """Whether the script knows of only some validations."""
        return self.has_missed or self.has_lost_variables

    def begin(self, version: int | None, waited_seconds: float) -> None:
        """Runs when the script has a version to validate. The final model may have no number."""
        self._version, self._began = version, time.monotonic() - waited_seconds
        if version is not None:
            self.metrics[version] = {}
        while len(self.metrics) > _MAX_REMEMBERED_VERSIONS:
            del self.metrics[min(self.metrics)]

    def report(self, metrics: Mapping[str, float]) -> None:
        """Adds to the metrics of the present validation."""
        self.judges |= bool(metrics)
        if self._version is not None:
            self.metrics[self._version].update(metrics)

    def end(self, position: int) -> None:
        """Runs when the script comes back."""
        self.passed, self._seconds = position, time.monotonic() - self._began

    def take_seconds(self) -> float:
        """Returns the time of the last validation, once."""
        seconds, self._seconds = self._seconds, 0.0
        return seconds

    def state_dict(self) -> dict[str, Any]:
        """Returns what survives a restart."""
        flags = {name: getattr(self, name) for name in _FLAGS}
        return {"metrics": self.metrics, "passed": self.passed} | flags

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Returns to a saved state."""
        self.metrics, self.passed = state["metrics"] | self.metrics, state["passed"]
        # A cancelled round returns to a state from before this process saw what it had missed.
        for name in _FLAGS:
            setattr(self, name, state.get(name) or getattr(self, name))
