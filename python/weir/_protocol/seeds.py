"""Seeds the random generators that a trainer may use."""

from __future__ import annotations

import random
import sys
from collections.abc import Callable
from functools import cache

import numpy as np


def seed_everything(seed: int) -> None:
    """Seeds the global generators of Python, numpy and torch, on every device.

    Args:
        seed: The random seed.

    """
    random.seed(seed)
    np.random.seed(seed % 2**32)
    if "torch" in sys.modules:
        torch = sys.modules["torch"]
        torch.default_generator.manual_seed(seed)  # torch.manual_seed takes 200 times as long
        if torch.cuda.is_initialized() or _has_gpu():  # a round may be the first to use it
            torch.cuda.manual_seed_all(seed)
        for seed_device in _other_devices():
            seed_device(seed)


def queue_cuda_seed(seed: int) -> None:
    """Queues a CUDA seed, which torch applies when a GPU is first used.

    Args:
        seed: The random seed.

    """
    if "torch" in sys.modules:
        sys.modules["torch"].cuda.manual_seed_all(seed)


@cache
def _has_gpu() -> bool:
    """Returns whether torch sees a GPU. Asking does not initialise CUDA."""
    return bool(sys.modules["torch"].cuda.device_count())


@cache
def _other_devices() -> list[Callable[[int], None]]:
    """Returns torch's seeding functions for the available Apple and Intel GPUs."""
    torch = sys.modules["torch"]
    seeds = []
    if torch.backends.mps.is_available():
        seeds.append(torch.mps.manual_seed)
    if hasattr(torch, "xpu") and torch.xpu.is_available():
        seeds.append(torch.xpu.manual_seed_all)
    return seeds
