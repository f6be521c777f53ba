"""Lets every site draw from all of the data, in an order of its own."""

from __future__ import annotations

import contextlib
import pickle
import zlib
from typing import Any

import torch

from weir._protocol.notices import UnsupportedError
from weir.cycle import Cycle, _get_global_state, _with_samplers

# Samplers that shuffle by the epoch get other epochs at each site.
_EPOCHS_PER_CLIENT = 100_003


def open_batches(loader: Any, client: int, source: Any = None) -> Cycle:
    """Returns a site's endless batches. Client 0 keeps the order that the script has alone.

    Args:
        loader: The DataLoader.
        client: The site's client.
        source: What yields the loader's batches, if a library has wrapped it.

    """
    batches = Cycle(loader if source is None else source)
    if client == 0:
        return batches
    if not _shuffles(loader):
        raise UnsupportedError(
            "weir.prepare: the loader does not shuffle, so all machines would train on the same "
            "batches: pass shuffle=True, or a sampler that draws from torch's generators"
        )
    batches.epoch = client * _EPOCHS_PER_CLIENT
    for generator in batches._generators():
        generator.manual_seed((generator.initial_seed() + client) % 2**63)
    return batches


def describe_data(loader: Any) -> dict[str, Any]:
    """Returns the fields of `timeline` with which weir compares the sites' data.

    Args:
        loader: The DataLoader.

    """
    dataset = getattr(loader, "dataset", None)
    if isinstance(dataset, torch.utils.data.IterableDataset) or not hasattr(dataset, "__len__"):
        raise UnsupportedError(
            "weir.prepare needs a DataLoader whose data set has a length and indices: "
            "for a stream, or for batches of your own, use weir.join"
        )
    owners: list[Any] = [*_with_samplers(loader), dataset]
    while (inner := getattr(owners[-1], "dataset", None)) is not None:  # a subset of a subset
        owners.append(inner)
    checksum = 0
    for owner in owners:
        with contextlib.suppress(AttributeError, TypeError, ValueError):
            checksum = zlib.crc32(str(sorted(map(int, owner.indices))).encode(), checksum)
    return {"samples": len(dataset), "split": f"{checksum:x}"}  # type: ignore[arg-type]


def _shuffles(loader: Any) -> bool:
    """Returns whether the order follows a generator or an epoch, which differ between sites."""
    samplers = list(_with_samplers(loader))[1:]
    if any(hasattr(s, "set_epoch") and getattr(s, "shuffle", True) for s in samplers):
        return True
    if any(isinstance(getattr(s, "generator", None), torch.Generator) for s in samplers):
        return True
    before = _read_generators()
    next(iter(loader.batch_sampler or loader.sampler), None)
    return _read_generators() != before


def _read_generators() -> bytes:
    python_state, numpy_state, torch_state = _get_global_state()
    return pickle.dumps((python_state, numpy_state, torch_state.tolist()))
