"""Machines that share a working folder over NFS take turns by the lock of a file."""

import fcntl

import pytest

from weir._prepare.site import FolderTurn


def test_a_turn_locks_the_file_that_weir_names(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("WEIR_TURN_FILE", str(tmp_path / "turn"))
    turn = FolderTurn()
    turn.acquire()
    with open("turn") as other:
        with pytest.raises(BlockingIOError):
            fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
        turn.release()
        fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
