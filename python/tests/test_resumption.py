"""What a process can tell of the processes before it, and beside it."""

import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

import weir


def run_python(folder, source, **variables):
    package_folder = str(Path(weir.__file__).parent.parent)
    environment = os.environ | {"PYTHONPATH": package_folder} | variables
    command = [sys.executable, "-c", source]
    return subprocess.check_output(command, cwd=folder, env=environment, text=True).strip()


@pytest.mark.parametrize(
    "action, state, first_step",
    [
        ("open('data').read(); open('log', 'a').write('x'); open('keep/own').read()", {}, 0),
        ("open('checkpoint').read()", {}, -1),
        ("pass", {"step": 20}, 20),
        ("pass", {"momentum_buffer": 1}, -1),
    ],
)
def test_a_script_says_where_it_has_continued(tmp_path, action, state, first_step):
    (tmp_path / "keep").mkdir()
    for name in ("data", "log", "keep/own", "checkpoint"):
        (tmp_path / name).touch()
    os.utime(tmp_path / "data", (0, 0))
    source = f"""
import types, weir
{action}
from weir._join.resumption import find_first_step
print(find_first_step([types.SimpleNamespace(state={{"weight": {state}}})]))"""
    variables = {"WEIR_PREVIOUS_START": str(time.time_ns() - 10**12)}
    variables["WEIR_KEEP"] = str(tmp_path.resolve() / "keep")
    assert run_python(tmp_path, source, **variables) == str(first_step)


@pytest.mark.parametrize(
    "action, is_complete",
    [
        ("pass", True),
        ("subprocess.run(['true'])", False),
        ("child = subprocess.Popen(['cat'], stdin=subprocess.PIPE)", False),
    ],
)
def test_a_list_of_modules_says_that_a_child_may_have_more(tmp_path, action, is_complete):
    source = f"""
import subprocess
from weir._protocol.loaded_modules import ModuleList
modules = ModuleList()
modules.append_new()
{action}
modules.append_new()"""
    (tmp_path / "list").touch()
    run_python(tmp_path, source, WEIR_MODULE_LIST="list")
    assert ("*" not in (tmp_path / "list").read_text().split()) == is_complete
