"""What only runs of release 0.2.0 or an earlier one need."""

from __future__ import annotations

from typing import Any

from weir.losses import Losses


class NarrowLosses(Losses):
    """Sums losses in their own dtype, for older runs whose client selection may depend on it."""

    def add(self, loss: Any, samples: int) -> None:
        """Records the mean loss of a batch.

        Args:
            loss: The mean loss, as a number or a tensor.
            samples: Number of samples that the loss averages over.

        """
        self._sum += samples * (loss.detach() if hasattr(loss, "detach") else loss)
        self._samples += samples
