"""An endless sequence of a data loader's batches, whose position can be saved."""

from __future__ import annotations

import contextlib
import copy
import itertools
import random
import zlib
from collections import UserDict, deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from weir._protocol import checks
from weir._protocol.notices import warn

_FINGERPRINT_VALUES = 256


class Cycle:
    """Yields the batches of a data loader, epoch after epoch. `keep` saves its position.

    It calls `set_epoch` on the loader or its sampler. After `load_state_dict` it repeats the
    epoch's shuffle, and skips the batches that were used: by their indices if the data set has any,
    and otherwise by reading them. It warns if the epoch then begins with another batch than before.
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
        self._details = _EpochDetails()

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
        state = {"epoch": self.epoch, "position": self.position, "random": self._shuffle_state}
        return state | {"details": dict(vars(self._details))}

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Returns to a position.

        Args:
            state: What `state_dict` has returned.

        """
        self.epoch, self.position = state["epoch"], state["position"]
        self._shuffle_state, self._batches = state["random"], None
        self._ahead.clear()
        self._details = _EpochDetails()
        vars(self._details).update(state.get("details", {}))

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
        if self._shuffle_state is None:
            self._set_epoch()
            self._shuffle_state = _get_global_state(), [g.get_state() for g in self._generators()]
            self._details = _EpochDetails(self._parts)
            if self.position == 0:
                return self._start_loader()
        now, (shuffle, own) = _get_global_state(), self._shuffle_state
        try:
            self._details.restore(self._parts, self.epoch)
            self._set_epoch()
            _set_global_state(shuffle)
            for generator, state in zip(self._generators(), own, strict=False):
                generator.set_state(state)
            return self._start_loader()
        finally:
            _set_global_state(now)

    def _start_loader(self) -> Iterator[Any]:
        """Returns the epoch's batches from the position on, and checks their order."""
        watch = _watch_first(lambda batch: self._details.check_first_batch(batch, self.epoch))
        if (loader := _find_indexed_loader(self._parts)) is None:
            return _advance(map(watch, _iterate(self._loader)), self.position)
        # One batch is read in any case, because a sampler shuffles at its first use.
        skipped = max(0, self.position - 1)
        if not skipped and not checks.are_enabled:
            return _advance(_iterate(self._loader), self.position)
        with _iterating_copy(loader, _LaterBatches(loader.batch_sampler, skipped, watch)):
            return _advance(_iterate(self._loader), self.position - skipped)

    def _set_epoch(self) -> None:
        for loader in self._parts:
            _set_epoch(loader, self.epoch)

    def _generators(self) -> list[Any]:
        """Returns the torch generators that the loaders and their samplers have of their own."""
        owners = (owner for loader in self._parts for owner in _with_samplers(loader))
        found = (
            getattr(o, n, None) for o in owners for n in ("generator", "synchronized_generator")
        )
        return list({id(g): g for g in found if hasattr(g, "get_state")}.values())


class _EpochDetails:
    """What decides an epoch's order besides the random generators, and the order's fingerprint."""

    def __init__(self, loaders: Sequence[Any] = ()) -> None:
        self.had_workers: list[bool] = [_has_workers(_unwrap(loader)) for loader in loaders]
        self.first_batch: int | None = None

    def restore(self, loaders: Sequence[Any], epoch: int) -> None:
        """Starts or stops persistent workers: only their start draws a seed before the shuffle."""
        for i, loader in enumerate(map(_unwrap, loaders)):
            if not getattr(loader, "persistent_workers", False):
                continue
            is_recorded = i < len(self.had_workers)  # a state of release 0.7.0 has no details
            if is_recorded and not self.had_workers[i]:
                loader._iterator = None
            elif (is_recorded or epoch > 0) and not _has_workers(loader):
                iter(loader)

    @checks.check
    def check_first_batch(self, batch: Any, epoch: int) -> None:
        """Warns if an epoch begins with another batch, or other indices, than last time."""
        before, self.first_batch = self.first_batch, fingerprint_batch(batch)
        if before and self.first_batch and before != self.first_batch:
            warn(
                "data_order_not_restored",
                f"keep: after a restart, epoch {epoch} begins with another batch than before, "
                "so it may repeat and skip samples. Shuffle with torch's generators, or by the "
                "epoch in set_epoch. Random changes of samples in persistent workers have this "
                "effect too, and are harmless",
            )


def _watch_first(observe: Callable[[Any], None]) -> Callable[[Any], Any]:
    """Returns an identity function that shows its first argument to `observe`."""
    is_first = True

    def watch(batch: Any) -> Any:
        nonlocal is_first
        if is_first:
            is_first = False
            observe(batch)
        return batch

    return watch


def fingerprint_batch(batch: Any, checksum: int = 0) -> int:
    """Returns a checksum of the first numbers and texts in a batch, or 0 if it finds none.

    It reads only the types of Python, numpy and torch, and so runs none of the script's methods.

    Args:
        batch: The batch.
        checksum: That of the parts before it.

    """
    import torch

    kind = type(batch)
    for part in itertools.islice(_iterate_parts(batch), _FINGERPRINT_VALUES):
        checksum = fingerprint_batch(part, checksum)
    is_array = kind is np.ndarray or issubclass(kind, np.generic)
    if kind is torch.Tensor or (is_array and not batch.dtype.hasobject):
        with contextlib.suppress(RuntimeError):  # a sparse or nested tensor has no flat form
            flat = batch.reshape(-1)
            batch = str(flat[:: len(flat) // _FINGERPRINT_VALUES | 1].tolist())
    if type(batch) in (str, int, float, bool):
        return zlib.crc32(ascii(batch).encode(), checksum)
    return checksum


def _iterate_parts(batch: Any) -> Iterator[Any]:
    """Returns what a built-in container holds, whatever methods a subclass has overridden."""
    kind = type(batch)
    if UserDict in kind.__mro__:  # such as a tokenizer's BatchEncoding
        return _iterate_parts(object.__getattribute__(batch, "__dict__").get("data"))
    if issubclass(kind, dict):
        return iter(dict.values(batch))
    if issubclass(kind, list):
        return list.__iter__(batch)
    return tuple.__iter__(batch) if issubclass(kind, tuple) else iter(())


def _unwrap(loader: Any) -> Any:
    """Returns the DataLoader within accelerate's."""
    is_wrapped = type(loader).__name__ == "DataLoaderShard"
    return getattr(loader, "base_dataloader", None) if is_wrapped else loader


def _has_workers(loader: Any) -> bool:
    return getattr(loader, "_iterator", None) is not None


def _iterate(loader: Any) -> Iterator[Any]:
    """Returns an iterator that stays exhausted, and that `iter` does not restart."""
    return (batch for batch in loader)


def _advance(batches: Iterator[Any], count: int) -> Iterator[Any]:
    """Drops batches. It always begins to read, since accelerate's loader starts only then."""
    if count == 0:
        return itertools.chain(list(itertools.islice(batches, 1)), batches)
    deque(itertools.islice(batches, count), maxlen=0)
    return batches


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


def _find_indexed_loader(loaders: list[Any]) -> Any:
    """Returns the DataLoader whose batches can be skipped without reading them, or None."""
    from torch.utils.data import DataLoader

    loader = _unwrap(loaders[0])
    is_indexed = (
        len(loaders) == 1
        and type(loader) is DataLoader
        and hasattr(loader, "_get_iterator")
        and loader.batch_sampler is not None
        and _has_indices(loader)
        and not loader.persistent_workers  # they would keep the sampler for later epochs
    )
    return loader if is_indexed else None


@contextlib.contextmanager
def _iterating_copy(loader: Any, batch_sampler: Any) -> Iterator[None]:
    """Has a DataLoader's next iterator read a shallow copy of it, with another batch sampler.

    The loader keeps its own sampler, which a collate function may read. A library's wrapper
    iterates over the loader itself, so the copy cannot simply take its place.
    """

    def get_iterator() -> Any:
        del vars(loader)["_get_iterator"]  # before any of the script's code runs
        other = copy.copy(loader)
        vars(other)["batch_sampler"] = batch_sampler  # DataLoader forbids assignment
        return other._get_iterator()

    vars(loader)["_get_iterator"] = get_iterator
    try:
        yield
    finally:
        vars(loader).pop("_get_iterator", None)


class _LaterBatches:
    """A batch sampler without its first batches. The indices of all pass through `watch`."""

    def __init__(self, sampler: Any, count: int, watch: Callable[[Any], Any]) -> None:
        self._sampler, self._count, self._watch = sampler, count, watch

    def __iter__(self) -> Iterator[Any]:
        return itertools.islice(map(self._watch, self._sampler), self._count, None)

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
