"""What identifies a site's data, so that weir can compare the sites."""

from __future__ import annotations

import contextlib
import zlib
from typing import Any

import torch

from weir._prepare.data_sample import sample_data
from weir._protocol.notices import UnsupportedError
from weir.cycle import _with_samplers

_STREAM_ADVICE = "for a stream, pass no loader and loop with loader.range, or use weir.join"


def describe_trainer_data(loader: Any, module: str) -> dict[str, Any]:
    """Returns `describe_data` for the trainer that a module of weir prepares."""
    return describe_data(loader, f"for a stream, use {module}.Callback")


def describe_data(loader: Any, advice: str = _STREAM_ADVICE) -> dict[str, Any]:
    """Returns the fields of `timeline` with which weir compares the sites' data.

    Args:
        loader: The DataLoader.
        advice: What to do with a data set that has no indices.

    """
    dataset = getattr(loader, "dataset", None)
    if isinstance(dataset, torch.utils.data.IterableDataset) or not hasattr(dataset, "__len__"):
        raise UnsupportedError(
            f"weir.prepare needs a DataLoader whose data set has a length and indices: {advice}"
        )
    owners: list[Any] = [*_with_samplers(loader), dataset]
    while (inner := getattr(owners[-1], "dataset", None)) is not None:  # a subset of a subset
        owners.append(inner)
    checksum = 0
    for owner in owners:
        with contextlib.suppress(AttributeError, TypeError, ValueError):
            checksum = zlib.crc32(str(sorted(map(int, owner.indices))).encode(), checksum)
    count = len(dataset)  # type: ignore[arg-type]
    return {"samples": count, "split": f"{checksum:x}", "data_sample": sample_data(dataset)}
