"""Finds what would make local steps wrong for a script."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import torch

from weir._ddp.job import RankJob

_SUPPORTED_TYPES = (torch.float32, torch.bfloat16, torch.float16)
_MAX_COPY_DISTANCE = 0.1  # relative to the weights; a moment of their gradients is unrelated


def list_trained(modules: Sequence[Any]) -> list[Any]:
    """Returns the trained parameters of some modules, each once."""
    weights = (p for module in modules for p in module.parameters() if p.requires_grad)
    return list({id(p): p for p in weights}.values())


def find_obstacle(ddps: Sequence[Any], optimizers: Sequence[Any], job: RankJob) -> str:
    """Returns the first reason against local steps, as a clause, or an empty text."""
    if len(job.counts) == 1:
        return "there is only one machine"
    weights = list_trained(ddps)
    if any(type(p.data) is not torch.Tensor or p.dtype not in _SUPPORTED_TYPES for p in weights):
        return "the weights are sharded, quantised, complex or of 64 bits"
    ids = set(map(id, weights))
    if not any(id(p) in ids for o in optimizers for g in o.param_groups for p in g["params"]):
        return "no optimiser holds the parameters of the DDP module"
    for optimizer in optimizers:
        if _holds_copy(optimizer, ids):
            return f"{type(optimizer).__name__} keeps a copy of the weights"
    return next(filter(None, (find_module_obstacle(ddp, job) for ddp in ddps)), "")


def find_module_obstacle(ddp: Any, job: RankJob) -> str:
    """Returns why weir cannot keep the averaging of a DDP module within a machine, if it cannot."""
    if not hasattr(ddp, "_update_process_group"):
        return "local steps need PyTorch 2.2 or later"
    if ddp.process_group.size() != job.size:
        return "DDP has a process group of its own"
    if ddp._join_config.enable:
        return "the ranks have uneven inputs, with Join"
    if getattr(ddp, "_use_python_reducer", False) or ddp.mixed_precision is not None:
        return "DDP has its Python reducer, or its own mixed precision"
    if ddp._delay_all_reduce_params or hasattr(ddp, "buffer_hook"):
        return "DDP has a delayed averaging, or a hook for its buffers"
    return ""


def _holds_copy(optimizer: Any, ids: set[int]) -> bool:
    """Such an optimiser writes its copy into the weights, which would undo each version."""
    states = {p: s for p, s in optimizer.state.items() if id(p) in ids and isinstance(s, dict)}
    weight = max(states, key=lambda p: float(p.detach().norm()), default=None)
    if weight is None:
        return False
    limit = _MAX_COPY_DISTANCE * weight.detach().float().norm()
    return any(
        (x.float().to(weight.device) - weight.detach()).norm() < limit
        for x in states[weight].values()
        if type(x) is torch.Tensor and x.shape == weight.shape
    )
