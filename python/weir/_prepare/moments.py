"""Shows weir a gradient spike that Adam hides, and takes it out of the optimisers again."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from typing import Any

import torch

_MAX_GRADIENT_RMS = 1e30  # a metric must be finite
# A second moment that has grown by more in one round has had the spike.
_MAX_GROWTH = 4


class Moments:
    """Watches the second moments of optimisers such as Adam.

    After a spike, Adam's steps are hardly longer than usual. But they follow the spike for dozens
    of steps, and are then tiny for thousands.
    """

    def __init__(self, optimizers: Sequence[Any]) -> None:
        self._optimizers = optimizers
        self._means: list[float] = []  # of each second moment, at the last update
        self._earlier_means: list[float] = []  # at the update before

    def _list(self, *names: str) -> Iterator[torch.Tensor]:
        """Leaves out sharded and quantised moments."""
        states = (x for o in self._optimizers for x in o.state.values() if isinstance(x, dict))
        moments: Iterator[Any] = (state.get(name) for state in states for name in names)
        return (x for x in moments if type(x) is torch.Tensor and x.is_floating_point())

    def measure(self) -> float | None:
        """Runs before an update, and returns the root of the largest mean second moment."""
        means = [x.mean() for x in self._list("exp_avg_sq") if x.numel()]
        # One tensor leaves the device with one wait.
        values = torch.stack([x.to(means[0].device) for x in means]).tolist() if means else []
        self._earlier_means, self._means = self._means, values
        # NaN fails this too. A custom optimiser may keep other numbers than squares under the name.
        if not means or not all(mean >= 0 for mean in self._means):
            return None
        return min(math.sqrt(max(self._means)), _MAX_GRADIENT_RMS)

    def forget_last_round(self) -> None:
        """Drops the momentum, and gives each spoilt second moment its earlier mean."""
        for momentum in self._list("momentum_buffer", "exp_avg"):
            momentum.zero_()
        squares = [x for x in self._list("exp_avg_sq") if x.numel()]
        if len(squares) == len(self._earlier_means):
            for square, mean in zip(squares, self._earlier_means, strict=True):
                if mean > 0 and float(square.mean()) > _MAX_GROWTH * mean:
                    square.fill_(mean)
            self._means = self._earlier_means
