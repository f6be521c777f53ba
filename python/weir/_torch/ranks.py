"""The processes of a job, which together are one client. They agree on every decision."""

from __future__ import annotations

import contextlib
import datetime
import math
import sys
import time
from collections.abc import Iterable, Mapping
from typing import TypeVar

from weir._protocol.notices import UnsupportedError

T = TypeVar("T")

_ATTACH_TIMEOUT = 300.0  # seconds for all ranks to call attach
_ATTACH_NOTICE_TIME = 20.0  # seconds after which the log says what a rank waits for
# Ranks wait for a version as long as the slowest site takes. The watchdog notices a dead job.
_VERSION_TIMEOUT = datetime.timedelta(days=30)


class Ranks:
    """A job of one process. `Group` has several."""

    rank = 0
    count = 1

    def broadcast(self, value: T) -> T:
        """Returns rank 0's value.

        Args:
            value: This rank's value.

        """
        return value

    def broadcast_flag(self, flag: bool) -> bool:
        """Returns rank 0's flag. It is cheap enough for every step."""
        return flag

    def gather(self, value: T) -> list[T]:
        """Returns the values of all ranks.

        Args:
            value: This rank's value.

        """
        return [value]

    def wait_at_exit(self, has_failed: bool) -> None:
        """Keeps rank 0, on which the others depend, running until all scripts have ended.

        Args:
            has_failed: Whether this rank's script has ended with an error.

        """

    def require_equal(self, **options: object) -> None:
        """Refuses ranks that attach with different options: they would wait for each other forever.

        Args:
            **options: What matters of this rank's options, by name.

        """
        for rank, theirs in enumerate(given := self.gather(options)):
            for name in options:
                if theirs[name] != given[0][name]:
                    raise UnsupportedError(
                        f"{name} differs between ranks 0 and {rank}: pass it on every rank"
                    )

    def average_loss(self, loss: float | None, samples: int) -> tuple[float | None, int]:
        """Returns the mean loss of all ranks and its number of samples, as `Losses.summarize`.

        Args:
            loss: This rank's mean loss, or None if it has logged none.
            samples: Number of samples that the loss averages over.

        """
        logged = [(x, n) for x, n in self.gather((loss, samples)) if x is not None]
        counted = [(x, n) for x, n in logged if math.isfinite(x)] or logged
        return _weighted_mean(counted), sum(n for _, n in counted)

    def average_metrics(
        self, metrics: Mapping[str, float | None], samples: int | None
    ) -> tuple[dict[str, float | None], int | None]:
        """Returns the weighted mean of all ranks' metrics, and the sum of their samples.

        Args:
            metrics: This rank's metrics. A value of None was not measured.
            samples: Number of samples that this rank has evaluated, or None if it is unknown.

        """
        parts = self.gather((metrics, samples))
        mean = {
            name: _weighted_mean(
                (x, 1 if n is None else n) for m, n in parts if (x := m.get(name)) is not None
            )
            for name in metrics
        }
        return mean, None if samples is None else sum(n or 0 for _, n in parts)


def _weighted_mean(pairs: Iterable[tuple[float, int]]) -> float | None:
    """Returns the mean of values with weights. The mean of equal values is exactly that value."""
    parts = list(pairs)
    parts = [(x, n) for x, n in parts if n > 0] or parts[:1]
    if len({x for x, _ in parts}) <= 1:
        return parts[0][0] if parts else None
    return sum(x * n for x, n in parts) / sum(n for _, n in parts)


class Group(Ranks):
    """All ranks of the default process group, in a gloo group of their own.

    gloo works on every device, and in NCCL a long wait for the next version would end the job.
    """

    def __init__(self) -> None:
        import torch.distributed as dist

        self._dist = dist
        self.rank, self.count = dist.get_rank(), dist.get_world_size()
        self.store = dist.distributed_c10d._get_default_store()
        """The key-value store through which the ranks have found each other."""
        self._wait_for_all()
        self.group = dist.new_group(backend="gloo", timeout=_VERSION_TIMEOUT)

    def wait_at_exit(self, has_failed: bool) -> None:
        """Keeps rank 0, on which the others depend, running until all scripts have ended.

        Args:
            has_failed: Whether this rank's script has ended with an error.

        """
        with contextlib.suppress(RuntimeError):  # the store has died with another rank
            self.store.add("weir/ended", 1)  # the script may have destroyed the process group
            while (
                self.rank == 0 and not has_failed and self.store.add("weir/ended", 0) < self.count
            ):
                time.sleep(0.02)

    def _wait_for_all(self) -> None:
        began, has_noticed = time.monotonic(), False
        attached = self.store.add("weir/attached", 1)
        while attached < self.count:
            what = f"{attached} of {self.count} ranks have called attach"
            waited = time.monotonic() - began
            if waited > _ATTACH_TIMEOUT:
                raise UnsupportedError(f"only {what}: call weir.join and attach on every rank")
            if waited > _ATTACH_NOTICE_TIME and not has_noticed:
                has_noticed = True
                print(f"weir is waiting for all ranks: {what}", flush=True)
            time.sleep(0.02)
            attached = self.store.add("weir/attached", 0)

    def broadcast(self, value: T) -> T:
        """Returns rank 0's value.

        Args:
            value: This rank's value.

        """
        values = [value]
        self._dist.broadcast_object_list(values, 0, self.group)
        return values[0]

    def broadcast_flag(self, flag: bool) -> bool:
        """Returns rank 0's flag, with one collective operation and no pickle."""
        import torch

        byte = torch.tensor([flag], dtype=torch.uint8, device="cpu")
        self._dist.broadcast(byte, 0, self.group)
        return bool(byte)

    def gather(self, value: T) -> list[T]:
        """Returns the values of all ranks.

        Args:
            value: This rank's value.

        """
        values = [value] * self.count
        self._dist.all_gather_object(values, value, self.group)
        return values


def is_communication_error(error: BaseException) -> bool:
    """Returns whether an error comes from another rank's death, and so is not the cause.

    Args:
        error: The exception.

    """
    distributed = sys.modules.get("torch.distributed")
    return isinstance(error, getattr(distributed, "DistNetworkError", ())) or (
        isinstance(error, RuntimeError) and "gloo/transport" in str(error)
    )
