"""Looks into torch's optimisers and schedulers, and into the wrappers of libraries."""

from __future__ import annotations

import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import torch

from weir._torch.tracing import is_compiling


def unwrap_optimizer(optimizer: Any) -> Any:
    """Returns the optimiser that accelerate or Fabric has wrapped, or the optimiser itself.

    Args:
        optimizer: The torch optimiser.

    """
    while type(optimizer).__module__ == "accelerate.optimizer" or is_fabrics(optimizer):
        optimizer = optimizer.optimizer
    return optimizer


def is_fabrics(item: Any) -> bool:
    """Returns whether a module or an optimiser is a wrapper of Lightning Fabric."""
    names = ("_FabricOptimizer", "_FabricModule")
    return any(base.__name__ in names for base in type(item).__mro__)


def shares_groups(first: Any, second: Any) -> bool:
    """Returns whether two optimisers are one, or one of them wraps the other."""
    groups = [getattr(optimizer, "param_groups", None) or [] for optimizer in (first, second)]
    return len(groups[0]) == len(groups[1]) > 0 and groups[0][0] is groups[1][0]


def find_inner_optimizer(optimizer: Any) -> Any:
    """Returns the optimiser that takes the steps of a wrapper such as SAM, or the given one."""
    for value in vars(optimizer).values():
        is_other = isinstance(value, torch.optim.Optimizer) and value is not optimizer
        if is_other and shares_groups(value, optimizer):
            return find_inner_optimizer(value)
    return optimizer


def unwrap_scheduler(scheduler: Any) -> Any:
    """Returns the scheduler that accelerate has wrapped, or the scheduler itself.

    Args:
        scheduler: The torch scheduler.

    """
    is_wrapped = type(scheduler).__module__ == "accelerate.scheduler"
    return scheduler.scheduler if is_wrapped else scheduler


@contextmanager
def allow_early_steps(optimizer: Any) -> Iterator[None]:
    """Hides torch's warning of a scheduler that steps before its optimiser.

    Args:
        optimizer: The torch optimiser.

    """
    if getattr(optimizer, "_opt_called", False):
        yield
        return
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", UserWarning)
        yield


def is_capturing() -> bool:
    """Returns whether the present operations are recorded into a CUDA graph."""
    if is_compiling():
        return False
    return bool(torch.cuda.is_initialized() and torch.cuda.is_current_stream_capturing())


def list_parameters(optimizer: Any) -> Iterator[torch.Tensor]:
    """Yields the parameters of all of an optimiser's groups."""
    return (p for group in optimizer.param_groups for p in group["params"])
