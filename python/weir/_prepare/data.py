"""Lets every site draw from all of the data, in an order of its own."""

from __future__ import annotations

import pickle
from collections.abc import Mapping
from typing import Any

import torch

from weir._prepare.habits import FirstBatches
from weir.cycle import Cycle, _get_global_state, _with_samplers

# Samplers that shuffle by the epoch get other epochs at each site.
_EPOCHS_PER_CLIENT = 100_003
# The multiples of this share of a fixed order lie far apart, however many sites there are.
_GOLDEN_SHARE = 0.618034


class SiteBatches(Cycle):
    """A site's endless batches, with a new iterator for each of the script's epochs.

    Client 0 begins with the order that the script has alone. In an order that is fixed, each site
    begins at another place, and an epoch continues where the site's last one has ended.
    """

    def __init__(self, loader: Any, client: int, source: Any = None) -> None:
        """Chooses the site's order.

        Args:
            loader: The DataLoader, or any other collection of batches.
            client: The site's client.
            source: What yields the loader's batches, if a library has wrapped it.

        """
        super().__init__(loader if source is None else source)
        self.first_batches = FirstBatches()
        self._original, self._first_epoch = loader, client * _EPOCHS_PER_CLIENT
        self._script_epoch: int | None = None
        self._is_shuffled = _shuffles(loader) if client else None  # client 0 asks only if needed
        if self._is_shuffled:
            _separate_order(self, client)
        elif client:
            self.position = int(client * _GOLDEN_SHARE % 1 * len(loader))

    def __next__(self) -> Any:
        batch = super().__next__()
        self.first_batches.add(batch)
        return batch

    def enter_epoch(self, number: int) -> None:
        """Runs before each step. In a new epoch, changes of the data set or the sampler apply."""
        if number == self._script_epoch:
            return
        is_first, self._script_epoch = self._script_epoch is None, number
        position = self.position % (self._length or len(self._original))
        if position and not is_first and self._is_shuffled is None:
            self._is_shuffled = _shuffles(self._original)
        epoch = max(self.epoch + (not is_first), self._first_epoch + number)
        position = 0 if self._is_shuffled else position
        super().load_state_dict({"epoch": epoch, "position": position, "random": None})

    def state_dict(self) -> dict[str, Any]:
        """Returns the position."""
        return super().state_dict() | {"script_epoch": self._script_epoch}

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Returns to a position."""
        super().load_state_dict(state)
        self._script_epoch = state["script_epoch"]


def rewind_batches(batches: Cycle, state: Mapping[str, Any]) -> None:
    """Returns to the position before a dry iteration. It is no restart, so no order is checked."""
    batches.load_state_dict({**state, "details": state["details"] | {"first_batch": None}})


def _separate_order(batches: Cycle, client: int) -> None:
    batches.epoch = client * _EPOCHS_PER_CLIENT
    for generator in batches._generators():
        generator.manual_seed((generator.initial_seed() + client) % 2**63)


def _shuffles(loader: Any) -> bool:
    """Returns whether the order follows a generator or an epoch, which differ between sites."""
    samplers = list(_with_samplers(loader))[1:]
    if any(hasattr(s, "set_epoch") and getattr(s, "shuffle", True) for s in samplers):
        return True
    if any(isinstance(getattr(s, "generator", None), torch.Generator) for s in samplers):
        return True
    if not samplers:
        return False
    before = _read_generators()
    next(iter(getattr(loader, "batch_sampler", None) or loader.sampler), None)
    return _read_generators() != before


def _read_generators() -> bytes:
    python_state, numpy_state, torch_state = _get_global_state()
    return pickle.dumps((python_state, numpy_state, torch_state.tolist()))
