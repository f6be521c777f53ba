"""Finds out whether a script without `keep` continues from a checkpoint of its own.

weir ends a run only for a script that certainly fails at one place for ever, so every doubt here
counts as a sign that the script has continued.
"""

from __future__ import annotations

import contextlib
import os
import sys
from typing import Any

UNKNOWN_STEP = -1
"""The step of a process that may have continued from anywhere."""

# Their files are new without the script's doing.
_PACKAGE_FOLDER = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
_SYSTEM_FOLDERS = ("/proc/", "/sys/", _PACKAGE_FOLDER + os.sep)


class _NewFileWatch:
    """Notes whether the process reads a file that has changed since its predecessor began."""

    def __init__(self) -> None:
        self.has_read_new_file = False
        self._since_nanos = int(os.environ.get("WEIR_PREVIOUS_START") or 0)
        self._is_active = self._since_nanos > 0
        keep_folder = os.environ.get("WEIR_KEEP")
        self._ignored = (*_SYSTEM_FOLDERS, *([keep_folder + os.sep] if keep_folder else []))
        if self._is_active:  # an audit hook cannot be removed, so a first process gets none
            sys.addaudithook(self._audit)

    def stop(self) -> None:
        self._is_active = False

    def _audit(self, event: str, args: tuple[Any, ...]) -> None:
        if not self._is_active or event not in ("open", "sqlite3.connect"):
            return
        if isinstance(args[0], int) or (event == "open" and args[2] & (os.O_WRONLY | os.O_TRUNC)):
            return
        with contextlib.suppress(OSError, TypeError, ValueError):
            path = os.path.abspath(os.fsdecode(args[0]))
            if not path.startswith(self._ignored) and "__pycache__" not in path:
                is_new = os.path.isfile(path) and os.stat(path).st_mtime_ns >= self._since_nanos
                self.has_read_new_file |= is_new


_new_files = (
    _NewFileWatch()
)  # at the import, since a script may load its checkpoint before it joins


def find_first_step(optimizers: list[Any]) -> int:
    """Returns the step from which this process continues: 0, its optimiser's, or `UNKNOWN_STEP`.

    Args:
        optimizers: The script's optimisers, before their first step.

    """
    _new_files.stop()
    if _new_files.has_read_new_file:
        return UNKNOWN_STEP
    with contextlib.suppress(Exception):  # an optimiser may keep anything in its state
        states = [state for o in optimizers for state in o.state.values() if state]
        return int(states[0]["step"]) if states else 0
    return UNKNOWN_STEP
