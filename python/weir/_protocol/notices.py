"""Warnings for the user of a trainer, and errors that end the run."""

from __future__ import annotations

import os
import sys
from typing import Any

# Warnings that weir has not been told of.
_findings: dict[tuple[str, str], str] = {}
_MAX_FINDINGS = 256


class UnsupportedError(RuntimeError):
    """Raised when the program would give a wrong result. It ends the run, not just a round.

    The message begins with the name of the tensor or setting, because weir may truncate it.
    """


class ClientFinishedError(Exception):
    """Raised in a round for a client that has nothing left to train. The client leaves the run."""


def warn(kind: str, text: str, subject: str = "") -> None:
    """Writes a warning into the trainer's log, and has weir show it after this round.

    Args:
        kind: A stable name for the problem, in lower case with underscores.
        text: The warning.
        subject: What it is about, such as a tensor. weir shows one warning for each kind and
            subject.

    """
    print(f"warning: {text}", file=sys.stderr)
    if len(_findings) < _MAX_FINDINGS:
        _findings.setdefault((kind, subject), text)


def take_findings() -> list[dict[str, str]]:
    """Returns the warnings since the last call, in the form of the protocol's `findings`."""
    keys = list(_findings)  # another thread may add one meanwhile
    return [{"kind": key[0], "subject": key[1], "text": _findings.pop(key)} for key in keys]


def describe_function(function: Any) -> str:
    """Returns the name and the place of a user's function, for messages.

    Args:
        function: A function, or any other callable.

    """
    code = getattr(function, "__code__", None)
    if code is None:
        return repr(function)
    return f"{function.__name__} ({os.path.basename(code.co_filename)}, line {code.co_firstlineno})"
