"""The mean training loss of a joined script's round."""

from __future__ import annotations

import math
from typing import Any

_MAX_PENDING = 1024  # losses that may stay on their device before the script waits for them


class Losses:
    """Adds up losses in double precision, without waiting for a GPU in every step.

    A loss that is not finite is left out: GradScaler skips its step. If it has spoilt the model,
    weir sees that in the update.
    """

    def __init__(self) -> None:
        self._pending: list[tuple[Any, int]] = []
        self._sum: Any = 0.0
        self._samples = 0
        self._skipped = 0

    def add(self, loss: Any, samples: int) -> None:
        """Notes the mean loss of some samples: a number or a tensor."""
        # A copy, since the script may go on to scale its loss in place.
        self._pending.append((loss.detach().clone() if hasattr(loss, "detach") else loss, samples))
        if len(self._pending) >= _MAX_PENDING:
            self._fold()

    def summarize(self) -> tuple[float | None, int]:
        """Returns the mean and its number of samples. The mean is None if nothing was logged."""
        self._fold()
        if self._samples:
            return float(self._sum) / self._samples, self._samples
        return (math.nan if self._skipped else None), self._skipped

    def _fold(self) -> None:
        for loss, samples in self._pending:
            if math.isfinite(value := float(loss)):
                self._sum += samples * value
                self._samples += samples
            else:
                self._skipped += samples
        self._pending.clear()


class NarrowLosses(Losses):
    """Adds up all losses in their own type, in runs that began so: selection may depend on it."""

    def add(self, loss: Any, samples: int) -> None:
        """Notes the mean loss of some samples: a number or a tensor."""
        self._sum += samples * (loss.detach() if hasattr(loss, "detach") else loss)
        self._samples += samples
