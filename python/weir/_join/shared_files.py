"""Notices that clients write their checkpoints to the same place."""

from __future__ import annotations

import contextlib
import fcntl
import os
import sys
from collections.abc import Iterator
from typing import Any

from weir._protocol import checks
from weir._protocol.notices import warn

_MAX_WATCHED_FILES = 64
_FILE_EVENTS = ("open", "os.rename", "os.remove", "os.utime", "os.link", "os.symlink")
_CONSEQUENCE = "so a client may resume from another's checkpoint, or delete it"

_claimed_folders: set[str] = set()


@checks.check
def claim_folder(folder: str | os.PathLike[str], option: str) -> None:
    """Warns if another process on this machine has claimed a folder for its checkpoints.

    The claim is a lock on the folder itself. It leaves no file, and ends with the process.

    Args:
        folder: Where a library saves checkpoints.
        option: The name under which the script gives the library that folder.

    """
    path = os.path.realpath(folder)
    if "://" in os.fspath(folder) or path in _claimed_folders:
        return
    _claimed_folders.add(path)
    with contextlib.suppress(OSError):  # some file systems have no locks
        os.makedirs(path, exist_ok=True)
        held = [os.open(path, os.O_RDONLY)]
        # A loader's worker may outlive a killed script, and must not keep its claim.
        os.register_at_fork(after_in_child=lambda: os.close(held.pop()) if held else None)
        try:
            fcntl.flock(held[0], fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            warn(
                "shared_folder",
                f"{option} is shared with another process, {_CONSEQUENCE}: "
                f"set {option}=run.folder, in place of {path}",
                option,
            )


class SavedFiles:
    """Remembers what `torch.save` has written, to see whether another machine or process does."""

    def __init__(self) -> None:
        self._stamps: dict[str, tuple[int, int]] = {}
        self._has_warned = False
        self._watch_writes()

    @checks.check
    def _watch_writes(self) -> None:
        import torch.serialization

        # torch opens its files outside Python, where no audit event is raised.
        open_writer = torch.serialization._open_zipfile_writer

        @contextlib.contextmanager
        def open_watched_writer(target: Any, *more: Any, **named: Any) -> Iterator[Any]:
            path = _to_path(target)
            self._check_file(path)
            self._stamps.pop(path, None)
            with open_writer(target, *more, **named) as writer:
                yield writer
            if stamp := _read_stamp(path):
                self._stamps[path] = stamp
            if len(self._stamps) > _MAX_WATCHED_FILES:
                self._stamps.pop(next(iter(self._stamps)), None)

        vars(torch.serialization)["_open_zipfile_writer"] = open_watched_writer
        sys.addaudithook(self._audit)

    def check(self) -> None:
        """Warns, once, if one of the files has been overwritten."""
        for path in list(self._stamps):
            self._check_file(path)

    def stop(self) -> None:
        """Ends the warnings: after the run, all clients save the same model."""
        self._has_warned = True

    @checks.check
    def _check_file(self, path: str) -> None:
        if self._has_warned or not (own := self._stamps.get(path)):
            return
        if _read_stamp(path) not in (None, own):
            self._has_warned = True
            warn(
                "shared_file",
                f"torch.save: another process has overwritten a file of this client, "
                f"{_CONSEQUENCE}: save into run.folder, in place of {path}",
            )

    def _audit(self, event: str, args: tuple[Any, ...]) -> None:
        if self._stamps and event in _FILE_EVENTS:
            self._follow_own_change(event, args)

    @checks.check
    def _follow_own_change(self, event: str, args: tuple[Any, ...]) -> None:
        if event == "os.rename":
            self._stamps.pop(_to_path(args[1]), None)
            if stamp := self._stamps.pop(_to_path(args[0]), None):
                self._stamps[_to_path(args[1])] = stamp
        elif event != "open" or args[2] & (os.O_WRONLY | os.O_RDWR):
            self._stamps.pop(_to_path(args[event.endswith("link")]), None)


def _to_path(target: Any) -> str:
    """Returns the absolute name of a file, or an empty string for an open file."""
    with contextlib.suppress(TypeError, OSError):
        return os.path.abspath(os.fsdecode(target))
    return ""


def _read_stamp(path: str) -> tuple[int, int] | None:
    with contextlib.suppress(OSError, ValueError):
        status = os.stat(path)
        if os.path.isfile(path):
            return status.st_mtime_ns, status.st_size
    return None
