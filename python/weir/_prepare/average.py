"""Lets a script's moving average follow the global models, at the pace of the script alone."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any

import torch

from weir._protocol.notices import UnsupportedError

_SAMPLE_SIZE = 4096
_MAX_SHARE = 1 - 2**-20  # of an update that copies the weights; its logarithm must be finite

Pair = tuple[torch.Tensor, torch.Tensor]
"""A tensor of the model, and its average."""


def find_averages(model: Any, ema: Any) -> list[MovingAverage]:
    """Returns the average of the trained weights, and that of the buffers, whose decay may differ.

    Args:
        model: The torch module.
        ema: A module with the same parameters, or a list of tensors; or None.

    """
    if ema is None:
        return []
    is_module = isinstance(ema, torch.nn.Module)
    averages = list(ema.parameters()) if is_module else ema
    if not isinstance(averages, list | tuple):
        raise UnsupportedError(
            f"weir.prepare: ema is a {type(ema).__name__}: pass the module or the list of tensors "
            "that it holds, such as ema.module, ema.ema or ema.shadow_params"
        )
    weights = list(model.parameters())
    if {id(w) for w in weights} & {id(a) for a in averages}:
        raise UnsupportedError(
            "weir.prepare: ema is a part of the model: pass only the trained module as the model"
        )
    pairs = _pair(weights, averages) or _pair([w for w in weights if w.requires_grad], averages)
    if not pairs:
        raise UnsupportedError(
            "weir.prepare: ema has other parameters than the model: they must have the same "
            "shapes, in the same order"
        )
    groups = [[(w, a) for w, a in pairs if w.requires_grad]]
    if is_module:
        groups.append(_pair(_list_statistics(model), _list_statistics(ema)))
    return [MovingAverage(group) for group in groups if group]


def _pair(weights: Sequence[Any], averages: Sequence[Any]) -> list[Pair]:
    if [w.shape for w in weights] != [getattr(a, "shape", None) for a in averages]:
        return []
    return list(zip(weights, averages, strict=True))


def _list_statistics(module: Any) -> list[torch.Tensor]:
    return [b for b in module.buffers() if b.is_floating_point()]


class MovingAverage:
    """Measures the decay from the script's own updates, and applies it to the timeline's steps.

    Between two global models, the weights count as a line. It holds two copies of its tensors.
    """

    def __init__(self, pairs: list[Pair]) -> None:
        self._pairs = pairs
        self._position = 0.0  # of `_saved`
        self._saved: list[Pair] = []
        self._rate: float | None = None  # the negative logarithm of the decay, for each step
        self._seen: torch.Tensor | None = None  # a sample of the average
        self._log_decay: Any = 0.0  # since `_position`. It stays on the device, which need not wait
        self._steps = 0
        # A constant tensor, such as a mask, would not show the decay.
        self._probes = sorted(pairs, key=lambda pair: -pair[0].numel())[:2] + pairs[-2:]

    def list_tensors(self) -> list[torch.Tensor]:
        """Returns the script's tensors of the average."""
        return [average for _, average in self._pairs]

    def observe(self, steps: int = 0) -> None:
        """Notes any update of the average, and the steps that the machine has taken."""
        if self._seen is None:
            return
        weights, average = self._take_samples()
        gap, change = weights - self._seen, average - self._seen
        share = (change * gap).sum() / (gap * gap).sum().clamp(min=torch.finfo(gap.dtype).tiny)
        self._log_decay = self._log_decay + torch.log1p(-share.clamp(0, _MAX_SHARE))
        self._seen, self._steps = average, self._steps + steps

    def ignore_updates(self) -> None:
        """Forgets what dry iterations have done to the average."""
        if self._seen is not None:
            self._seen = self._take_samples()[1]

    def move_to(self, position: float) -> None:
        """Runs when the model is the global one after so many steps of the script alone."""
        log_decay = float(self._log_decay)
        if self._steps:
            self._rate = -log_decay / self._steps if math.isfinite(log_decay) else self._rate
            self._log_decay, self._steps = 0.0, 0
        if not self._saved:  # a machine that joins late has only its initial average
            self._saved = [(a.detach().clone(), a.detach().clone()) for _, a in self._pairs]
        if self._rate is not None or position == 0:
            self._apply_decay((self._rate or 0.0) * max(0.0, position - self._position))
            self._position = position
        self._seen = self._take_samples()[1]

    def state_dict(self) -> dict[str, Any]:
        """Returns what survives a restart."""
        measured = {"log_decay": float(self._log_decay), "steps": self._steps}
        return {"position": self._position, "rate": self._rate, "saved": self._saved} | measured

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Returns to a saved state. The next `move_to` writes the average."""
        self._position, self._rate, self._seen = state["position"], state["rate"], None
        self._log_decay, self._steps = state["log_decay"], state["steps"]
        self._saved = [
            (w.to(own.device), a.to(own.device))
            for (w, a), (_, own) in zip(state["saved"], self._pairs, strict=False)
        ]

    def _apply_decay(self, exponent: float) -> None:
        """Solves da/dt = rate (w - a) for weights that move evenly from the old to the new ones."""
        moved = -math.expm1(-exponent)
        of_new = 1 - moved / exponent if exponent > 0 else 0.0
        for (weight, average), (old_weight, old) in zip(self._pairs, self._saved, strict=True):
            new_weight = weight.detach().to(old)
            if not torch.equal(old, new_weight):  # a constant may be infinite
                old.lerp_(old_weight, moved).add_(new_weight - old_weight, alpha=of_new)
            old_weight.copy_(new_weight)
            average.detach().copy_(old)

    def _take_samples(self) -> Pair:
        device = self._probes[0][1].device
        weights, averages = (
            torch.cat([_take_sample(tensor).to(device) for tensor in tensors])
            for tensors in zip(*self._probes, strict=True)
        )
        return weights, averages


def _take_sample(tensor: torch.Tensor) -> torch.Tensor:
    flat = tensor.detach().reshape(-1)
    return flat[:: flat.numel() // _SAMPLE_SIZE | 1].float().nan_to_num(0, 0, 0)
