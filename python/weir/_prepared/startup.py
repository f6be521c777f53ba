"""Gives all processes of a prepared script one seed, so that an unseeded split agrees."""

from __future__ import annotations

import contextlib
import os

from weir._protocol.seeds import seed_everything


def seed_script() -> None:
    """Runs at the import of the package, which precedes the script's own code."""
    if not (seed := os.environ.pop("WEIR_SHARED_SEED", "")).isdigit():
        return
    with contextlib.suppress(ImportError):
        import torch

        # torch begins with a random seed of 64 bits. A small one is the script's own, and stays.
        if torch.initial_seed() >= 2**32:
            seed_everything(int(seed))
