"""Detects changes to unsynchronised tensors, such as frozen weights, without copying them.

torch counts most writes in a tensor's version counter, but not writes through `.data`. Some checks
therefore also compare a sample of each tensor, and checks 1, 2, 4, 8, ... compare a full checksum.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import numpy as np
import torch

from weir._torch.tensors import Bound

_SAMPLE_SIZE = 64  # elements of a tensor
_SAMPLE_INTERVAL = 16  # in checks; sampling causes cache misses, which would slow short rounds
_INTEGERS = {1: torch.uint8, 2: torch.int16, 4: torch.int32, 8: torch.int64}  # by size in bytes


class Constants:
    """Tensors that must keep their values, since the saved model does not have them."""

    def __init__(self, tensors: list[Bound], *, resets: bool) -> None:
        """Records the checksums of the tensors.

        Args:
            tensors: The tensors to watch.
            resets: Whether a tensor that was moved or cast gets its original storage back.

        """
        self._resets = resets
        self._check_count = 0
        self.watched = [b for b in tensors if _is_plain(b.own)]
        self._checksums = {b: _checksum(b.own) for b in self.watched}
        self._take_snapshot()

    def find_changed(self, *, sample: bool) -> list[Bound]:
        """Returns the tensors whose values have changed. Moves and casts are not changes.

        Args:
            sample: Whether this check must also compare sampled values.

        """
        if not self.watched:
            return []
        self._check_count += 1
        marks = self._read_write_stamps()
        thorough = self._check_count.bit_count() == 1
        if not thorough and (sample or self._check_count % _SAMPLE_INTERVAL == 0):
            thorough = not all(torch.cat(parts).equal(before) for parts, before in self._samples)
        if not thorough and marks == self._write_stamps:
            return []
        changed = [
            bound
            for bound, mark, before in zip(self.watched, marks, self._write_stamps, strict=True)
            if (thorough or mark != before) and not self._accept_move_or_cast(bound)
        ]
        if not changed:
            self._take_snapshot()
        return changed

    def find_duplicates(self, others: list[torch.Tensor]) -> set[Bound]:
        """Returns the watched tensors whose initial values equal those of another tensor.

        Args:
            others: The other tensors.

        """
        shapes = {b.own.shape for b in self.watched}
        checksums = {_checksum(t) for t in others if t.shape in shapes and _is_plain(t)}
        return {b for b in self.watched if self._checksums[b] in checksums}

    def release(self, tensors: list[Bound]) -> None:
        """Stops watching some tensors.

        Args:
            tensors: The tensors that may change from now on.

        """
        self.watched = [b for b in self.watched if b not in tensors]
        self._take_snapshot()

    def has_initial_values(self, bound: Bound) -> bool:
        """Returns whether a tensor, even a released one, has exactly its initial values.

        Args:
            bound: The tensor to check.

        """
        return _checksum(bound.tensor) == self._checksums.get(bound)

    def _accept_move_or_cast(self, bound: Bound) -> bool:
        """Takes note of a tensor's move or cast. Returns False if its values have changed."""
        now = bound.tensor.detach()
        if now.data_ptr() == bound.own.data_ptr():
            return self.has_initial_values(bound)
        if _checksum(bound.own) != self._checksums[bound] or not _is_cast(now, bound.own):
            return False
        if self._resets:
            bound.reset()
        else:
            bound.own, self._checksums[bound] = now.data, _checksum(now)
        return True

    def _read_write_stamps(self) -> list[tuple[int, int]]:
        return [(b.tensor._version, b.tensor.data_ptr()) for b in self.watched]

    def _take_snapshot(self) -> None:
        self._write_stamps = self._read_write_stamps()
        groups: dict[Any, list[torch.Tensor]] = {}
        for bound in self.watched:
            if bound.own.is_contiguous():  # else the sample would be a copy
                sample = _bits(bound.own)[:: bound.own.numel() // _SAMPLE_SIZE | 1]
                groups.setdefault((sample.device, sample.dtype), []).append(sample)
        self._samples = [(samples, torch.cat(samples)) for samples in groups.values()]


def is_in_state(tensor: torch.Tensor, state: Any) -> bool:
    """Returns whether a client's state contains an array or tensor equal to `tensor`.

    Args:
        tensor: The tensor.
        state: The client's state.

    """
    values = tensor.detach().cpu()
    return any(
        other.shape == values.shape and torch.equal(other.detach().to(values), values)
        for other in _tensors_in(state)
    )


def _tensors_in(value: Any) -> Iterator[torch.Tensor]:
    if isinstance(value, dict | list | tuple):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _tensors_in(item)
    elif isinstance(value, np.ndarray) and value.dtype.kind in "biuf":
        yield torch.from_numpy(value.astype(np.float64))
    elif isinstance(value, torch.Tensor) and _is_plain(value.data):
        yield value


def _is_plain(tensor: torch.Tensor) -> bool:
    """Returns whether a tensor is an array of numbers in memory, whose bits can be read."""
    return (
        type(tensor) is torch.Tensor
        and tensor.layout == torch.strided
        and not (tensor.is_meta or tensor.is_quantized or tensor.is_inference())
        and tensor.element_size() in _INTEGERS
        and tensor.numel() > 0
    )


def _bits(tensor: torch.Tensor) -> torch.Tensor:
    """Returns the elements as integers, so that NaN equals NaN and a sum is exact."""
    return tensor.detach().reshape(-1).view(_INTEGERS[tensor.element_size()])


def _checksum(tensor: torch.Tensor) -> tuple[Any, ...]:
    bits = _bits(tensor)
    return tensor.shape, tensor.dtype, int(bits.sum(dtype=bits.dtype))  # a wider sum would copy


def _is_cast(now: torch.Tensor, before: torch.Tensor) -> bool:
    """Returns whether `now` is `before` on some device and in some type, perhaps via 16 bits."""
    if now.shape != before.shape:
        return False
    detours = [torch.bfloat16, torch.float16] if before.is_floating_point() else []
    return any(
        torch.equal(_bits(before.to(now.device, via).to(now.dtype)), _bits(now))
        for via in [before.dtype, *detours]
    )
