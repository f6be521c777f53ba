"""Loads the unsynchronised tensors of `problem.start`, such as frozen layers and counters.

weir itself loads the synchronised tensors into the initial model.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from typing import Any

import torch

from weir._protocol.notices import UnsupportedError
from weir._torch.parallel import find_parts, is_sharded, to_local
from weir._torch.tensors import saved_names

Stored = Mapping[str, Mapping[str, Any]]
"""The field `start` of `welcome`: where each tensor of the file is, by name."""

_DTYPES = {
    "F64": "float64",
    "F32": "float32",
    "F16": "float16",
    "BF16": "bfloat16",
    "F8_E4M3": "float8_e4m3fn",
    "F8_E5M2": "float8_e5m2",
    "C64": "complex64",
    "I64": "int64",
    "I32": "int32",
    "I16": "int16",
    "I8": "int8",
    "U64": "uint64",
    "U32": "uint32",
    "U16": "uint16",
    "U8": "uint8",
    "BOOL": "bool",
}


def load_start(
    model: torch.nn.Module, tensors: Iterable[torch.Tensor], stored: Stored | None
) -> dict[str, Any]:
    """Loads stored values into tensors of the model, and returns fields for `describe`.

    Args:
        model: The torch module.
        tensors: The tensors to load.
        stored: Locations of the tensors in `problem.start`, if it is set.

    """
    if not stored:
        return {}
    saved = saved_names(model)
    loaded: list[str] = []
    missing: list[str] = []
    digest, counts = hashlib.sha256(), False
    for tensor in tensors:
        names = saved.get(id(tensor), [])
        found = [name for name in names if name in stored]
        if not found:
            if isinstance(tensor, torch.nn.Parameter):
                missing += names[:1]
            continue
        data = _read_tensor(found[0], stored[found[0]])
        _copy_tensor(found[0], stored[found[0]], data, tensor)
        loaded += found
        if not found[0].endswith("num_batches_tracked"):  # workers need no file for counters alone
            digest.update(data)
            counts = True
    use = {"loaded": loaded, "missing": missing}
    return {"start": use | ({"digest": digest.hexdigest()[:16]} if counts else {})}


def _read_tensor(name: str, place: Mapping[str, Any]) -> bytearray:
    data = bytearray(place["bytes"])
    try:
        with open(place["file"], "rb") as file:
            file.seek(place["offset"])
            if file.readinto(data) != len(data):
                raise OSError(f"{place['file']} is cut short")
    except OSError as error:
        raise UnsupportedError(f"problem.start: the trainer cannot read {name}: {error}") from None
    return data


def _copy_tensor(
    name: str, place: Mapping[str, Any], data: bytearray, tensor: torch.Tensor
) -> None:
    dtype = getattr(torch, _DTYPES.get(place["dtype"], "unknown"), None)
    shape = tuple(place["shape"])
    if shape != tuple(tensor.shape):
        raise UnsupportedError(
            f"problem.start: {name} has the shape {shape}: must be {tuple(tensor.shape)}, "
            "as in the trainer's model"
        )
    # Quantised numbers mean nothing without their scales, so only wide floats are converted.
    if dtype is None or not (dtype == tensor.dtype or _is_convertible(dtype, tensor.dtype)):
        raise UnsupportedError(
            f"problem.start: {name} has the type {place['dtype']}: must be {tensor.dtype}, "
            "as in the trainer's model"
        )
    if data:
        values = torch.frombuffer(data, dtype=dtype).reshape(shape)
        if is_sharded(tensor):
            values = values[find_parts(tensor)[torch.distributed.get_rank()]]
        to_local(tensor).copy_(values)


def _is_convertible(*dtypes: torch.dtype) -> bool:
    floats = all(dtype.is_floating_point and dtype.itemsize > 1 for dtype in dtypes)
    return floats or all(dtype in (torch.int32, torch.int64) for dtype in dtypes)
