"""What a script knows of its machine before `prepare`, and what it declares as that one's own."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any, TypeVar

T = TypeVar("T")

_declared: list[Any] = []


def per_machine(item: T) -> T:
    """Declares that each machine is meant to have its own version of something, and returns it.

    weir otherwise stops a run whose machines differ. Call it before `prepare` or `attach`.

    Args:
        item: A data set or a stream, which weir then neither compares nor divides. A module, a
            tensor or a list of tensors that is frozen, follows the model, or has an optimiser of
            its own. Or the path of a file or a folder that the script saves within a round. In a
            joined script also a library's early stopping, or a model that ends as its own.

    """
    _declared.append(Path(item).absolute() if isinstance(item, str | os.PathLike) else item)
    return item


def _is_declared(item: Any) -> bool:
    """Returns whether `per_machine` has got an object, a module with it, or a folder with it."""
    if isinstance(item, Path):
        return any(isinstance(x, Path) and item.absolute().is_relative_to(x) for x in _declared)
    return any(item is part for declared in _declared for part in _list_parts(declared))


def _list_parts(item: Any) -> Iterator[Any]:
    yield item
    if isinstance(item, list | tuple):
        yield from item
    elif hasattr(item, "named_buffers"):
        yield from (*item.parameters(), *item.buffers())


def _read_number() -> int:
    return int(os.environ.get("WEIR_MACHINE", "0"))


def _count_machines() -> int:
    return int(os.environ.get("WEIR_MACHINE_COUNT", "1"))
