"""Writes a model that trains in a narrow type, such as bfloat16, back into weir's vector."""

from __future__ import annotations

import torch

from weir._torch.transfers import split_alike, start_copy

_CHUNK_SIZE = 1 << 15  # elements for each thread: a chunk's temporaries stay in the CPU's cache


def add_rounded_change(view: torch.Tensor, trained: torch.Tensor, narrow: torch.dtype) -> None:
    """Adds to a starting point what training has changed, without the error of rounding it.

    The result is `view + (trained - narrow(view))`, computed in the type of `view`. For a tensor
    on a GPU, it is complete after `await_copies`.

    Args:
        view: The starting point, in host memory.
        trained: The trained tensor, on any device.
        narrow: The type to which the starting point was rounded for training.

    """
    if trained.is_cuda:
        for target, source in split_alike(view, trained):
            base = target.to(source.device, non_blocking=True)
            start_copy(target, base + (source.to(base) - base.to(narrow).to(base)))
        return
    if not view.is_contiguous():  # a shard along a later dimension
        whole = view.contiguous()
        add_rounded_change(whole, trained, narrow)
        view.copy_(whole)
        return
    size = max(1, min(view.numel(), _CHUNK_SIZE * torch.get_num_threads()))
    rounded, start, change = (view.new_empty(size, dtype=t) for t in (narrow, *[view.dtype] * 2))
    sources = trained.to("cpu").reshape(-1).split(size)
    for target, source in zip(view.view(-1).split(size), sources, strict=True):
        if (count := target.numel()) < size:
            rounded, start, change = rounded[:count], start[:count], change[:count]
        start.copy_(rounded.copy_(target))
        target.add_(change.copy_(source).sub_(start))
