"""The processes of a joined script: one, or all ranks of a launcher's job."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from typing import Any

from weir._protocol import semantics
from weir._protocol.launch import Launch, find_process_group, refuse
from weir._protocol.notices import UnsupportedError
from weir._round.watchdog import Watchdog
from weir._torch.ranks import Group, Ranks


class Job:
    """Makes one client of a script's processes, and binds their model."""

    def __init__(self, launch: Launch, is_connected: bool, is_over: Callable[[], bool]) -> None:
        """Starts to watch a launcher's job.

        Args:
            launch: How this process was started.
            is_connected: Whether this process talks to weir.
            is_over: Returns whether the run has ended.

        """
        self.launch = launch
        self.ranks = Ranks()
        self._is_connected = is_connected
        self._pid = os.getpid()
        self._watchdog = Watchdog(is_over) if launch.has_launcher else None

    @property
    def is_forked(self) -> bool:
        """Whether this process is a child of the one that has joined."""
        return os.getpid() != self._pid

    @property
    def is_alone(self) -> bool:
        """Whether the client has no other process."""
        return self.launch.count == self.ranks.count == 1

    @property
    def has_lost_group(self) -> bool:
        """Whether the script has destroyed the process group that its ranks need."""
        return isinstance(self.ranks, Group) and find_process_group() is None

    @property
    def default_keep(self) -> list[Any] | None:
        """The callbacks' `keep`. A launcher's job restarts as a whole, so it keeps its state."""
        return [] if self.launch.has_launcher else None

    def expect_ranks(self, count: int) -> None:
        """Notes how many processes a library trains in, which it may have started itself."""
        if count > 1:
            self.launch = Launch(self.launch.rank, count, has_launcher=True)

    def join_ranks(self, model: Any) -> None:
        """Makes one client of all ranks, if this process is one of several or has shards."""
        from weir._torch.parallel import is_distributed, require_data_parallelism

        distributed = find_process_group()
        if distributed is None:
            if self.launch.count > 1:
                raise UnsupportedError(
                    f"the job has {self.launch.count} processes, but no process group: "
                    "call torch.distributed.init_process_group before attach"
                )
            return
        # A script that weir has started itself may have a process group for another purpose.
        if not (self.launch.has_launcher or is_distributed(model)):
            return
        if self.is_forked:
            refuse(
                "ranks that are spawned or forked after weir.join are not supported: use torchrun"
            )
        if distributed.get_rank() != 0 and self._is_connected:
            raise UnsupportedError(
                f"rank {distributed.get_rank()} of the process group is the launcher's rank 0: "
                "give init_process_group the launcher's ranks"
            )
        require_data_parallelism(model, distributed.get_world_size())
        self.ranks = group = Group()
        if self._watchdog is not None:
            self._watchdog.watch_store(group.store)

    def bind_module(self, model: Any, statistics: Sequence[str], stored: Any, rules: int) -> Any:
        """Returns the `Module` that keeps a model in sync with weir's vector.

        Args:
            model: The torch module, as the script has attached it.
            statistics: Names of frozen parameters that are averaged too.
            stored: Locations of the tensors in `problem.start`, which only rank 0 knows.
            rules: The run's semantics version.

        """
        import torch

        from weir._torch.binding import Module

        double = any(p.dtype == torch.float64 for p in model.parameters() if p.requires_grad)
        arguments: Any = unwrap_model(model, rules), "mean", "float64" if double else "float32"
        options: dict[str, Any] = {"statistics": statistics, "rules": rules, "resets": False}
        if not isinstance(self.ranks, Group):
            return Module(*arguments, stored=stored, **options)
        from weir._torch.distributed import DistributedModule

        stored = self.ranks.broadcast(stored)
        return DistributedModule(self.ranks, *arguments, stored=stored, **options)


def unwrap_model(model: Any, rules: int) -> Any:
    """Returns a model without the wrappers that a run's semantics version removes."""
    from weir._torch.parallel import unwrap
    from weir._torch.tensors import bare

    return unwrap(model) if rules in semantics.TRACKED_TENSORS else bare(model)
