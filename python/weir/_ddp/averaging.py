"""Keeps the averaging of a DDP module within its machine."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist
from torch.distributed.distributed_c10d import all_reduce


class Averaging:
    """The one communication hook that a DDP module can have. A module without it is untouched."""

    def __init__(self, ddp: Any, own_hook: Callable[[Any], Any] | None = None) -> None:
        """Registers the hook, but not in the module's list of hooks, which would be pickled.

        Args:
            ddp: The DDP module.
            own_hook: The script's hook, which runs until `localise`.

        """
        self._own_hook = own_hook
        self._group: Any = None
        self._count_pass: Callable[[], None] = lambda: None
        dist._register_comm_hook(ddp.reducer, None, self._average)

    def localise(self, ddp: Any, group: Any, count_pass: Callable[[], None]) -> None:
        """Moves all of DDP's traffic into a group, also that for buffers and unused parameters.

        Args:
            ddp: The DDP module, between two steps.
            group: The ranks of this machine.
            count_pass: Runs in each backward pass that DDP averages.

        """
        self._own_hook, self._group, self._count_pass = None, group, count_pass
        ddp._update_process_group(group)

    def _average(self, _: None, bucket: Any) -> Any:
        if self._own_hook is not None:
            return self._own_hook(bucket)
        if bucket.is_last():
            self._count_pass()
        gradients, size = bucket.buffer(), self._group.size()
        if size > 1:
            work: Any = all_reduce(gradients.div_(size), group=self._group, async_op=True)
            return work.get_future().then(lambda future: future.value()[0])
        done: Any = torch.futures.Future(devices=[gradients.device] if gradients.is_cuda else None)
        done.set_result(gradients)
        return done
