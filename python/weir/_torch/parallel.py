"""Recognises how a model is distributed over ranks, and refuses all but data parallelism."""

from __future__ import annotations

import itertools
import sys
from collections.abc import Iterator
from typing import Any

import torch
from torch.nn.parallel import DistributedDataParallel

from weir._protocol.notices import UnsupportedError
from weir._torch.tensors import bare

SUPPORTED = "use DDP or FSDP2 (fully_shard) over all ranks"
DEEPSPEED = f"DeepSpeed is not supported: {SUPPORTED}"
_FSDP1 = f"FullyShardedDataParallel (FSDP1) is not supported: {SUPPORTED}"
PIPELINE = f"pipeline parallelism is not supported: {SUPPORTED}"

Part = tuple[slice, ...]
"""The index of a shard in its whole tensor."""


def is_sharded(tensor: Any) -> bool:
    """Returns whether a value is a DTensor.

    Args:
        tensor: Any value.

    """
    return isinstance(tensor, _find_class("torch.distributed.tensor", "DTensor"))


def _find_class(module: str, name: str) -> Any:
    """Returns a class for `isinstance` without importing it: a slow import that few need."""
    return getattr(sys.modules.get(module), name, ())


def to_local(tensor: torch.Tensor) -> torch.Tensor:
    """Returns this rank's shard of a DTensor, or a plain tensor, without a copy or a graph.

    Args:
        tensor: The tensor.

    """
    return tensor.detach().to_local() if is_sharded(tensor) else tensor.data


def find_parts(tensor: Any) -> dict[int, Part]:
    """Returns each rank's part of a DTensor. Parts are cut as by `torch.chunk`, and may be empty.

    Args:
        tensor: The DTensor.

    """
    mesh, parts = tensor.device_mesh.mesh, {}
    for coordinates in itertools.product(*map(range, mesh.shape)):
        part = [slice(0, size) for size in tensor.shape]
        for placement, index, count in zip(tensor.placements, coordinates, mesh.shape, strict=True):
            if placement.is_shard():
                size = tensor.shape[placement.dim]
                step = -(-size // count)
                part[placement.dim] = slice(min(index * step, size), min((index + 1) * step, size))
        parts[int(mesh[coordinates])] = tuple(part)
    return parts


def unwrap(model: Any) -> Any:
    """Returns the module within DDP and torch.compile, whose names are the same at every site.

    Args:
        model: The torch module.

    """
    while isinstance(model := bare(model), DistributedDataParallel):
        model = model.module
    return model


def reshard(model: torch.nn.Module) -> None:
    """Makes FSDP2 modules hold their shards. After an evaluation they hold whole parameters.

    Args:
        model: The torch module.

    """
    for module in _fsdp_modules(model):
        module.reshard()


def _fsdp_modules(model: torch.nn.Module) -> Iterator[Any]:
    kind = _find_class("torch.distributed.fsdp", "FSDPModule")
    return (m for m in model.modules() if isinstance(m, kind)) if kind else iter(())


def is_distributed(model: torch.nn.Module) -> bool:
    """Returns whether a model is sharded, or is trained by DDP in several processes.

    Args:
        model: The torch module.

    """
    fsdp1 = _find_class("torch.distributed.fsdp", "FullyShardedDataParallel")
    return (
        any(size > 1 for size in _ddp_sizes(model))
        or next(_fsdp_modules(model), None) is not None
        or any(isinstance(m, fsdp1) and m.world_size > 1 for m in model.modules())
        or any(map(is_sharded, model.parameters()))
    )


def _ddp_sizes(model: torch.nn.Module) -> list[int]:
    return [
        m.process_group.size() for m in model.modules() if isinstance(m, DistributedDataParallel)
    ]


def require_data_parallelism(model: torch.nn.Module, count: int) -> None:
    """Refuses a model that is neither replicated nor sharded by FSDP2 over all ranks.

    Args:
        model: The torch module, with its wrappers.
        count: Number of ranks.

    """
    fsdp1 = _find_class("torch.distributed.fsdp", "FullyShardedDataParallel")
    for module in model.modules():
        if type(module).__module__.partition(".")[0] == "deepspeed":
            raise UnsupportedError(DEEPSPEED)
        if isinstance(module, fsdp1):
            raise UnsupportedError(_FSDP1)
    for size in _ddp_sizes(model):
        if size < count:
            raise UnsupportedError(f"DDP spans {size} of {count} ranks: tensor or {PIPELINE}")
    reshard(model)
    managed = {id(p) for m in _fsdp_modules(model) for p in m.parameters()}
    for name, tensor in itertools.chain(model.named_parameters(), model.named_buffers()):
        if hasattr(tensor, "ds_id"):  # ZeRO stage 3
            raise UnsupportedError(DEEPSPEED)
        if hasattr(tensor, "_fsdp_flattened"):  # the callbacks get the model without its wrapper
            raise UnsupportedError(_FSDP1)
        if not is_sharded(tensor):
            continue
        kinds = [type(placement).__name__ for placement in tensor.placements]
        is_replicated = set(kinds) == {"Replicate"}
        is_fsdp = id(tensor) in managed and kinds in (["Shard"], ["Replicate", "Shard"])
        if not (is_replicated or is_fsdp):
            raise UnsupportedError(f"tensor parallelism is not supported ({name}): {SUPPORTED}")
        if (size := tensor.device_mesh.size()) < count:
            raise UnsupportedError(f"{name} spans {size} of {count} ranks: tensor or {PIPELINE}")
