"""Carries what a model's file lacks in a client's state, which a run saves beside that file."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import torch

from weir._torch.tensors import saved_names

if TYPE_CHECKING:
    from weir._torch.binding import Module

STATE_KEY = "weir.unsent"
# Together these keep a state below the 256 KiB up to which weir can ask to retain its files.
_MAX_VALUE_BYTES, _MAX_SAMPLED_TENSORS, _SAMPLE_SIZE = 96 << 10, 400, 4
# The same weights in bfloat16 or float16 count as equal.
_RELATIVE_TOLERANCE, _ABSOLUTE_TOLERANCE = 0.01, 1e-4

_OVERRIDE = (
    "To load the trained tensors anyway, use load_state_dict(run.state_dict(), strict=False)"
)


class UnsentTensors:
    """The tensors of a state dict that the machines do not average."""

    def __init__(self, module: Module) -> None:
        self._module, names = module, saved_names(module.index.model)
        frozen = module.frozen.shared_parameters
        chosen = frozen[:: len(frozen) // _MAX_SAMPLED_TENSORS + 1]
        samples = {names.get(id(b.tensor), [b.name])[0]: _take_sample(b.own) for b in chosen}
        self._samples = {name: sample for name, sample in samples.items() if sample}

    def describe(self) -> dict[str, Any]:
        """Returns the fields for the client's state; none for a model that is sent whole.

        `values` has the tensors that training has changed, and `lacking` names those that are too
        large for it. `samples` has the first values of the unchanged frozen parameters.
        """
        changed = self._module.list_changed_unsent()
        names = saved_names(self._module.index.model) if changed else {}
        values, lacking, spare = {}, [], _MAX_VALUE_BYTES
        for tensor in sorted(changed, key=lambda tensor: tensor.nbytes):
            for name in names.get(id(tensor), []):
                if (spare := spare - tensor.nbytes - 2 * len(name)) >= 0:
                    values[name] = tensor
                else:
                    lacking.append(name)
        samples = {name: x for name, x in self._samples.items() if name not in values}
        fields = {"values": values, "lacking": lacking[:1], "samples": samples}
        return {STATE_KEY: fields} if any(fields.values()) else {}


def check_unsent(unsent: Mapping[str, Any], own: Mapping[str, Any]) -> None:
    """Refuses a module whose other tensors would not give the model that the run has validated.

    Args:
        unsent: What `UnsentTensors.describe` has put under `STATE_KEY`.
        own: The module's state dict.

    """
    for name in unsent.get("lacking", []):
        raise ValueError(
            f"training has changed {name}, which the run has not saved: load the script's own "
            f"checkpoint. {_OVERRIDE}"
        )
    for name, expected in unsent.get("samples", {}).items():
        found = _take_sample(own.get(name))
        if len(found) == len(expected) and not torch.allclose(
            *map(torch.tensor, (found, expected)), _RELATIVE_TOLERANCE, _ABSOLUTE_TOLERANCE, True
        ):
            raise ValueError(
                f"the frozen tensor {name} has other values than in training: first load the "
                f"script's pretrained weights, or build the model with its seed. {_OVERRIDE}"
            )


def _take_sample(tensor: Any) -> list[float]:
    """Returns nothing for a tensor that is missing, quantised or sharded."""
    if type(tensor) is not torch.Tensor or not tensor.is_floating_point() or tensor.is_meta:
        return []
    if tensor.layout != torch.strided or tensor.element_size() == 1 or not tensor.numel():
        return []
    row = tensor[(0,) * (tensor.ndim - 1)].reshape(-1)
    return list(row[:_SAMPLE_SIZE].float().tolist())
