"""What the import of the package does in a prepared script, before the script's own code."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path

from weir._protocol.seeds import seed_everything

_IMPORTED_FILE = "imported"


def seed_script() -> None:
    """Gives all processes one seed, so that an unseeded split agrees."""
    if not (seed := os.environ.pop("WEIR_SHARED_SEED", "")).isdigit():
        return
    with contextlib.suppress(ImportError):
        import torch

        # torch begins with a random seed of 64 bits. A small one is the script's own, and stays.
        if torch.initial_seed() >= 2**32:
            seed_everything(int(seed))


def is_main_machine() -> bool:
    """Returns False on all machines of a run but the first, and in weir's trials of a script."""
    return os.environ.get("WEIR_MACHINE", "0") == "0" and not os.environ.get("WEIR_TRIAL")


def restore_umask() -> None:
    """Gives a prepared script's files the modes that they have alone. weir's own are private."""
    if "WEIR_MACHINE" in os.environ:
        with contextlib.suppress(KeyError, ValueError):
            os.umask(int(os.environ.pop("WEIR_UMASK"), 8))


def mark_import() -> None:
    """Tells weir that this script knows it, and may load for as long as it needs."""
    if "WEIR_MACHINE" in os.environ and "WEIR_SHARED_SEED" in os.environ:
        with contextlib.suppress(OSError, KeyError):
            Path(os.environ["WEIR_KEEP"]).mkdir(parents=True, exist_ok=True)
            Path(os.environ["WEIR_KEEP"], _IMPORTED_FILE).touch()


def unmark_import() -> None:
    """Runs when the script calls `prepare`."""
    with contextlib.suppress(OSError, KeyError):
        Path(os.environ["WEIR_KEEP"], _IMPORTED_FILE).unlink()
