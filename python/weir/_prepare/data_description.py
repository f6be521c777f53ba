"""What identifies a site's data, so that weir can compare the sites."""

from __future__ import annotations

import contextlib
import zlib
from collections.abc import Sized
from typing import Any

import torch

from weir._prepare.data_sample import sample_data
from weir.cycle import _with_samplers
from weir.machines import _is_declared


def describe_data(loader: Any) -> dict[str, Any]:
    """Returns the fields of `timeline` with which weir compares the sites' data.

    Args:
        loader: A DataLoader, a stream, or a collection of batches.

    """
    dataset = getattr(loader, "dataset", loader)
    if is_per_machine(loader):
        return {}
    if is_stream(loader):
        return {"data_sample": sample_data(dataset)}
    if dataset is loader or not isinstance(dataset, Sized):
        is_list = isinstance(loader, list | tuple)
        return {"samples": len(loader), "data_sample": sample_data(loader) if is_list else None}
    checksum = 0
    for owner in _list_owners(loader):
        with contextlib.suppress(AttributeError, TypeError, ValueError):
            checksum = zlib.crc32(str(sorted(map(int, owner.indices))).encode(), checksum)
    return {"samples": len(dataset), "split": f"{checksum:x}", "data_sample": sample_data(dataset)}


def is_stream(loader: Any) -> bool:
    """Returns whether a loader's batches can only be read one after another."""
    is_iterable = isinstance(getattr(loader, "dataset", loader), torch.utils.data.IterableDataset)
    return is_iterable or not isinstance(loader, Sized)


def is_per_machine(loader: Any) -> bool:
    """Returns whether the script has declared that each machine has data of its own."""
    return any(map(_is_declared, _list_owners(loader)))


def count_batches(loader: Any) -> int:
    """Returns the length of a loader, or 0 if it has none."""
    try:
        return len(loader)
    except (TypeError, NotImplementedError):
        return 0


def _list_owners(loader: Any) -> list[Any]:
    """Returns a loader, its samplers, its data set, and the data sets that this one wraps."""
    owners, inner = list(_with_samplers(loader)), loader
    while (inner := getattr(inner, "dataset", None)) is not None:
        owners.append(inner)
    return owners
