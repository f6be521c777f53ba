"""The package has no import cycle, and the module names of every release still import."""

import ast
import graphlib
import importlib
import os
import subprocess
import sys
from pathlib import Path

import pytest

import weir
from weir._moved import NEW_NAMES

PACKAGE = Path(weir.__file__).parent
MODULES = {
    ".".join(path.relative_to(PACKAGE.parent).with_suffix("").parts).removesuffix(".__init__"): path
    for path in PACKAGE.rglob("*.py")
}
MODULES_OF_040 = """arrays binding callbacks connection constants cycle devices distributed ending
frozen hf jax joined kept launch layout lightning losses masters modules noise notices optimizers
overlap parallel partition predictions pretrained private ranks record release020 roles rules
running seeds semantics session stages start state tensors testing trainer unread unsaved
validation watchdog wire worker"""


def list_imports(path):
    """Yields what a module imports, also within its functions."""
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            for name in (f"{node.module}.{alias.name}" for alias in node.names):
                yield name if name in MODULES or name in NEW_NAMES else node.module


def test_no_import_cycle_and_no_old_name():
    imports = {name: set(list_imports(path)) for name, path in MODULES.items()}
    graphlib.TopologicalSorter(imports).prepare()  # raises an error that names a cycle
    assert not set().union(*imports.values()) & NEW_NAMES.keys()


def test_every_released_module_has_a_place():
    for name in (f"weir.{name}" for name in MODULES_OF_040.split()):
        assert NEW_NAMES.get(name, name) in MODULES


def test_an_old_name_is_the_same_module():
    pytest.importorskip("torch")
    for old, new in NEW_NAMES.items():
        module = importlib.import_module(old)
        assert module is importlib.import_module(new) and module.__spec__.name == new


def test_old_names_are_attributes_and_load_no_library():
    source = """
import sys, weir
assert weir.state.encode and not hasattr(weir, "absent") and "torch" not in sys.modules
from weir.wire import Wire
from weir.running import binary, start_process
"""
    environment = os.environ | {"PYTHONPATH": str(PACKAGE.parent)}
    subprocess.run([sys.executable, "-c", source], env=environment, check=True)
