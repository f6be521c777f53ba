"""Keeps the module names of earlier releases importable, as the modules that have their code."""

from __future__ import annotations

import importlib
import sys
from importlib.abc import Loader
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

NEW_NAMES = {
    "weir.arrays": "weir._protocol.array_model",
    "weir.binding": "weir._torch.binding",
    "weir.callbacks": "weir._script.callbacks",
    "weir.connection": "weir._protocol.connection",
    "weir.constants": "weir._torch.change_detection",
    "weir.distributed": "weir._torch.distributed",
    "weir.ending": "weir._script.ending",
    "weir.frozen": "weir._torch.frozen_tensors",
    "weir.kept": "weir._script.training_state",
    "weir.launch": "weir._protocol.launch",
    "weir.layout": "weir._protocol.layout",
    "weir.losses": "weir._script.losses",
    "weir.masters": "weir._script.master_weights",
    "weir.modules": "weir._torch.torch_model",
    "weir.noise": "weir._torch.opacus_noise",
    "weir.notices": "weir._protocol.notices",
    "weir.optimizers": "weir._script.optimizers",
    "weir.overlap": "weir._script.overlap",
    "weir.parallel": "weir._torch.parallel",
    "weir.predictions": "weir.record",
    "weir.pretrained": "weir._torch.pretrained",
    "weir.ranks": "weir._torch.ranks",
    "weir.release020": "weir._script.losses",
    "weir.roles": "weir._torch.roles",
    "weir.seeds": "weir._protocol.seeds",
    "weir.semantics": "weir._protocol.semantics",
    "weir.session": "weir._protocol.session",
    "weir.stages": "weir._script.stages040",
    "weir.start": "weir._torch.warm_start",
    "weir.state": "weir._protocol.state_codec",
    "weir.tensors": "weir._torch.tensors",
    "weir.unread": "weir._protocol.unread_keys",
    "weir.unsaved": "weir._torch.fresh_evaluation",
    "weir.validation": "weir._script.validation",
    "weir.watchdog": "weir._script.watchdog",
    "weir.wire": "weir._protocol.wire",
    "weir.worker": "weir._protocol.trainer_runner",
}


class MovedModules(Loader):
    """An import hook, which imports nothing until a program asks for an old name."""

    def find_spec(self, name: str, *_: Any) -> ModuleSpec | None:
        return ModuleSpec(name, self) if name in NEW_NAMES else None

    def exec_module(self, module: ModuleType) -> None:
        # An import returns what it then finds under the name, so both names give one object.
        sys.modules[module.__name__] = importlib.import_module(NEW_NAMES[module.__name__])


def import_attribute(name: str) -> ModuleType:
    """Returns the module that an attribute such as `weir.state` was."""
    if f"weir.{name}" not in NEW_NAMES:
        raise AttributeError(f"module 'weir' has no attribute {name!r}")
    return importlib.import_module(f"weir.{name}")
