"""Observes whether a piece of the script writes a file."""

from __future__ import annotations

import importlib
import os
import re
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import cache, partial
from typing import Any

# These open their files outside Python, where no audit event is raised.
NATIVE_WRITERS = {
    "torch.serialization": "_open_zipfile_writer",
    "safetensors.torch": "serialize_file",
}
# Libraries fill their caches once on each machine, which must not change a run.
CACHE_FOLDER = re.compile(r"(^|/)(__pycache__|\.cache|\.triton|torchinductor_[^/]*)/")

_watch = threading.local()


@contextmanager
def watch_files() -> Iterator[Callable[[], bool]]:
    """Yields a function that tells whether this thread has since written a file that remains."""
    _install_audit_hook()
    paths: list[str] = []
    with ExitStack() as stack:
        stack.callback(setattr, _watch, "paths", getattr(_watch, "paths", None))
        _watch.paths = paths
        for module, name in NATIVE_WRITERS.items():
            with suppress(ImportError):  # a hook may import it only when it saves
                importlib.import_module(module)
            if write := getattr(sys.modules.get(module), name, None):
                stack.callback(setattr, sys.modules[module], name, write)
                setattr(sys.modules[module], name, partial(_call_writer, write))
        yield lambda: any(
            os.path.isfile(path) and not CACHE_FOLDER.search(os.path.relpath(path))
            for path in paths
        )


@cache  # an audit hook cannot be removed
def _install_audit_hook() -> None:
    def audit(event: str, args: tuple[Any, ...]) -> None:
        if event == "open" and args[2] & (os.O_WRONLY | os.O_RDWR):
            _note_path(args[0])
        elif event == "os.rename":
            _note_path(args[1])

    sys.addaudithook(audit)


def _call_writer(write: Callable[..., Any], *args: Any, **named: Any) -> Any:
    for argument in args:
        _note_path(argument)
    return write(*args, **named)


def _note_path(path: Any) -> None:
    if getattr(_watch, "paths", None) is not None and isinstance(path, str | os.PathLike):
        _watch.paths.append(os.fsdecode(path))
