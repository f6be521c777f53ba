"""Keeps the running statistics of normalisation layers on the timeline."""

from __future__ import annotations

from typing import Any, NamedTuple

import torch

_FIELDS = ("running_mean", "running_var", "num_batches_tracked")


class _Layer(NamedTuple):
    """A layer, and its values at the beginning of a round."""

    module: Any
    mean: torch.Tensor
    variance: torch.Tensor
    batches: torch.Tensor


class RunningStatistics:
    """Lets BatchNorm forget old batches as quickly as it does in the script alone.

    With a decay of d, n batches move a statistic by the share 1 - d^n of the way to their own
    weighted mean. If each step stands for k steps of the timeline, that share should be
    1 - d^(kn). So the round's change is multiplied by the ratio of the two, which keeps a statistic
    between its old value and that mean. Raising the layer's `momentum` would do much the same, but
    the script would see it, and `torch.compile` would compile the layer again.
    """

    def __init__(self, model: Any) -> None:
        self._model = model
        self._layers: list[_Layer] = []

    def begin_round(self) -> None:
        """Notes the statistics of the version that the model holds."""
        modules = filter(_has_statistics, self._model.modules())
        self._layers = [_Layer(m, *(getattr(m, name).clone() for name in _FIELDS)) for m in modules]

    def extrapolate_to_timeline(self, factor: float) -> None:
        """Runs before an update, each of whose steps stands for `factor` steps of the timeline."""
        for layer in self._layers if factor > 1 else ():
            module = layer.module
            # A moving average of the model copies the count, but is in evaluation mode.
            if not (module.training and _has_statistics(module)):
                continue
            batches, decay = int(module.num_batches_tracked - layer.batches), 1 - module.momentum
            if batches > 0:
                ratio = (1 - decay ** (factor * batches)) / (1 - decay**batches)
                _multiply_change(module.running_mean, layer.mean, ratio)
                _multiply_change(module.running_var, layer.variance, ratio)
                module.running_var.data.clamp_(min=0)  # the ratio also multiplies rounding errors


def _has_statistics(module: Any) -> bool:
    """Without a momentum, a layer takes the mean of all batches, and has nothing to forget."""
    momentum = getattr(module, "momentum", None)
    has_decay = isinstance(momentum, float) and 0 < 1 - momentum < 1
    return has_decay and all(torch.is_tensor(getattr(module, name, None)) for name in _FIELDS)


def _multiply_change(statistic: torch.Tensor, before: torch.Tensor, ratio: float) -> None:
    statistic.data.add_(statistic.data - before.to(statistic), alpha=ratio - 1)
