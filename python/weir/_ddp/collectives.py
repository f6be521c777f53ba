"""Counts and times the collective calls that a script makes itself."""

from __future__ import annotations

import functools
import time
from collections.abc import Callable
from typing import Any

import torch.distributed as dist

from weir._torch.tracing import is_compiling

_NAMES = """all_gather all_gather_into_tensor all_gather_object all_reduce all_to_all
all_to_all_single barrier broadcast broadcast_object_list gather gather_object reduce reduce_scatter
reduce_scatter_tensor scatter scatter_object_list"""


class Collectives:
    """Sees the calls through `torch.distributed`. With NCCL, a call returns before it is done."""

    def __init__(self) -> None:
        self.count = 0
        self.seconds = 0.0
        for name in _NAMES.split():
            if hasattr(dist, name):
                setattr(dist, name, self._wrap(getattr(dist, name)))

    def _wrap(self, collective: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(collective)
        def timed(*args: Any, **named: Any) -> Any:
            if is_compiling():
                return collective(*args, **named)
            began = time.monotonic()
            try:
                return collective(*args, **named)
            finally:
                self.count, self.seconds = self.count + 1, self.seconds + time.monotonic() - began

        return timed
