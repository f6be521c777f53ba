"""Notices other weights in a model than its steps have left, such as a checkpoint's."""

from __future__ import annotations

from collections.abc import Sequence

import torch

_SAMPLED_TENSORS, _SAMPLED_VALUES = 8, 64
# A script may clip, mask or normalise its weights after each step, which moves them less.
_MIN_JUMP_STEPS = 2
_STEP_DECAY = 0.9  # of the longest recent step, since several optimisers may take turns


class WeightWatch:
    """Compares a sample of the weights. Only its two questions wait for the device."""

    def __init__(self, weights: Sequence[torch.Tensor]) -> None:
        self._weights = weights[:: -(-len(weights) // _SAMPLED_TENSORS)]
        self._device = weights[0].device
        self._mark = self._sample()
        self._step = torch.zeros((), device=self._device)
        self._has_jumped = torch.zeros((), dtype=torch.bool, device=self._device)

    def begin_step(self) -> None:
        """Runs before an optimiser changes the weights."""
        now = self._sample()
        self._has_jumped |= self._is_far(now)
        self._mark = now

    def end_step(self) -> None:
        """Runs after that."""
        now = self._sample()
        distance = (now - self._mark).norm().nan_to_num(0, 0)
        self._mark, self._step = now, torch.maximum(distance, _STEP_DECAY * self._step)

    def accept(self) -> None:
        """Runs after weir has changed the weights."""
        self._mark = self._sample()

    def is_replaced(self) -> bool:
        """Returns whether the model holds other weights now, which the script may take back."""
        return bool(self._is_far(self._sample()))

    def take_jump(self) -> bool:
        """Returns whether a step has begun from other weights since the last call."""
        has_jumped = bool(self._has_jumped)
        self._has_jumped = torch.zeros_like(self._has_jumped)
        return has_jumped

    def _is_far(self, sample: torch.Tensor) -> torch.Tensor:
        return (sample - self._mark).norm() > _MIN_JUMP_STEPS * self._step

    def _sample(self) -> torch.Tensor:
        # One row avoids the copy of a tensor that is not contiguous. The first may be for padding.
        rows = (w.data[len(w) // 2] if w.ndim > 1 else w.data for w in self._weights)
        values = [row.reshape(-1)[:_SAMPLED_VALUES].to(self._device) for row in rows]
        return torch.cat(values).float()
