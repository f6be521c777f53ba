"""Compares the public names and signatures of two versions of the package weir.

python_api.py describe FILE     with the release on PYTHONPATH: writes its API
python_api.py compare FILE      with today's package: prints each break as `name: what`
"""

import dataclasses
import importlib
import inspect
import json
import pickle
import re
import sys
from collections.abc import Callable
from importlib.abc import Loader
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import ModuleType
from typing import Any

import numpy as np

import weir

# What programs do with the values of the package, which no signature shows. A use that holds
# under the release must hold today.
USES: dict[str, Callable[[], Any]] = {
    "report-hashes": lambda: len({weir.Report(1.0, 2), weir.Report(1.0, 2)}) == 1,
    "report-make": lambda: weir.Report._make([1.0, 2, 3, 4.0]).rms == 4.0,
    "report-replace": lambda: weir.Report(1.0, 2)._replace(loss=3.0).loss == 3.0,
    "report-asdict": lambda: weir.Report(1.0, 2)._asdict()["samples"] == 2,
    "report-mean": lambda: np.mean([weir.Report(1.0, 2), weir.Report(3.0, 4)], axis=0)[0] == 2,
    "report-pickles": lambda: pickle.loads(pickle.dumps(weir.Report(1.0, 2))).samples == 2,
    "report-metrics": lambda: weir.Report(1.0, 2, metrics={"a": 1.0}).metrics == {"a": 1.0},
    "client-0-is-true": lambda: bool(weir.Client(0)),
    "client-replace": lambda: dataclasses.replace(weir.Client(1), state={"a": 1}).state["a"] == 1,
    "client-equals": lambda: weir.Client(1, {"a": 1}) == weir.Client(1, {"a": 1}),
    "client-indexes-list": lambda: [5, 6][weir.Client(1)] == 6,
    "client-indexes-dict": lambda: {1: 6}[weir.Client(1)] == 6,
    "client-indexes-array": lambda: np.arange(3)[weir.Client(1)] == 1,
    "client-arithmetic": lambda: weir.Client(3) % 2 + weir.Client(1) == 2,
}

Parameter = dict[str, Any]


class StubClass(type):
    """Stands in for a framework's class, or for a module within the framework."""

    def __getattr__(cls, name: str) -> type:
        if name.startswith("_"):
            raise AttributeError(name)
        return StubClass(name, (), {})


class Stub(ModuleType):
    """Stands in for a framework, whose import takes seconds and changes no signature."""

    def __getattr__(self, name: str) -> type:
        if name.startswith("__"):
            raise AttributeError(name)
        return StubClass(name, (), {})


class StubFinder(Loader):
    """Imports the frameworks, and all their modules, as stubs."""

    def find_spec(self, name: str, *_: Any) -> ModuleSpec | None:
        """Claims the modules of the frameworks."""
        is_framework = name.split(".")[0] in ("torch", "jax", "transformers", "lightning")
        return ModuleSpec(name, self, is_package=True) if is_framework else None

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        """Returns a stub."""
        return Stub(spec.name)

    def exec_module(self, module: ModuleType) -> None:
        """Does nothing: a stub has no code."""


def holds(use: Callable[[], Any]) -> bool:
    """Returns whether a use works and gives the expected value."""
    try:
        return bool(use())
    except Exception:
        return False


def list_parameters(value: Any) -> list[Parameter] | None:
    """Returns the parameters of a function or class, or None for any other value."""
    if not callable(value):
        return None
    try:
        parameters = inspect.signature(value).parameters.values()
    except ValueError:  # built in
        return None

    def show(default: Any) -> str:
        is_plain = isinstance(default, bool | int | float | str | tuple)
        return repr(default) if is_plain else "a default"

    return [
        {
            "name": p.name,
            "kind": p.kind.name,
            "default": None if p.default is p.empty else show(p.default),
        }
        for p in parameters
    ]


def is_own(value: Any) -> bool:
    """Returns whether the package defines a function or class."""
    return str(getattr(value, "__module__", "")).split(".")[0] == "weir"


def list_members(value: Any) -> set[str]:
    """Returns the public attributes and fields of a class, without those of foreign bases."""
    own = [base for base in value.__mro__ if is_own(base)] if inspect.isclass(value) else []
    names = {name for base in own for name in [*vars(base), *inspect.get_annotations(base)]}
    return {name for name in names if not name.startswith("_")}


def describe(modules: list[str]) -> dict[str, list[Parameter] | None]:
    """Returns the parameters of every public name of the modules."""
    api = {}
    for path in modules:
        try:
            module = importlib.import_module(path)
        except ModuleNotFoundError as error:
            if error.name != path:
                raise
            continue
        for name, value in vars(module).items():
            if name.startswith("_") or not is_own(value):
                continue
            api[f"{path}.{name}"] = list_parameters(value)
            for member in list_members(value):
                api[f"{path}.{name}.{member}"] = list_parameters(getattr(value, member, None))
    return api


def find_break(old: list[Parameter], new: list[Parameter]) -> str | None:
    """Returns why a call that matched the old parameters fails or means something else now."""
    by_name = {p["name"]: p for p in new}
    for position, p in enumerate(old):
        name, now = p["name"], by_name.get(p["name"])
        if p["kind"].startswith("VAR_"):
            if all(other["kind"] != p["kind"] for other in new):
                return f"no longer takes *{name}"
        elif now is None:
            return f"parameter {name} is gone"
        elif now["kind"] not in (p["kind"], "POSITIONAL_OR_KEYWORD"):
            return f"parameter {name} is now {now['kind']}"
        elif p["kind"] != "KEYWORD_ONLY" and new.index(now) != position:
            return f"parameter {name} has moved"
        elif p["default"] not in (None, now["default"]):
            return f"the default of {name} was {p['default']}, and is {now['default']}"
    known = {p["name"] for p in old}
    for p in new:
        if p["name"] not in known and p["default"] is None and not p["kind"].startswith("VAR_"):
            return f"the new parameter {p['name']} is required"
    return None


def main() -> None:
    """Describes or compares."""
    action, file = sys.argv[1], Path(sys.argv[2])
    sys.meta_path.insert(0, StubFinder())
    if action == "describe":
        package = Path(weir.__file__).parent
        # The modules that the release's manual names are public too.
        named = set(re.findall(r"\bweir\.(\w+)", (package.parent / "README.md").read_text()))
        modules = ["weir", *(f"weir.{n}" for n in sorted(named) if (package / f"{n}.py").exists())]
        api = {
            name: parameters
            for name, parameters in describe(modules).items()
            if is_defined_there(name)
        }
        uses = [name for name, use in USES.items() if holds(use)]
        file.write_text(json.dumps({"modules": modules, "api": api, "uses": uses}))
        return
    release = json.loads(file.read_text())
    today = describe(release["modules"])
    for name, old in sorted(release["api"].items()):
        new = today.get(name)
        if name not in today:
            print(f"{name}: removed")
        elif old is not None and (
            reason := "not callable" if new is None else find_break(old, new)
        ):
            print(f"{name}: {reason}")
    for name in release["uses"]:
        if not holds(USES[name]):
            print(f"{name}: no longer holds; see USES in {Path(__file__).name}")


def is_defined_there(name: str) -> bool:
    """Returns whether a name belongs to its module, which may also import names for its own use."""
    _, first, *rest = name.split(".")
    module = sys.modules.get(f"weir.{first}")
    return module is None or getattr(module, rest[0]).__module__ == module.__name__


if __name__ == "__main__":
    main()
