"""The script alone of --compare leaves the run's files outside its folder as they were."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from weir.running import binary

SCRIPT = """
import os, shutil, sys, torch, weir
os.chdir(sys.argv[1])
torch.save({}, "model.pt")
open("text", "w").write("alone")
open("best.tmp", "w").write("alone")
os.replace("best.tmp", "best")
os.remove("latest")
os.symlink("text", "latest")
shutil.rmtree("step-1")
os.mkdir("step.tmp")
open("step.tmp/model", "w").write("alone")
os.rename("step.tmp", "step-2")
open("log", "a").write(" alone")
os.kill(os.getpid(), 9)
"""


def read_files(folder: Path) -> dict[Path, tuple[bytes, int]]:
    return {p: (p.read_bytes(), p.stat().st_mtime_ns) for p in folder.rglob("*") if p.is_file()}


def test_changes_outside_the_folder_are_undone(tmp_path):
    pytest.importorskip("torch")
    home, undo = tmp_path / "home", tmp_path / "alone" / "undo"
    (home / "step-1").mkdir(parents=True)
    for name in "model.pt", "text", "best", "step-1/model":
        (home / name).write_text(f"the run's {name}")
    (home / "latest").symlink_to("best")
    before = read_files(home)
    env = os.environ | {"WEIR_UNDO_FOLDER": str(undo)}
    assert subprocess.run([sys.executable, "-c", SCRIPT, home], env=env).returncode == -9
    for _ in range(2):
        subprocess.run([binary(), "launch", "step", "undo", undo], check=True)
    after = read_files(home)
    assert after.pop(home / "log")[0] == b" alone"
    assert after == before
