"""Ends a rank whose job has died, so that it frees its GPU.

torchrun starts each rank in a session of its own, which weir's signals do not reach. And a rank may
wait for half an hour in a collective operation with a dead peer.
"""

from __future__ import annotations

import atexit
import faulthandler
import os
import socket
import sys
import threading
from collections.abc import Callable
from typing import Any

from weir._protocol.launch import is_beside_weir

_CHECK_INTERVAL = 0.5  # seconds
_EXIT_GRACE_PERIOD = 5.0  # seconds for the rest of a script after the end of the run


class Watchdog:
    """Watches this process's parent, weir on this machine, and the job's store on any machine."""

    def __init__(self, is_run_over: Callable[[], bool]) -> None:
        """Starts the watchdog's thread.

        Args:
            is_run_over: Returns whether the run has finished.

        """
        self._is_run_over = is_run_over
        self._parent = os.getppid()
        self._pid = os.getpid()
        self._store: Any = None
        self._weir: socket.socket | None = None
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._watch, name="weir watchdog", daemon=True)
        self._connect_to_weir()
        self._thread.start()
        atexit.register(self._stop)

    def watch_store(self, store: Any) -> None:
        """Also watches the key-value store of the process group, which dies with rank 0's machine.

        Args:
            store: A `torch.distributed.Store`.

        """
        self._store = store.clone() if hasattr(store, "clone") else store

    def _connect_to_weir(self) -> None:
        """Opens a connection that weir closes when the launcher exits, and that ends with weir."""
        path = os.environ.get("WEIR_SOCKET")
        if not path or not is_beside_weir():
            return
        connection = socket.socket(socket.AF_UNIX)
        try:
            connection.connect(path)
        except OSError as error:
            connection.close()
            if isinstance(error, ConnectionRefusedError):
                sys.exit("weir has exited")
            # Rank 0's neighbours under torchrun must see the socket. Other ranks need not.
            if os.environ.get("GROUP_RANK") == "0":
                sys.exit(f"{path} is gone: the launcher has exited")
            return
        connection.setblocking(False)
        self._weir = connection

    def _watch(self) -> None:
        while not self._stopped.wait(_CHECK_INTERVAL):
            if not (cause := self._find_death()):
                continue
            if self._is_run_over() and self._stopped.wait(_EXIT_GRACE_PERIOD):
                return
            try:
                print(f"weir ends this rank, because {cause}. It was here:", file=sys.stderr)
                faulthandler.dump_traceback()  # weir's request for stack traces ends the launcher
            finally:  # the launcher may have taken the log with it
                os._exit(1)

    def _find_death(self) -> str:
        """Returns what has died, or an empty string."""
        if os.getppid() != self._parent:
            return "its launcher has exited"
        try:
            if self._weir is not None and not self._weir.recv(1):
                return "weir has closed its connection"
        except BlockingIOError:
            pass
        except OSError:
            return "weir has closed its connection"
        try:
            if self._store is not None:
                self._store.check(["weir"])
        except RuntimeError:
            return "the job's store is unreachable"
        return ""

    def _stop(self) -> None:
        """Stops the thread, which would abort the exiting interpreter from within torch."""
        if os.getpid() == self._pid:
            self._stopped.set()
            self._thread.join(_EXIT_GRACE_PERIOD)
