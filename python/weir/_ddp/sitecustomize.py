"""Loads weir together with torch, in each Python process of `weir run --ddp`.

The launcher of the ranks moves this file beside the package, at the front of PYTHONPATH.
"""

import importlib.machinery
import importlib.util
import os
import sys
from types import ModuleType
from typing import Any


class _TorchFinder:
    """Leaves the search to the other finders, and adds a step to the import of torch."""

    _is_searching = False

    def find_spec(self, name: str, *_: Any) -> importlib.machinery.ModuleSpec | None:
        if name != "torch" or self._is_searching:
            return None
        self._is_searching = True
        try:
            spec: Any = importlib.util.find_spec(name)
        finally:
            self._is_searching = False
        if spec is None:
            return None
        load = spec.loader.exec_module

        def load_with_weir(torch: ModuleType) -> None:
            load(torch)
            from weir._ddp.patches import install_patches

            install_patches()

        spec.loader.exec_module = load_with_weir
        return spec  # type: ignore[no-any-return]


def _run_hidden_sitecustomize() -> None:
    """Runs the environment's own file of this name, if it has one."""
    others = [folder for folder in sys.path if folder != os.path.dirname(__file__)]
    spec = importlib.machinery.PathFinder.find_spec("sitecustomize", others)
    if spec is not None and spec.loader is not None:
        spec.loader.exec_module(importlib.util.module_from_spec(spec))


if __name__ == "sitecustomize":
    sys.meta_path.insert(0, _TorchFinder())
    _run_hidden_sitecustomize()
