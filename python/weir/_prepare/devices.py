"""Warns if a prepared script's GPUs are not those that it would have alone, or was given."""

from __future__ import annotations

import os

from weir._protocol.checks import check
from weir._protocol.notices import warn


def _count_machine_gpus() -> int:
    """Returns how many GPUs weir has divided among this machine's scripts, or 0."""
    return int(os.environ.get("WEIR_MACHINE_GPUS", "0"))


@check
def warn_of_chosen_gpu() -> None:
    """Warns if the script has replaced the GPU that weir has given it."""
    given, visible = os.environ.get("WEIR_GPUS"), os.environ.get("CUDA_VISIBLE_DEVICES")
    if _count_machine_gpus() > 1 and visible != given:
        warn(
            "gpu_replaced",
            f"the script sets CUDA_VISIBLE_DEVICES={visible}, in place of weir's {given}, so all "
            "scripts of this machine may share that GPU: use os.environ.setdefault there",
        )


@check
def warn_of_smaller_batch(gpus: int, batch_size: int) -> None:
    """Warns a trainer that multiplies its batch by its GPUs, if weir has hidden some of them."""
    if 0 < gpus < (count := _count_machine_gpus()):
        warn(
            "batch_differs",
            f"alone, this trainer would use {count} GPUs, with batches of {batch_size * count}. "
            f"Here each script has {gpus}, so the run follows the script with batches of "
            f"{batch_size * gpus}, and so does --compare",
        )
