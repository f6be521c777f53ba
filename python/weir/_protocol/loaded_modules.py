"""Tells weir which modules this program has loaded, since they identify a run's code."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Iterator

_LIBRARY_FOLDER = os.path.dirname(os.__file__) + os.sep
_FOREIGN = ("weir", "sitecustomize", "usercustomize")  # no project's own, wherever they lie
_INCOMPLETE_MARK = "*"
_HAS_SEVERAL_RANKS = os.environ.get("WORLD_SIZE", "1") != "1"


def _count_child_page_faults() -> int:
    """Returns a number that grows with every child that has ended, however short its life."""
    if sys.platform == "win32":
        return 0
    import resource

    return resource.getrusage(resource.RUSAGE_CHILDREN).ru_minflt


# A shell that has become this process, such as pyenv's, has had children that ran none of its code.
_ignored_page_faults = _count_child_page_faults()


@contextlib.contextmanager
def ignore_children() -> Iterator[None]:
    """Encloses the life of a child of weir's own, which runs nothing that the result depends on."""
    global _ignored_page_faults
    before = _count_child_page_faults()
    try:
        yield
    finally:
        _ignored_page_faults += _count_child_page_faults() - before


class ModuleList:
    """The file that `WEIR_MODULE_LIST` names: trainer/PROTOCOL.md, "Channels"."""

    def __init__(self) -> None:
        """Reads the variable. Without it, nothing is reported."""
        self._path = os.environ.get("WEIR_MODULE_LIST")
        self._reported: set[str] = set()
        self._count = 0

    def append_new(self) -> None:
        """Appends the paths of the modules that were loaded since the last call."""
        if not self._path:
            return
        paths = set()
        if _INCOMPLETE_MARK not in self._reported and _has_other_processes():
            paths.add(_INCOMPLETE_MARK)
        if len(sys.modules) != self._count:
            modules = sys.modules.copy()
            self._count = len(modules)
            paths |= {_find_path(m) for n, m in modules.items() if n.split(".")[0] not in _FOREIGN}
        new = paths - self._reported - {""}
        if not new:
            return
        self._reported |= new
        # A sandbox may hide the file. weir then counts every module that the program could load.
        with contextlib.suppress(OSError), open(self._path, "ab", buffering=0) as file:
            file.write(b"".join(os.fsencode(path) + b"\n" for path in new))


def _has_other_processes() -> bool:
    """Returns whether the program has, or has had, a process whose modules this one cannot see."""
    if _count_child_page_faults() > _ignored_page_faults or _HAS_SEVERAL_RANKS:
        return True
    if not hasattr(os, "waitid"):  # macOS has it only from Python 3.13 on
        processes = sys.modules.get("multiprocessing")
        return processes is not None and bool(processes.active_children())
    try:
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)  # it reaps no child
    except ChildProcessError:
        return False
    return True


def _find_path(module: object) -> str:
    """Returns the file of a module that is no installed library, or "". It wakes no lazy module."""
    try:
        path = object.__getattribute__(module, "__dict__").get("__file__")
    except AttributeError:
        return ""
    if not isinstance(path, str) or path.startswith(_LIBRARY_FOLDER) or "site-packages" in path:
        return ""
    return os.path.abspath(path)
