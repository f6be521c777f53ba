"""A prepared script's process: its connection to weir, its exit, and its turn in the folder."""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import sys
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from types import TracebackType
from typing import Any

from weir._prepare.alone import select_finite
from weir._prepare.devices import warn_of_chosen_gpu
from weir._prepare.startup import unmark_import
from weir._protocol.connection import Connection
from weir._protocol.launch import find_process_group, open_channels, refuse, start_process
from weir._protocol.notices import UnsupportedError
from weir._round.exits import ExitHandler
from weir._round.handshake import Handshake

RESULT_FILE = "weir-script.json"
"""What a script has come to, in its site's folder: trainer/PROTOCOL.md."""


class Site(Handshake):
    """One client of a run, from the call of `prepare` on."""

    exit_handler: _PreparedExit
    ended_client: int | None = None
    """The client of this process, once its script has ended the run's training."""
    later_stage: Any = None
    """The `LaterStage` of that script."""
    _has_joined = False

    def __init__(self) -> None:
        if Site._has_joined:
            raise UnsupportedError(
                "weir.prepare was called twice: pass lists of all models and optimisers to one "
                "call. For stages, use weir.join"
            )
        Site._has_joined = True
        unmark_import()
        launch = start_process("")
        group = find_process_group()
        if launch.count > 1 or (group is not None and group.get_world_size() > 1):
            refuse(
                "weir.prepare serves one process with one GPU: start the script without torchrun, "
                "or with --nproc_per_node=1, and give the machine slots in a host file. "
                "For several ranks, use weir.join"
            )
        super().__init__(Connection(*open_channels(launch)), launch, _PreparedExit)
        if not self.welcome.get("prepared"):
            raise UnsupportedError(
                "weir.prepare: start the script with weir run, or set problem.prepared: true"
            )
        self.client: int = self.welcome["client"]
        self.folder = Path(os.environ["WEIR_FOLDER"])
        """For this client's own checkpoints. It survives restarts."""
        self.folder.mkdir(parents=True, exist_ok=True)
        (self.folder / RESULT_FILE).unlink(missing_ok=True)
        self.turn = FolderTurn()
        self._result: dict[str, Any] = {}
        warn_of_chosen_gpu()

    def record_end(self, *, is_complete: bool, judges: bool = False) -> None:
        """Tells weir whether the script has seen every validation, and so has the best files."""
        Site.ended_client = self.client
        self._result |= {"complete": is_complete, "validation_seconds": self.turn.held_seconds}
        self._result["judges"] = judges
        self._write_result()

    def record_save(self) -> None:
        """Notes a model that an ended script has saved. It may replace one of a complete script."""
        if self._result.get("judges") and not self._result["complete"]:
            self._result["overwritten"] = True
            with contextlib.suppress(OSError):
                self._write_result()

    def record_final(self, metrics: Mapping[str, float]) -> None:
        """Notes what the script measures after its training, for `--compare`."""
        if self._result and metrics:
            self._result["final"] = self._result.get("final", {}) | select_finite(metrics)
            with contextlib.suppress(OSError):
                self._write_result()

    def _write_result(self) -> None:
        partial = self.folder / f".{RESULT_FILE}"
        partial.write_text(json.dumps(self._result))
        partial.replace(self.folder / RESULT_FILE)


class _PreparedExit(ExitHandler):
    """A script that exits successfully before the run has decided to end it."""

    end_training: Callable[[], None] | None = None

    def _report_exception(
        self, kind: type[BaseException], error: BaseException, stack: TracebackType | None
    ) -> None:
        if not isinstance(error, UnsupportedError):
            super()._report_exception(kind, error, stack)
            return
        self._report_error(error)
        self._has_failed = True
        print(f"{kind.__name__}: {error}", file=sys.stderr)  # a traceback would scroll it away

    def _finish_at_exit(self) -> None:
        status = self._exit_status
        if status.is_signalled or not status.is_success():  # weir starts the script again
            self._has_failed = True
            if isinstance(status.cause, Exception):  # a wrapper such as Hydra's has caught it
                self._report_error(status.cause)
            return
        try:
            if self.end_training is None:
                raise UnsupportedError(
                    "weir.prepare: the script has ended without training: loop with "
                    "`for epoch in loader.epochs(n)`, or call the trainer's train or fit"
                )
            self.end_training()
        except SystemExit:  # weir has interrupted the run meanwhile
            pass
        except Exception as error:
            self._report_error(error)
            self._has_failed = True


class FolderTurn:
    """Lets the sites that share a working directory take turns between epochs.

    They all write the same files, such as best.pt, and must not do so at the same time.
    """

    def __init__(self) -> None:
        self.held_seconds = 0.0
        """How long the last turn has taken."""
        self._acquired = 0.0
        self._descriptors = [os.open(".", os.O_RDONLY)]
        # On NFS, only the lock of a file that is open for writing reaches the other machines.
        with contextlib.suppress(OSError, KeyError):
            self._descriptors.append(os.open(os.environ["WEIR_TURN_FILE"], os.O_RDWR | os.O_CREAT))
        # A loader's worker may outlive a killed script, and must not keep its turn.
        os.register_at_fork(after_in_child=self._forget)

    def acquire(self) -> float:
        """Waits for the turn, and returns how many seconds that has taken."""
        began = time.monotonic()
        self._lock(fcntl.LOCK_EX)
        self._acquired = time.monotonic()
        return self._acquired - began

    def release(self) -> None:
        """Ends the turn, if this site has it."""
        self.held_seconds = time.monotonic() - self._acquired
        self._lock(fcntl.LOCK_UN)

    def _lock(self, operation: int) -> None:
        for descriptor in self._descriptors:
            with contextlib.suppress(OSError):  # some file systems have no locks
                fcntl.flock(descriptor, operation)

    def _forget(self) -> None:
        while self._descriptors:
            with contextlib.suppress(OSError):
                os.close(self._descriptors.pop())
