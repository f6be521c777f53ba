"""What stops a prepared script before its first step, because the run would be wrong."""

from __future__ import annotations

import gc
import sys
from collections.abc import Iterator, Sequence
from typing import Any

import torch

from weir._protocol.notices import UnsupportedError
from weir._torch.optimizers import find_inner_optimizer, list_parameters, shares_groups
from weir.machines import _count_machines

_ORDER = (
    "weir.prepare takes the torch module, its optimiser, the loader and the schedulers, in "
    "this order. For several modules or optimisers, pass lists"
)


def check_arguments(model: Any, optimizers: Sequence[Any], schedulers: Sequence[Any]) -> None:
    """Refuses the arguments of `weir.prepare`, if they lack something or are out of order."""
    if not hasattr(model, "named_parameters"):
        raise UnsupportedError(_ORDER)
    if not (optimizers and all(hasattr(o, "param_groups") for o in optimizers)):
        raise UnsupportedError(
            "weir.prepare has no optimiser as its second argument: if the script updates its "
            f"weights by hand, let torch.optim.SGD do that. {_ORDER}"
        )
    for scheduler in schedulers:
        if not any(_is_scheduler_of(scheduler, own) for own in optimizers):
            raise UnsupportedError(
                f"weir.prepare: the {type(scheduler).__name__} is no scheduler of the optimiser: "
                "pass other objects in keep=[...]"
            )
    for optimizer in optimizers:
        # An optimiser that is loaded from a checkpoint may have had a scheduler for its warm-up.
        is_served = optimizer.state or any(_is_scheduler_of(s, optimizer) for s in schedulers)
        if not is_served and _has_scheduler(optimizer):
            raise UnsupportedError(
                "weir.prepare: the optimiser has a scheduler, which weir must move: pass it too, "
                "after the loader"
            )


def check_training(model: Any, optimizers: Sequence[Any]) -> None:
    """Refuses a model or an optimiser that weir cannot serve, in a loop or a library's trainer."""
    for name, parameter in model.named_parameters():
        if torch.nn.parameter.is_lazy(parameter):
            raise UnsupportedError(
                f"weir.prepare: {name} belongs to a lazy layer, and has no shape yet: pass one "
                "batch through the model before you build the optimiser"
            )
    own = {id(p) for p in model.parameters()}
    if any(p.requires_grad and id(p) not in own for o in optimizers for p in list_parameters(o)):
        raise UnsupportedError(
            "weir.prepare: the optimiser trains parameters outside the model: pass a list of "
            "all modules, such as [model, head]. With a library's trainer, make them part of "
            "its model"
        )
    for optimizer in (*optimizers, *map(find_inner_optimizer, optimizers)):
        if all(callable(getattr(type(optimizer), name, None)) for name in ("train", "eval")):
            raise UnsupportedError(
                f"weir.prepare: {type(optimizer).__name__} is schedule-free: it averages weights "
                "of its own, which would differ between the machines. Use an optimiser with a "
                "schedule, or train with DDP and weir run --ddp"
            )
    if _count_machines() > 1 and _adds_private_noise(optimizers):
        raise UnsupportedError(
            "weir.prepare: Opacus would count only one machine's steps on the same people, and so "
            "state too small an epsilon: train on one machine, or use privacy.kind: sample"
        )


def find_accountants() -> list[Any]:
    """Returns the accountants of Opacus, which a restart must not set back."""
    return list(_find_objects("IAccountant")) if "opacus" in sys.modules else []


def _is_scheduler_of(scheduler: Any, optimizer: Any) -> bool:
    return shares_groups(getattr(scheduler, "optimizer", None), optimizer)


def _has_scheduler(optimizer: Any) -> bool:
    """A scheduler leaves the key `initial_lr`, but a script may use that key too."""
    if not any("initial_lr" in group for group in optimizer.param_groups):
        return False
    found = _find_objects("LRScheduler", "_LRScheduler", "Scheduler")  # the last is timm's
    return any(_is_scheduler_of(scheduler, optimizer) for scheduler in found)


def _adds_private_noise(optimizers: Sequence[Any]) -> bool:
    """Opacus without noise only gives the gradients of single samples."""
    found = _find_objects("DPOptimizer") if "opacus" in sys.modules else ()
    return any(x.noise_multiplier and shares_groups(x, o) for x in found for o in optimizers)


def _find_objects(*bases: str) -> Iterator[Any]:
    """Yields the script's objects that have a base class of one of these names."""
    objects = gc.get_objects()
    kinds = {id(kind): kind for kind in map(type, objects)}
    found = {i for i, kind in kinds.items() if any(b.__name__ in bases for b in kind.__mro__)}
    return (x for x in objects if id(type(x)) in found)
