"""Decides, before the first round, which tensors of a torch module are synchronised."""

from __future__ import annotations

from typing import Any, Literal

import torch

from weir._protocol import semantics
from weir._protocol.array_model import match_statistics
from weir._torch.tensors import Index, Place

Role = Literal["param", "mean", "local", "reset", "constant"]
"""`param` and `mean` tensors are synchronised. `local` tensors stay with their client, `reset`
tensors start every round at their initial values, and `constant` tensors are frozen."""

_KERAS_STATISTICS = ("moving_mean", "moving_variance")  # Keras 3 has them as frozen parameters


def assign_roles(
    index: Index, buffers: Literal["mean", "local"], statistics: Any, rules: int
) -> list[tuple[str, torch.Tensor, Role]]:
    """Returns every tensor of a model with its name and role: parameters first, then buffers.

    Args:
        index: The index of the model's tensors.
        buffers: Whether floating-point buffers are averaged (`mean`) or stay `local`.
        statistics: Names or glob patterns of frozen tensors to average.
        rules: The run's semantics version.

    """
    model = index.model
    state = model.state_dict(keep_vars=True)
    averaged: Role = "local" if buffers == "local" else "mean"
    named = dict(model.named_parameters()) | dict(model.named_buffers())
    saved = set(state)
    if rules in semantics.WHOLE_TRAINING_STATE:  # a wrapper may remove its own name from the keys
        stored = {id(tensor) for tensor in state.values()}
        saved |= {name for name, tensor in named.items() if id(tensor) in stored}
    marks = rules in semantics.MARKED_STATISTICS
    marked = match_statistics(statistics, named) if marks else set()

    def choose(name: str, place: Place) -> Role:
        tensor = place.tensor
        if place.is_parameter and tensor.requires_grad:
            return "param"
        if name in marked:
            if not tensor.is_floating_point() or name not in saved:
                raise TypeError(
                    f"statistics: {name} cannot be averaged: it must have a floating-point type, "
                    "and be in the state dict"
                )
            return "mean"
        if place.is_parameter:
            if not marks:
                return "constant"
            if name.endswith(_KERAS_STATISTICS):
                return averaged
            # Keras 3 has its counters and random states as parameters, too.
            return "constant" if tensor.is_floating_point() or tensor.ndim > 1 else "reset"
        role: Role = averaged if tensor.is_floating_point() and name in saved else "reset"
        is_constant = rules in semantics.TRACKED_TENSORS and _is_constant(place, role)
        return "constant" if is_constant else role

    return [(n, t, choose(n, index.places[index.paths[id(t)][0]])) for n, t in named.items()]


def _is_constant(place: Place, role: Role) -> bool:
    """Returns whether a buffer is evidently a constant.

    Any other saved buffer of floating-point numbers may be a statistic. It is part of the model,
    and takes no room in an update as long as it does not change.
    """
    buffer = place.tensor
    if buffer.layout != torch.strided or buffer.is_meta:
        return True
    if place.is_saved and is_quantised(place.owner):
        return True
    # Infinities cannot be averaged. In a matrix they are a mask.
    suspect = buffer.is_floating_point() and (role == "mean" or buffer.ndim > 1)
    return suspect and buffer.element_size() > 1 and bool(buffer.isinf().any())


def is_quantised(layer: torch.nn.Module) -> bool:
    """Returns whether a layer saves a quantized matrix. Indices (int64) and masks do not count.

    Args:
        layer: The module to inspect.

    """
    unsaved = getattr(layer, "_non_persistent_buffers_set", ())
    return any(
        t is not None
        and key not in unsaved
        and t.ndim > 1
        and t.dtype != torch.bool
        and (t.element_size() == 1 or t.dtype == torch.int32)
        for key, t in (*layer._parameters.items(), *layer._buffers.items())
    )
