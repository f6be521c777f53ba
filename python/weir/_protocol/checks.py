"""Runs the checks that exist only for a warning, so that they cannot change a program.

Such a check is a function with the decorator `check`. It may read tensors and plain attributes.
Whatever runs the user's code, such as a scheduler's `step` or a loader's `__len__`, it does in
`run_in_child`. A copy would not be enough, since it shares closures and global variables.
"""

from __future__ import annotations

import contextlib
import functools
import json
import os
import select
import signal
import sys
import warnings
from collections.abc import Callable
from typing import Any, NoReturn, ParamSpec, TypeVar

from weir._protocol.loaded_modules import ignore_children

P = ParamSpec("P")
T = TypeVar("T")

# A forked child waits for ever for a lock that another thread held at the fork.
_CHILD_TIMEOUT_SECONDS = 10.0
_MAX_ANSWER_BYTES = 4096
_ANSWER_FD = 3

are_enabled = True
"""Whether checks run. Tests clear it, to show that a program does the same without them."""


def check(function: Callable[P, T]) -> Callable[P, T | None]:
    """Marks a function as a check. It returns None in place of raising an exception.

    Args:
        function: The check.

    """
    has_failed = False

    @functools.wraps(function)
    def run_check(*args: P.args, **named: P.kwargs) -> T | None:
        nonlocal has_failed
        if not are_enabled:
            return None
        try:
            return function(*args, **named)
        except Exception as error:
            if not has_failed:
                has_failed = True
                name = function.__qualname__
                print(f"weir: skipped the check {name}: {type(error).__name__}", file=sys.stderr)
            return None

    return run_check


def run_in_child(function: Callable[[], Any]) -> Any:
    """Returns a function's result from a forked process, or None if it fails or hangs.

    The function may change any object, and draw random numbers. Its output is discarded, and it
    can add nothing to a file. A fork takes milliseconds, so do not call this for every step.

    Args:
        function: Returns a small value that JSON can hold.

    """
    with contextlib.ExitStack() as stack:
        stack.enter_context(ignore_children())
        reader, writer = os.pipe()
        stack.callback(os.close, reader)
        try:
            with warnings.catch_warnings():  # Python warns of the hang that the timeout ends
                warnings.simplefilter("ignore", DeprecationWarning)
                if (child := os.fork()) == 0:
                    _answer_parent(function, writer)
        finally:
            os.close(writer)
        stack.callback(_end_child, child)
        poller = select.poll()  # select.select fails in a process with many open files
        poller.register(reader, select.POLLIN)
        is_ready = poller.poll(_CHILD_TIMEOUT_SECONDS * 1000)
        return json.loads((is_ready and os.read(reader, _MAX_ANSWER_BYTES)) or b"null")


def _answer_parent(function: Callable[[], Any], writer: int) -> NoReturn:
    try:
        import resource  # Windows lacks it

        os.dup2(writer, _ANSWER_FD)
        null = os.open(os.devnull, os.O_RDWR)
        # The parent's files and sockets stay valid, so that a scheduler can still log its rate.
        for descriptor in map(int, os.listdir("/dev/fd")):
            if descriptor != _ANSWER_FD:
                os.dup2(null, descriptor)
        resource.setrlimit(resource.RLIMIT_FSIZE, (0, 0))
        os.write(_ANSWER_FD, json.dumps(function()).encode())
    finally:
        os._exit(0)  # without the script's exit handlers, and without flushing its files


def _end_child(child: int) -> None:
    with contextlib.suppress(ChildProcessError, ProcessLookupError):  # a script may reap children
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)
