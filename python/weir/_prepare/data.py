"""Lets every site draw from all of the data, in an order of its own."""

from __future__ import annotations

import itertools
import pickle
from collections.abc import Iterator, Mapping
from typing import Any

import torch
from torch.utils.data import DistributedSampler

from weir._prepare.data_description import count_batches, is_per_machine, is_stream
from weir._prepare.first_inputs import FirstInputs
from weir.cycle import Cycle, _advance, _get_global_state, _iterate, _set_epoch, _with_samplers
from weir.machines import _count_machines

# A sampler that adds the epoch to its seed gets seeds that lie so far apart.
_SEEDS_PER_CLIENT = 100_003
# The multiples of this share of a fixed order lie far apart, however many sites there are.
_GOLDEN_SHARE = 0.618034
# With fewer batches for each machine, two machines may begin with the same ones.
_MIN_COMPARED_BATCHES = 4


class SiteBatches(Cycle):
    """A site's endless batches, with a new iterator for each of the script's epochs.

    Client 0 begins with the order that the script has alone. In an order that is fixed, each site
    begins at another place, and an epoch continues where the site's last one has ended. Of a
    stream, each of n sites takes every n-th batch.
    """

    def __init__(self, loader: Any, client: int, source: Any = None) -> None:
        """Chooses the site's order.

        Args:
            loader: The DataLoader, or any other collection of batches.
            client: The site's client.
            source: What yields the loader's batches, if a library has wrapped it.

        """
        super().__init__(loader if source is None else source)
        machines, length = _count_machines(), count_batches(loader)
        is_short = bool(length) and length < _MIN_COMPARED_BATCHES * machines
        self.first_inputs = FirstInputs(is_wanted=machines > 1 and not is_short)
        self.is_stream = is_stream(loader)
        self._original, self._client = loader, client
        self._stride = machines if self.is_stream and not is_per_machine(loader) else 1
        self._script_epoch: int | None = None
        self._is_shuffled = _shuffles(loader) if client else None  # client 0 asks only if needed
        if self._is_shuffled:
            _separate_order(self, loader, client)
        elif client and not self.is_stream:
            self.position = int(client * _GOLDEN_SHARE % 1 * length)

    def __next__(self) -> Any:
        self._mark_open(is_open=True)  # the end of its iterator removes one mark
        batch = super().__next__()
        self._mark_open(is_open=True)
        self.first_inputs.add_batch(batch)
        return batch

    def leave_loader(self) -> None:
        """Runs where the script alone has no iterator of the loader open."""
        self._mark_open(is_open=False)

    def enter_epoch(self, number: int) -> None:
        """Runs before each step. In a new epoch, changes of the data set or the sampler apply."""
        if number == self._script_epoch:
            return
        is_first, self._script_epoch = self._script_epoch is None, number
        position = 0 if self.is_stream else self.position % (self._length or len(self._original))
        if position and not is_first and self._is_shuffled is None:
            self._is_shuffled = _shuffles(self._original)
        position = 0 if self._is_shuffled else position
        super().load_state_dict({"epoch": number, "position": position, "random": None})

    def state_dict(self) -> dict[str, Any]:
        """Returns the position."""
        own = {"script_epoch": self._script_epoch, "stride": self._stride}
        return super().state_dict() | own | {"first_inputs": self.first_inputs.earliest}

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Returns to a position."""
        super().load_state_dict(state)
        self._script_epoch, self._stride = state["script_epoch"], state.get("stride", 1)
        self.first_inputs.earliest = state.get("first_inputs")

    def _set_epoch(self) -> None:
        """Gives the script's own number, also if this site begins the data again in an epoch."""
        for loader in self._parts:
            _set_epoch(loader, self.epoch if self._script_epoch is None else self._script_epoch)

    def _start_loader(self) -> Iterator[Any]:
        if self._stride == 1:
            return super()._start_loader()
        # The shares rotate, so that a slow or lost machine's batches are not left out for good.
        first = (self._client + self.epoch) % self._stride
        own = itertools.islice(_iterate(self._loader), first, None, self._stride)
        return _advance(own, self.position)

    def _mark_open(self, *, is_open: bool) -> None:
        """Accelerate cuts what a script gathers while a loader is open at its last batch."""
        state = getattr(self._original, "gradient_state", None)
        if state is not None and hasattr(state, "dataloader_references"):
            others = [x for x in state.dataloader_references if x is not self._original]
            state.dataloader_references = others + [self._original] * is_open


def rewind_batches(batches: SiteBatches, state: Mapping[str, Any]) -> None:
    """Returns to the position before a dry iteration. It is no restart, so no order is checked."""
    if not batches.is_stream:  # that would be read again from its start
        batches.load_state_dict({**state, "details": state["details"] | {"first_batch": None}})


def _separate_order(batches: Cycle, loader: Any, client: int) -> None:
    for sampler in {id(s): s for s in _with_samplers(loader)}.values():
        if name := _name_seed(sampler):
            setattr(sampler, name, getattr(sampler, name) + client * _SEEDS_PER_CLIENT)
    for generator in batches._generators():
        generator.manual_seed((generator.initial_seed() + client) % 2**63)


def _name_seed(sampler: Any) -> str | None:
    """Returns the attribute to which a known sampler adds the epoch, to seed its order."""
    if type(sampler).__name__ == "SeedableRandomSampler":  # that of accelerate and transformers
        return "initial_seed"
    is_torchs = getattr(type(sampler), "__iter__", None) is DistributedSampler.__iter__
    return "seed" if is_torchs and sampler.shuffle else None


def _shuffles(loader: Any) -> bool:
    """Returns whether the order follows a seed or a generator that differs between sites."""
    samplers = list(_with_samplers(loader))[1:]
    if not samplers or is_stream(loader):
        return False
    if any(map(_name_seed, samplers)):
        return True
    if any(hasattr(s, "set_epoch") for s in samplers):  # all sites have the same epoch
        return False
    if any(isinstance(getattr(s, "generator", None), torch.Generator) for s in samplers):
        return True
    before = _read_generators()
    next(iter(getattr(loader, "batch_sampler", None) or loader.sampler), None)
    return _read_generators() != before


def _read_generators() -> bytes:
    python_state, numpy_state, torch_state = _get_global_state()
    return pickle.dumps((python_state, numpy_state, torch_state.tolist()))
