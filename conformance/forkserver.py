"""Imports libraries once, and forks a process for each request of launch.py.

Importing torch and transformers takes many times as long as a cell. The server has not imported
weir and has built no model, so a forked process knows no more of a run than a new one would.

Usage: python -m conformance.forkserver SOCKET MODULE... It ends with its standard input.
"""

from __future__ import annotations

import atexit
import contextlib
import gc
import importlib
import marshal
import multiprocessing
import os
import runpy
import select
import socket
import sys
import threading
from typing import NoReturn


def run_module(argv: list[str]) -> int:
    """Runs a module as the interpreter would, and returns its exit status."""
    sys.argv = argv
    try:
        runpy.run_module(argv[0], run_name="__main__")
    except SystemExit as error:
        return error.code if isinstance(error.code, int) else int(error.code is not None)
    except BaseException as error:
        sys.excepthook(type(error), error, error.__traceback__)
        return 1
    finally:
        atexit._run_exitfuncs()
        sys.stdout.flush()
        sys.stderr.flush()
    return 0


def serve_request(connection: socket.socket) -> NoReturn:
    """Takes the launcher's place, in the forked process."""

    def exit_with_launcher() -> None:
        with contextlib.suppress(OSError):
            connection.recv(1)
        os._exit(1)

    try:
        descriptors = socket.recv_fds(connection, 1, 5)[1]
        argv, folder, environment = marshal.load(connection.makefile("rb"))
        for target, descriptor in enumerate(descriptors):
            os.dup2(descriptor, target)
            os.close(descriptor)
        os.chdir(folder)
        os.environ.clear()
        os.environ.update(environment)
        atexit._clear()  # the server's handlers
        threading.Thread(target=exit_with_launcher, daemon=True).start()
        connection.sendall(bytes([run_module(argv)]))
    finally:
        os._exit(0)


def main() -> None:
    """Serves until the standard input ends."""
    # Reserves 3 and 4, so that a trainer's descriptors replace nothing that is in use.
    assert [os.open(os.devnull, os.O_RDONLY) for _ in range(2)] == [3, 4]
    # From Python 3.14 on, a loader's workers would import the libraries again.
    multiprocessing.set_start_method("fork")
    gc.disable()
    for module in sys.argv[2:]:
        importlib.import_module(module)
    assert "weir" not in sys.modules
    gc.freeze()  # else a collection in a forked process copies every page
    gc.enable()
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(sys.argv[1])
    listener.listen()
    print("ready", flush=True)
    while sys.stdin not in select.select([sys.stdin, listener], [], [])[0]:
        with listener.accept()[0] as connection:
            if os.fork() == 0:
                listener.close()
                serve_request(connection)
        with contextlib.suppress(ChildProcessError):
            while os.waitpid(-1, os.WNOHANG)[0]:
                pass
    os._exit(0)  # unloading the libraries takes seconds


if __name__ == "__main__":
    main()
