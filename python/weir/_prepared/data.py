"""Lets every site draw from all of the data, in an order of its own."""

from __future__ import annotations

import pickle
from typing import Any

import torch

from weir._prepared.data_description import describe_data as describe_data  # tests of 0.8.0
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
