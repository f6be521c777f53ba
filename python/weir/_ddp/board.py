"""Lets a machine ask the others to end their round."""

from __future__ import annotations

import contextlib
import threading
import time

from weir._ddp.job import RankJob

_CLOSED = -1
_CLOSE_TIMEOUT, _CLOSE_INTERVAL = 5.0, 0.01


class Board:
    """Holds for each machine the clock for which it last needed a version.

    The board lives in the store of rank 0. It closes when that rank's script ends.
    """

    def __init__(self, job: RankJob) -> None:
        self._job, self._store = job, job.store
        self._keys = [f"request/{machine}" for machine in range(len(job.counts))]
        self._lock = threading.Lock()
        self._posted, self._is_open = 0, True
        for key in self._keys:  # a read of a missing key would wait
            self._store.compare_set(key, "", "0")

    def post(self, clock: int) -> None:
        """Asks all machines for their steps up to a clock."""
        if clock > self._posted:
            with self._lock:
                self._posted = clock
                self._write(clock)

    def read(self) -> list[int]:
        """Returns the clocks that the machines have posted."""
        with self._lock:
            clocks = self._read()
            if clocks and clocks[0] == _CLOSED:
                self._write(_CLOSED)
                self._is_open = False
            return clocks

    def close(self) -> None:
        """Ends this machine's calls of the store. Rank 0 waits until the others have ended theirs.

        torch prints a stack trace when a store has gone, and a call must not outlast the process.
        """
        with self._lock:
            self._write(_CLOSED)
            deadline = time.monotonic() + _CLOSE_TIMEOUT * (self._job.rank == 0)
            while time.monotonic() < deadline and any(c != _CLOSED for c in self._read()):
                time.sleep(_CLOSE_INTERVAL)
            self._is_open = False

    def _write(self, clock: int) -> None:
        with contextlib.suppress(RuntimeError):  # weir ends the job if rank 0 is lost
            if self._is_open:
                self._store.set(self._keys[self._job.machine], str(clock))

    def _read(self) -> list[int]:
        try:
            return (
                [int(text) for text in self._store.multi_get(self._keys)] if self._is_open else []
            )
        except RuntimeError:
            self._is_open = False
            return []
