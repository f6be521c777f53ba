"""Keeps the ranks of one machine alike. They average their gradients, and are one client."""

from __future__ import annotations

import contextlib
import socket
import threading
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any

import torch
import torch.distributed as dist
from torch.distributed.distributed_c10d import all_reduce

from weir._ddp.job import RankJob
from weir._torch.binding import Module

_CLOCK_BYTES = 8
_BROADCAST_BYTES = 64 << 20
_CLOSE_TIMEOUT = 30.0  # since another rank may itself wait for the first, in a collective
Lender = Callable[[int], AbstractContextManager[list[torch.Tensor]]]


def _view_bytes(tensor: torch.Tensor) -> memoryview:
    return memoryview(tensor.reshape(-1).numpy()).cast("B")


class Machine:
    """The group of a machine's ranks, and a socket from each to the first.

    The ranks are certain to meet only in a backward pass. Any of them may validate alone, so it
    gets that version over its socket.
    """

    def __init__(self, job: RankJob, module: Module) -> None:
        self._module, self._ranks = module, job.machines[job.machine]
        self.group: Any = [dist.new_group(ranks) for ranks in job.machines][job.machine]
        # News must not wait for a GPU. All ranks take part in the making of each group.
        hosts = [len(r) > 1 and dist.new_group(r, backend="gloo") for r in job.machines]
        self._host_group: Any = hosts[job.machine]
        self._threads: list[threading.Thread] = []
        self._sockets: list[socket.socket] = []
        if self._host_group:
            self._connect(str(job.folder / "socket"), is_leader=job.is_leader)

    def _connect(self, path: str, *, is_leader: bool) -> None:
        own = socket.socket(socket.AF_UNIX)
        if is_leader:
            own.bind(path)
            own.listen(len(self._ranks))
        self.share_news([0.0])
        if is_leader:
            with own:
                self._sockets = [own.accept()[0] for _ in self._ranks[1:]]
        else:
            own.connect(path)
            self._sockets = [own]

    def share_news(self, news: list[float]) -> list[float]:
        """Returns the first rank's numbers, which are not negative. The others pass zeros."""
        if not self._host_group:
            return news
        shared = torch.tensor(news, dtype=torch.float64, device="cpu")
        all_reduce(shared, group=self._host_group)
        return list(shared.tolist())

    def share_weights(self) -> None:
        """Gives all ranks the model of the first."""
        if self._host_group:
            tensors = self._module.local_tensors()
            dist._broadcast_coalesced(self.group, tensors, _BROADCAST_BYTES, 0)

    def serve_versions(self, lend: Lender) -> None:
        """Lets the first rank answer `load_version`."""

        def serve(other: socket.socket) -> None:
            with other, contextlib.suppress(OSError, RuntimeError):  # the other rank reports it
                while asked := other.recv(_CLOCK_BYTES, socket.MSG_WAITALL):
                    with lend(int.from_bytes(asked, "little")) as version:
                        for tensor in version:
                            other.sendall(_view_bytes(tensor))

        for other in self._sockets:
            self._threads.append(threading.Thread(target=serve, args=(other,), daemon=True))
            self._threads[-1].start()

    def load_version(self, clock: int) -> bool:
        """Gives another rank the version for a clock. Returns False if the run has ended."""
        shapes = (t.shape for t in self._module.layout.tensors)
        version = [torch.empty(shape, dtype=torch.float32, device="cpu") for shape in shapes]
        with contextlib.suppress(OSError), self._sockets[0].makefile("rb") as source:
            self._sockets[0].sendall(clock.to_bytes(_CLOCK_BYTES, "little"))
            if all(source.readinto(_view_bytes(t)) == t.nbytes for t in version):
                self._module.follow(self._module.index.model)
                self._module.load(version)
                return True
        return False

    def close(self) -> None:
        """Runs at a rank's exit. The first waits for the others, which may still save."""
        deadline = time.monotonic() + _CLOSE_TIMEOUT
        for thread in self._threads:
            thread.join(max(0.0, deadline - time.monotonic()))
        for own in self._sockets:
            with contextlib.suppress(OSError):  # a loader's worker may have a copy of it
                own.shutdown(socket.SHUT_RDWR)
