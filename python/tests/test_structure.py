"""The package has no import cycle, and its import loads no library."""

import ast
import graphlib
import os
import subprocess
import sys
from pathlib import Path

import weir

PACKAGE = Path(weir.__file__).parent
MODULES = {
    ".".join(path.relative_to(PACKAGE.parent).with_suffix("").parts).removesuffix(".__init__"): path
    for path in PACKAGE.rglob("*.py")
}


def list_imports(path):
    """Yields what a module imports, also within its functions."""
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            for name in (f"{node.module}.{alias.name}" for alias in node.names):
                yield name if name in MODULES else node.module


def test_no_import_cycle():
    imports = {name: set(list_imports(path)) for name, path in MODULES.items()}
    graphlib.TopologicalSorter(imports).prepare()  # raises an error that names a cycle


def test_the_import_loads_no_library():
    source = 'import sys, weir; assert "torch" not in sys.modules'
    environment = os.environ | {"PYTHONPATH": str(PACKAGE.parent)}
    subprocess.run([sys.executable, "-c", source], env=environment, check=True)


def test_join_and_prepare_share_only_the_parts_of_a_round():
    for name, path in MODULES.items():
        part = name.split(".")[1:2]
        used = {module.split(".")[1] for module in list_imports(path) if module.startswith("weir.")}
        if part in (["_join"], ["_prepare"], ["_round"]):
            assert not used & {"_join", "_prepare"} - {*part}, name
