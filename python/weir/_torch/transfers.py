"""Moves tensors between weir's shared memory and a device, with one wait for all of them."""

from __future__ import annotations

import contextlib
import weakref
from collections.abc import Iterable, Iterator
from typing import Any

import torch
from numpy.typing import NDArray

_PIECE_SIZE = 1 << 23  # elements of a temporary tensor, since a device may have little room left


def pin_vector(vector: NDArray[Any], tensors: Iterable[torch.Tensor]) -> None:
    """Lets a GPU read and write a vector directly, which is several times quicker.

    Args:
        vector: It stays pinned for as long as it exists.
        tensors: The model's tensors. Without one on a GPU, nothing is pinned.

    """
    if (device := next((t.device for t in tensors if t.is_cuda), None)) is None:
        return
    portable = 1  # cudaHostRegisterPortable: for all GPUs
    runtime: Any = torch.cuda.cudart()
    with torch.cuda.device(device):
        if int(runtime.cudaHostRegister(vector.ctypes.data, vector.nbytes, portable)):
            # Copies work without. The next kernel reports this failure, and so clears it.
            with contextlib.suppress(RuntimeError):
                torch.ones(1, device=device)
            return
    weakref.finalize(vector, runtime.cudaHostUnregister, vector.ctypes.data).atexit = False


def start_copy(target: torch.Tensor, source: torch.Tensor) -> None:
    """Copies a tensor. With a GPU on either side, the copy is complete after `await_copies`.

    Args:
        target: Gets the values.
        source: Has them.

    """
    target.copy_(source, non_blocking=target.is_cuda or source.is_cuda)


def start_addition(target: torch.Tensor, source: torch.Tensor) -> None:
    """Adds a tensor in host memory to one on any device, as `start_copy` copies it.

    Args:
        target: Gets the sum.
        source: The tensor in host memory.

    """
    if target.device == source.device:
        target.add_(source)
        return
    for piece, values in split_alike(target, source):
        piece.add_(values.to(piece.device, non_blocking=piece.is_cuda))


def await_copies(tensors: Iterable[torch.Tensor]) -> None:
    """Waits for the copies to and from some tensors.

    Args:
        tensors: The tensors, on any devices.

    """
    for device in {t.device for t in tensors if t.is_cuda}:
        torch.cuda.current_stream(device).synchronize()


def split_alike(*tensors: torch.Tensor) -> Iterator[tuple[torch.Tensor, ...]]:
    """Yields matching views of tensors of one shape, with a bounded size.

    Args:
        *tensors: The tensors.

    """
    size = tensors[0].numel()
    if size <= _PIECE_SIZE:
        yield tensors
        return
    rows = max(1, _PIECE_SIZE * len(tensors[0]) // size)
    yield from zip(*(torch.split(t, rows) for t in tensors), strict=True)
