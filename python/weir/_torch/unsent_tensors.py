"""Describes what a model's file lacks, so that `load_into` gives the validated model or refuses.

The file's metadata has samples of the tensors that the module must already have. A prepared
script's state, which a run saves beside that file, has those that its training has changed.
"""

from __future__ import annotations

import json
import math
from collections.abc import Mapping
from typing import Any

import torch

from weir._torch.tensors import Bound, saved_names
from weir.machines import _is_declared

STATE_KEY = "weir.unsent"
_MAX_VALUE_BYTES = 96 << 10  # weir can ask to retain the files of a state of up to 256 KiB
_MAX_SAMPLED_TENSORS, _SAMPLE_SIZE = 400, 4
# The same weights in bfloat16 or float16 count as equal.
_RELATIVE_TOLERANCE, _ABSOLUTE_TOLERANCE = 0.01, 1e-4

_OVERRIDE = (
    "To load the trained tensors anyway, use load_state_dict(run.state_dict(), strict=False)"
)


def describe_unsaved(model: Any, tensors: list[Bound], *, has_average: bool) -> dict[str, str]:
    """Returns the field `unsaved` of the `describe` message; none for a model that is saved whole.

    Args:
        model: The torch module.
        tensors: Those that the run does not save, with their initial values.
        has_average: Whether the script has named a moving average of the model.

    """
    shared = [bound for bound in tensors if not _is_declared(bound.tensor)]
    chosen = shared[:: len(shared) // _MAX_SAMPLED_TENSORS + 1]
    names = saved_names(model) if chosen else {}
    samples = {names.get(id(b.tensor), [b.name])[0]: _take_sample(b.own) for b in chosen}
    fields = {"samples": {name: x for name, x in samples.items() if x}, "average": has_average}
    return {"unsaved": json.dumps(fields)} if any(fields.values()) else {}


def describe_changes(model: Any, changed: list[torch.Tensor]) -> dict[str, Any]:
    """Returns the fields for the client's state; none for a model that is sent whole.

    `values` has the tensors that training has changed, and `lacking` names one that is too large.
    """
    names = saved_names(model) if changed else {}
    values, lacking, spare = {}, [], _MAX_VALUE_BYTES
    for tensor in sorted(changed, key=lambda tensor: tensor.nbytes):
        for name in names.get(id(tensor), []):
            if (spare := spare - tensor.nbytes - 2 * len(name)) >= 0:
                values[name] = tensor
            else:
                lacking.append(name)
    return {STATE_KEY: {"values": values, "lacking": lacking[:1]}} if values or lacking else {}


def check_unsent(unsent: Mapping[str, Any], own: Mapping[str, Any]) -> None:
    """Refuses a module whose other tensors would not give the model that the run has validated.

    Args:
        unsent: The fields of `describe_unsaved` and `describe_changes`.
        own: The module's state dict.

    """
    if unsent.get("average"):
        raise ValueError(
            "the script keeps a moving average, which the run has not saved, and which its "
            f"metrics may be of: load the script's own checkpoint. {_OVERRIDE}"
        )
    for name in unsent.get("lacking", []):
        raise ValueError(
            f"training has changed {name}, which the run has not saved: load the script's own "
            f"checkpoint. {_OVERRIDE}"
        )
    for name, expected in unsent.get("samples", {}).items():
        found = [] if name in unsent.get("values", {}) else _take_sample(own.get(name))
        if len(found) == len(expected) and not all(map(_is_close, found, expected)):
            raise ValueError(
                f"the frozen tensor {name} has other values than in training: first load the "
                f"script's pretrained weights, or build the model with its seed. {_OVERRIDE}"
            )


def _is_close(a: float, b: float) -> bool:
    return math.isclose(a, b, rel_tol=_RELATIVE_TOLERANCE, abs_tol=_ABSOLUTE_TOLERANCE)


def _take_sample(tensor: Any) -> list[float]:
    """Returns nothing for a tensor that is missing, quantised or sharded."""
    if type(tensor) is not torch.Tensor or tensor.is_meta or tensor.layout != torch.strided:
        return []
    if tensor.is_complex() or (tensor.element_size() == 1 and tensor.dtype != torch.bool):
        return []
    values = tensor.reshape(-1)[:: tensor.numel() // _SAMPLE_SIZE | 1][:_SAMPLE_SIZE]
    return list(values.cpu().float().nan_to_num(0, 0, 0).tolist())
