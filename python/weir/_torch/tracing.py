"""Tells whether `torch.compile` or `torch.jit.trace` is recording, in every version of PyTorch."""

from __future__ import annotations

from collections.abc import Callable

import torch
import torch._utils

# The compiler knows these functions by identity. The public one came with PyTorch 2.3.
is_compiling: Callable[[], bool] = (
    getattr(getattr(torch, "compiler", None), "is_compiling", None) or torch._utils.is_compiling
)

# Recent versions of PyTorch have no `torch.jit.trace`, and may drop this function too.
is_tracing: Callable[[], bool] = getattr(torch.jit, "is_tracing", lambda: False)
