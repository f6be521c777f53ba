"""The mean training loss and the other reported values of a joined script's round."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

from weir.trainer import Report

_MAX_PENDING = 1024  # losses buffered on their device before a synchronising read
_MAX_METRICS = 32  # of a round: trainer/PROTOCOL.md


class Losses:
    """Sums losses in double precision, without a GPU synchronisation in every step.

    A non-finite loss is left out, because GradScaler skips its step. If it has corrupted the model,
    weir detects that in the update.
    """

    def __init__(self) -> None:
        self._pending: list[tuple[Any, int]] = []
        self._sum: Any = 0.0
        self._samples = 0
        self._skipped_samples = 0

    def add(self, loss: Any, samples: int) -> None:
        """Records the mean loss of a batch.

        Args:
            loss: The mean loss, as a number or a tensor.
            samples: Number of samples that the loss averages over.

        """
        # A copy, since the script may go on to scale its loss in place.
        self._pending.append((loss.detach().clone() if hasattr(loss, "detach") else loss, samples))
        if len(self._pending) >= _MAX_PENDING:
            self._flush_pending()

    def summarize(self) -> tuple[float | None, int]:
        """Returns the mean and its number of samples. The mean is None if nothing was logged."""
        self._flush_pending()
        if self._samples:
            return float(self._sum) / self._samples, self._samples
        return (math.nan if self._skipped_samples else None), self._skipped_samples

    def _flush_pending(self) -> None:
        for loss, samples in self._pending:
            if math.isfinite(value := float(loss)):
                self._sum += samples * value
                self._samples += samples
            else:
                self._skipped_samples += samples
        self._pending.clear()


class RoundReport:
    """Collects what a script logs and reports during a round."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        """Begins a round."""
        self.losses = Losses()
        self.report = Report(None, 0)

    def add_values(
        self, rms: float | None, ess: float | None, metrics: Mapping[str, float | None]
    ) -> None:
        """Replaces the earlier values of those that are given."""
        old = self.report
        rms, ess = old.rms if rms is None else rms, old.ess if ess is None else ess
        self.report = Report(None, 0, 0, rms, ess, {**old.metrics, **metrics})

    def add_rate(self, rate: float) -> None:
        """Reports the learning rate as the metric `lr`, unless the script's own take its place."""
        if "lr" not in self.report.metrics and len(self.report.metrics) < _MAX_METRICS:
            self.add_values(None, None, {"lr": rate})

    def detach_loss(self, loss: Any) -> Any:
        """Returns a loss without its graph, in a type in which a callback may add it up."""
        loss = loss.detach()
        return loss.float() if loss.element_size() < 4 else loss
