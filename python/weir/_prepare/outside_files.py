"""Lets weir undo what the script alone of `--compare` does to files outside its folder.

It starts after the run, on one of its machines, and would replace the run's `~/model.pt`.
"""

from __future__ import annotations

import hashlib
import importlib
import os
import shutil
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from weir._round.written_files import CACHE_FOLDER, NATIVE_WRITERS


def keep_outside_files() -> None:
    """Begins the journal that `WEIR_UNDO_FOLDER` asks for: trainer/PROTOCOL.md."""
    if not (folder := os.environ.get("WEIR_UNDO_FOLDER")):
        return
    journal = _Journal(Path(folder).resolve())
    sys.addaudithook(journal.audit)
    for name, function in NATIVE_WRITERS.items():
        with suppress(ImportError, AttributeError):
            module = importlib.import_module(name)
            setattr(module, function, partial(journal.call_writer, getattr(module, function)))


class _Journal:
    """Copies a file before its first change. If that fails, so does the change."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._own_prefix = f"{folder.parent}{os.sep}"

    def audit(self, event: str, args: tuple[Any, ...]) -> None:
        if event == "open":
            # Appending loses nothing, and other programs may write the same log.
            if args[2] & (os.O_WRONLY | os.O_RDWR) and not args[2] & os.O_APPEND:
                self._keep(args[0], follows_link=True)
        elif event == "os.truncate":
            self._keep(args[0], follows_link=True)
        elif event == "os.remove" and args[1] == -1:  # rmtree passes a folder's descriptor
            self._keep(args[0])
        elif event in ("os.link", "os.symlink"):
            self._keep(args[1])
        elif event == "shutil.rmtree":
            self._keep_tree(args[0], args[0])
        elif event == "os.rename":
            self._keep_tree(args[0], args[1])

    def call_writer(self, write: Callable[..., Any], *args: Any, **named: Any) -> Any:
        for argument in args:
            self._keep(argument, follows_link=True)
        return write(*args, **named)

    def _keep_tree(self, source: Any, target: Any) -> None:
        """Keeps all that the move of a file or a folder changes."""
        source, target = os.fsdecode(source), os.fsdecode(target)
        self._keep(source)
        self._keep(target)
        for parent, folders, files in os.walk(source):
            for name in files + folders:
                path = os.path.join(parent, name)
                self._keep(path)
                self._keep(os.path.join(target, os.path.relpath(path, source)))

    def _keep(self, name: Any, *, follows_link: bool = False) -> None:
        if not isinstance(name, str | bytes | os.PathLike):
            return
        parent, base = os.path.split(os.fsdecode(name))
        path = os.path.join(os.path.realpath(parent), base)
        path = os.path.realpath(path) if follows_link else path
        if path.startswith((self._own_prefix, "/dev/", "/proc/")) or CACHE_FOLDER.search(path):
            return
        is_file = os.path.isfile(path) or os.path.islink(path)
        entry = self._folder / hashlib.sha256(os.fsencode(path)).hexdigest()
        if entry.exists() or (os.path.exists(path) and not is_file):
            return
        draft = self._folder / f".{os.getpid()}-{threading.get_ident()}-{entry.name}"
        draft.mkdir(parents=True, exist_ok=True)
        (draft / "path").write_bytes(os.fsencode(path))
        if is_file:
            shutil.copy2(path, draft / "before", follow_symlinks=False)
        try:
            draft.rename(entry)
        except OSError:
            if not entry.exists():  # otherwise another process of the script was first
                raise
