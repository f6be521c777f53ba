"""Tells weir which files this program reads, since a run is outdated once one of them changes."""

from __future__ import annotations

import os
import sys
import sysconfig
from contextlib import suppress
from typing import Any

_MAX_FILES = 2000  # settings are read before the many files of a data set
_SYSTEM_FOLDERS = (
    *("/dev/", "/etc/", "/proc/", "/sys/", "/usr/lib", "/usr/share/"),
    sysconfig.get_path("stdlib") + os.sep,
    os.path.dirname(os.path.dirname(__file__)) + os.sep,
)


def watch_reads() -> None:
    """Adds lines to the file that `WEIR_MODULE_LIST` names: trainer/PROTOCOL.md, "Channels"."""
    if path := os.environ.get("WEIR_MODULE_LIST"):
        sys.addaudithook(_ReadFiles(os.path.abspath(path)).audit)


class _ReadFiles:
    def __init__(self, list_path: str) -> None:
        self._list_path = list_path
        self._read: set[str] = set()
        self._written = {list_path}

    def audit(self, event: str, args: tuple[Any, ...]) -> None:
        if event == "open":
            self._note(args[0], is_write=bool(args[2] & (os.O_WRONLY | os.O_RDWR)))
        elif event == "os.rename":
            self._note(args[1], is_write=True)

    def _note(self, name: Any, *, is_write: bool) -> None:
        known = self._written if is_write else self._read
        if len(known) >= _MAX_FILES or not isinstance(name, str | bytes | os.PathLike):
            return
        with suppress(OSError, ValueError):  # a sandbox may hide the list
            path = os.path.abspath(os.fsdecode(name))
            if path in known or _is_foreign(path) or not (is_write or os.path.isfile(path)):
                return
            known.add(path)
            mark = b">" if is_write else b"<%d " % os.stat(path).st_mtime_ns
            with open(self._list_path, "ab", buffering=0) as file:
                file.write(mark + os.fsencode(path) + b"\n")


def _is_foreign(path: str) -> bool:
    """Returns whether a file is a library's, or code, which weir records by other means."""
    return (
        path.startswith(_SYSTEM_FOLDERS)
        or path.endswith(".py")
        or any(part in path for part in ("-packages/", "/__pycache__/", "/.cache/"))
    )
