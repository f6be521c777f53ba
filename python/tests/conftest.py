"""Runs trainers in a thread of the test, with the test as the host."""

from __future__ import annotations

import os
import socket
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

os.environ["PYTHONPATH"] = os.pathsep.join(  # for trainers that tests start
    [str(Path(__file__).parents[1]), str(Path(__file__).parent / "startup")]
)
sys.path[:0] = [str(Path(__file__).parent), str(Path(__file__).parent / "trainers")]

from host import Host

import weir
from weir._protocol import notices
from weir._protocol.session import Session
from weir._protocol.wire import Wire
from weir.running import _memory


@pytest.fixture(autouse=True)
def forget_warnings() -> None:
    """A trainer in this process must not pass on the warnings of an earlier test."""
    notices.take_findings()


@pytest.fixture
def serve() -> Iterator[Callable[..., Host]]:
    """Returns a function that starts a trainer, and returns its host."""
    threads = []

    def start(trainer: weir.Trainer, **options: object) -> Host:
        ours, theirs = socket.socketpair()
        memory = _memory()

        def run() -> None:
            wire = Wire(theirs)
            try:
                Session(trainer, wire, memory).run()
            except Exception:
                pass  # the host gets it as the message `failed`
            finally:
                wire.close()

        threads.append((threading.Thread(target=run), ours))
        threads[-1][0].start()
        return Host(ours, memory, **options)

    yield start
    for thread, ours in threads:
        ours.shutdown(socket.SHUT_RDWR)
        thread.join()
