"""Tells weir which modules this program has loaded, since they identify a run's code."""

from __future__ import annotations

import contextlib
import os
import sys

_LIBRARY_FOLDER = os.path.dirname(os.__file__) + os.sep
_FOREIGN = ("weir", "sitecustomize", "usercustomize")  # no project's own, wherever they lie


class ModuleList:
    """The file that `WEIR_MODULE_LIST` names: trainer/PROTOCOL.md, "Channels"."""

    def __init__(self) -> None:
        """Reads the variable. Without it, nothing is reported."""
        self._path = os.environ.get("WEIR_MODULE_LIST")
        self._reported: set[str] = set()
        self._count = 0

    def append_new(self) -> None:
        """Appends the paths of the modules that were loaded since the last call."""
        if not self._path or len(sys.modules) == self._count:
            return
        modules = sys.modules.copy()
        self._count = len(modules)
        paths = {_find_path(m) for name, m in modules.items() if name.split(".")[0] not in _FOREIGN}
        new = paths - self._reported - {""}
        self._reported |= new
        # A sandbox may hide the file. weir then counts every module that the program could load.
        with contextlib.suppress(OSError), open(self._path, "ab", buffering=0) as file:
            file.write(b"".join(os.fsencode(path) + b"\n" for path in new))


def _find_path(module: object) -> str:
    """Returns the file of a module that is no installed library, or "". It wakes no lazy module."""
    try:
        path = object.__getattribute__(module, "__dict__").get("__file__")
    except AttributeError:
        return ""
    if not isinstance(path, str) or path.startswith(_LIBRARY_FOLDER) or "site-packages" in path:
        return ""
    return os.path.abspath(path)
