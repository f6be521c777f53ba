"""An endless sequence of a data loader's batches, whose position can be saved."""

from __future__ import annotations

import contextlib
import itertools
import random
from collections import deque
from collections.abc import Iterator, Mapping
from typing import Any

import numpy as np


class Cycle:
    """Yields the batches of a data loader, epoch after epoch. `keep` saves its position.

    It calls `set_epoch` on the loader or its sampler. After `load_state_dict` it repeats the
    epoch's shuffle, and skips the batches that were used: by their indices if the data set has any,
    and otherwise by reading them.
    """

    epoch: int
    """Index of the current epoch, from 0."""
    position: int
    """Number of batches of the current epoch that have been yielded."""

    def __init__(self, loader: Any) -> None:
        """Creates the sequence.

        Args:
            loader: A DataLoader, or anything else that can be iterated over repeatedly.

        """
        self._loader = loader
        self._parts = getattr(loader, "flattened", [loader])  # Lightning combines several
        self.epoch = self.position = 0
        self._length: int | None = None  # batches in an epoch, if a library has set their number
        self._batches: Iterator[Any] | None = None
        self._ahead: deque[Any] = deque()  # a batch that was read to find the end of the epoch
        self._shuffle_state: Any = None  # of the random generators, when the epoch began

    def __iter__(self) -> Cycle:
        return self

    def __next__(self) -> Any:
        if not self._read_ahead():
            self.epoch, self.position = self.epoch + 1, 0
            self._batches = self._shuffle_state = None
            if not self._read_ahead():
                raise ValueError(f"the data loader has no batches in epoch {self.epoch}")
        self.position += 1
        return self._ahead.popleft()

    def state_dict(self) -> dict[str, Any]:
        """Returns the position."""
        return {"epoch": self.epoch, "position": self.position, "random": self._shuffle_state}

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Returns to a position.

        Args:
            state: What `state_dict` has returned.

        """
        self.epoch, self.position = state["epoch"], state["position"]
        self._shuffle_state, self._batches = state["random"], None
        self._ahead.clear()

    def _is_epoch_over(self) -> bool:
        """Reads no batch early if the epoch has a length: reading may use random numbers."""
        return not self._read_ahead() if self._length is None else self.position >= self._length

    def _read_ahead(self) -> bool:
        """Makes the epoch's next batch available, and returns whether there is one."""
        if self._length is not None and self.position >= self._length:
            return False
        if self._batches is None:
            self._batches = self._open_epoch()
        if not self._ahead:
            self._ahead.extend(itertools.islice(self._batches, 1))
        return bool(self._ahead)

    def _open_epoch(self) -> Iterator[Any]:
        for loader in self._parts:
            _set_epoch(loader, self.epoch)
        if self._shuffle_state is None:
            self._shuffle_state = _get_global_state(), [g.get_state() for g in self._generators()]
            if self.position == 0:
                return _iterate(self._loader)
        now, (shuffle, own) = _get_global_state(), self._shuffle_state
        _set_global_state(shuffle)
        for generator, state in zip(self._generators(), own, strict=False):
            generator.set_state(state)
        try:
            # One batch is read in any case, because a sampler shuffles at its first use.
            with _skipping_indices(self._parts, self.position - 1) as skipped:
                batches = _iterate(self._loader)
                deque(itertools.islice(batches, self.position - skipped), maxlen=0)
            return batches
        finally:
            _set_global_state(now)

    def _generators(self) -> list[Any]:
        """Returns the torch generators that the loaders and their samplers have of their own."""
        owners = (owner for loader in self._parts for owner in _with_samplers(loader))
        found = (
            getattr(o, n, None) for o in owners for n in ("generator", "synchronized_generator")
        )
        return list({id(g): g for g in found if hasattr(g, "get_state")}.values())


def _iterate(loader: Any) -> Iterator[Any]:
    """Returns an iterator that stays exhausted, and that `iter` does not restart."""
    return (batch for batch in loader)


def _with_samplers(owner: Any) -> Iterator[Any]:
    """Yields a loader and all its samplers, however they are nested."""
    yield owner
    for name in ("sampler", "batch_sampler"):
        if (inner := getattr(owner, name, None)) is not None:
            yield from _with_samplers(inner)


def _set_epoch(loader: Any, epoch: int) -> None:
    for owner in _with_samplers(loader):
        if hasattr(owner, "set_epoch"):
            owner.set_epoch(epoch)


def _has_indices(loader: Any) -> bool:
    """Returns whether a loader's data set is no stream."""
    from torch.utils.data import IterableDataset

    return not isinstance(getattr(loader, "dataset", None), IterableDataset)


@contextlib.contextmanager
def _skipping_indices(loaders: list[Any], count: int) -> Iterator[int]:
    """Makes a DataLoader begin at a later batch, and yields how many batches it leaves out."""
    from torch.utils.data import DataLoader

    loader = loaders[0]
    if type(loader).__name__ == "DataLoaderShard":  # accelerate's
        loader = getattr(loader, "base_dataloader", None)
    if not (
        len(loaders) == 1
        and type(loader) is DataLoader
        and loader.batch_sampler is not None
        and _has_indices(loader)
        and not loader.persistent_workers  # they would keep the sampler for later epochs
        and count > 0
    ):
        yield 0
        return
    sampler = loader.batch_sampler
    vars(loader)["batch_sampler"] = _LaterBatches(sampler, count)  # DataLoader forbids assignment
    try:
        yield count
    finally:
        vars(loader)["batch_sampler"] = sampler


class _LaterBatches:
    """A batch sampler without its first batches."""

    def __init__(self, sampler: Any, count: int) -> None:
        self._sampler, self._count = sampler, count

    def __iter__(self) -> Iterator[Any]:
        return itertools.islice(self._sampler, self._count, None)

    def __len__(self) -> int:
        return len(self._sampler)


def _get_global_state() -> tuple[Any, ...]:
    import torch

    return random.getstate(), np.random.get_state(), torch.get_rng_state()


def _set_global_state(state: tuple[Any, ...]) -> None:
    import torch

    random.setstate(state[0])
    np.random.set_state(state[1])
    torch.set_rng_state(state[2])
