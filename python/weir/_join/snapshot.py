"""Undoes what validation hooks do to optimisers, schedulers and a script's own objects."""

from __future__ import annotations

import copy
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import cache, partial
from typing import Any

import torch
from torch.optim.lr_scheduler import LRScheduler, ReduceLROnPlateau

from weir._join.user_code import is_user_module

# Anything larger is data, which would take longer to record than to evaluate.
_MAX_SEARCHED_ITEMS = 256
_MAX_TENSOR_NUMBERS = 1 << 20

_STEERING_TYPES = (torch.optim.Optimizer, LRScheduler, ReduceLROnPlateau)


@contextmanager
def undo_changes(*roots: Any) -> Iterator[Callable[[], None]]:
    """Restores objects in place afterwards, with the containers and small tensors that they hold.

    Of a library's objects, only modules, optimisers, schedulers and data classes are restored: the
    others may own files or threads.

    Args:
        *roots: The objects.

    Yields:
        A function that keeps the changes, except those to optimisers and schedulers.

    """
    restorers, items = _record_all(roots)
    steering, _ = _record_all(item for item in items if isinstance(item, _STEERING_TYPES))
    try:
        yield restorers.clear
    finally:
        for restore in restorers or steering:
            restore()


def _record_all(roots: Iterable[Any]) -> tuple[list[Callable[[], Any]], list[Any]]:
    """Returns the functions that restore some objects, and all objects that these hold."""
    restorers: list[Callable[[], Any]] = []
    pending, seen = list(roots), {}
    while pending:
        if id(item := pending.pop()) not in seen:
            seen[id(item)] = item
            pending += _record_item(item, restorers)
    return restorers, list(seen.values())


def _record_item(item: Any, restorers: list[Callable[[], Any]]) -> list[Any]:
    """Adds the function that restores one object, and returns the objects that it holds."""
    if isinstance(item, torch.Tensor):
        is_plain = type(item) is torch.Tensor and not (item.requires_grad or item.is_inference())
        if is_plain and item.numel() <= _MAX_TENSOR_NUMBERS:
            restorers.append(partial(_restore_tensor, item, item._version, item.clone()))
        return []
    if isinstance(item, torch.optim.Optimizer):
        return list(item.param_groups)
    if type(item) is tuple or isinstance(item, list | deque | set | dict):
        if isinstance(item, dict):
            restorers.append(partial(_restore_entries, item, dict(dict.items(item)), frozenset()))
        elif not isinstance(item, tuple):
            restorers.append(partial(_restore_items, item, copy.copy(item)))
        parts = dict.values(item) if isinstance(item, dict) else item
        return list(parts) if len(parts) <= _MAX_SEARCHED_ITEMS else []
    is_module = isinstance(item, torch.nn.Module)
    if not (is_module or _is_restorable(item)):
        return []
    skipped = _list_torch_attributes() if is_module else frozenset()
    attributes = {name: value for name, value in vars(item).items() if name not in skipped}
    restorers.append(partial(_restore_entries, vars(item), attributes, skipped))
    return [*attributes.values(), *(item.children() if is_module else ())]


@cache
def _list_torch_attributes() -> frozenset[str]:
    """Returns the attributes of every module: its tensors and its mode, which weir restores."""
    return frozenset(vars(torch.nn.Module()))


def _is_restorable(item: Any) -> bool:
    kind = type(item)
    if not isinstance(getattr(item, "__dict__", None), dict):
        return False
    if isinstance(item, torch.utils.data.Dataset):  # a loader's thread may be reading it
        return False
    is_known = isinstance(item, LRScheduler | ReduceLROnPlateau)
    return is_known or hasattr(kind, "__dataclass_fields__") or is_user_module(kind.__module__)


def _restore_tensor(tensor: torch.Tensor, version: int, values: torch.Tensor) -> None:
    if tensor._version != version and tensor.shape == values.shape:
        tensor.copy_(values)


def _restore_items(container: Any, items: Any) -> None:
    if len(container) != len(items) or any(
        a is not b for a, b in zip(container, items, strict=True)
    ):
        container.clear()
        (container.update if isinstance(container, set) else container.extend)(items)


def _restore_entries(table: dict[Any, Any], saved: dict[Any, Any], skipped: frozenset[str]) -> None:
    for key in table.keys() - saved.keys() - skipped:
        del table[key]
    for key, value in saved.items():
        if key not in table or dict.get(table, key) is not value:  # run.local watches its reads
            table[key] = value
