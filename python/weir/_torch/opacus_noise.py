"""Keeps the differential privacy noise of Opacus independent of the config's seed.

Opacus draws noise and batches from torch's global generators, which weir seeds before each round.
Anyone with the config could compute that noise and subtract it from an update.
"""

from __future__ import annotations

import os
import sys

import numpy as np

# The state of torch's Mersenne Twister: a header, then 624 words of 32 bits in 64 bits each.
_HEADER_BYTES = 24
_WORDS = 624


class NoiseGuard:
    """Reseeds torch from the operating system in cluster rounds that use Opacus.

    Simulations keep their seeds: they have no privacy to protect, and must be reproducible.
    """

    def __init__(self, kind: str) -> None:
        """Creates the guard.

        Args:
            kind: The kind of run: `sim` or `cluster`.

        """
        self._is_cluster = kind == "cluster"
        self._has_public_seed = False

    def begin_round(self) -> None:
        """Replaces the round's seed in torch. Call it after the generators were seeded."""
        self._has_public_seed = self._is_cluster and "opacus" not in sys.modules
        if self._is_cluster and not self._has_public_seed:
            randomize_torch()

    def check_round(self) -> None:
        """Refuses the result of a round whose noise may have followed from its seed."""
        if not self._has_public_seed or "opacus" not in sys.modules:
            return
        raise RuntimeError(
            "opacus was imported during a round, so its privacy noise follows from the "
            "config's seed, and the update is not sent: import opacus at the top of the file"
        )


def randomize_torch() -> None:
    """Fills torch's generators from the operating system."""
    torch = sys.modules["torch"]
    seed = int.from_bytes(os.urandom(8), "little") >> 1
    torch.manual_seed(seed)  # enough for GPUs
    # The CPU generator uses only 32 bits of a seed, which can be brute-forced. Fill its state.
    state = torch.get_rng_state()
    words = state.numpy()[_HEADER_BYTES : _HEADER_BYTES + 8 * _WORDS].view(np.uint64)
    if len(words) != _WORDS or int(words[0]) != seed % 2**32:
        raise RuntimeError(
            f"cannot give Opacus secret privacy noise with torch {torch.__version__}, whose "
            "generator has an unknown layout: use another version of torch"
        )
    words[:] = np.frombuffer(os.urandom(4 * _WORDS), np.uint32)
    torch.set_rng_state(state)
