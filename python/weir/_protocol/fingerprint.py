"""Digests of the functions and classes that `weir.simulate` is given.

They are made from the loaded bytecode. A notebook's functions have no file, and a module's file
may have been edited since its import.
"""

from __future__ import annotations

import contextlib
import dis
import functools
import hashlib
import os
import sys
from collections.abc import Iterator
from pathlib import Path
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any

import numpy as np

_MAX_DEPTH = 100
_MAX_ITEMS = 100  # a longer collection is data, not a setting
_SCALARS = (bool, int, float, complex, str, bytes, type(None), np.number)
_LIBRARY_FOLDERS = tuple(
    f"{p}{os.sep}" for p in (Path(os.__file__).parent, Path(__file__).parents[1])
)


def hash_roles(**served: Any) -> dict[str, str]:
    """Returns a digest for each role that is not None, and one of the `values` that they read."""
    digests, values = {}, []
    for role, subject in served.items():
        if subject is not None:
            walk = _Walk()
            walk.visit(role, subject, 0)
            digests[role] = _hash(walk.code)
            values += [v for v in walk.values if v[0] not in walk.assigned]
    return digests | ({"values": _hash(values)} if values else {})


def _hash(parts: list[Any]) -> str:
    return hashlib.sha256(ascii(parts).encode()).hexdigest()


def _is_own_file(path: str) -> bool:
    is_installed = "site-packages" in path or "dist-packages" in path
    return not is_installed and not path.startswith((*_LIBRARY_FOLDERS, "<frozen"))


def _is_own_module(name: str) -> bool:
    if name == "__main__" or name not in sys.modules:
        return True
    path = getattr(sys.modules[name], "__file__", None)
    return isinstance(path, str) and _is_own_file(path)


def _list_code(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _list_code(constant)


class _Walk:
    """Follows a function or class to all of the user's own that it refers to.

    Lists, dicts and arrays are no values, nor is a variable that the code assigns. A run may fill
    them, and must not thereby become another method.
    """

    def __init__(self) -> None:
        self.code: list[Any] = []
        self.values: list[tuple[str, str]] = []
        self.assigned: set[str] = set()
        self._seen: dict[int, Any] = {}  # holds the objects, so that no id is reused

    def visit(self, name: str, subject: Any, depth: int) -> None:
        """Adds the object that a variable of this name holds."""
        # Proxies may raise anything when they are inspected, and no run should fail for that.
        with contextlib.suppress(Exception):
            if isinstance(subject, _SCALARS):
                self.values.append((name, repr(subject)))
            elif id(subject) not in self._seen and depth < _MAX_DEPTH:
                self._seen[id(subject)] = subject
                for inner_name, inner in self._list_parts(name, subject):
                    self.visit(inner_name, inner, depth + 1)

    def _list_parts(self, name: str, subject: Any) -> Iterator[tuple[str, Any]]:
        if isinstance(subject, FunctionType):
            yield from self._list_function_parts(subject)
        elif isinstance(subject, functools.partial):
            yield from [(name, subject.func), (name, subject.args), *subject.keywords.items()]
        elif isinstance(subject, MethodType):
            yield from [(name, subject.__func__), (name, subject.__self__)]
        elif isinstance(subject, staticmethod | classmethod):
            yield name, subject.__func__
        elif isinstance(subject, property):
            yield name, subject.fget
        elif isinstance(subject, type):
            self.code.append(subject.__qualname__)
            if _is_own_module(subject.__module__):
                yield from ((name, base) for base in subject.__bases__)
                for key, member in list(vars(subject).items()):
                    if not key.startswith("__") or isinstance(member, FunctionType):
                        yield f".{key}", member
        elif isinstance(subject, tuple | list | dict):
            for item in subject.values() if isinstance(subject, dict) else subject:
                if len(subject) > _MAX_ITEMS:
                    break
                if isinstance(subject, tuple) or isinstance(item, FunctionType | type):
                    yield name, item
        elif not isinstance(subject, ModuleType):
            yield from self._list_instance_parts(name, subject)

    def _list_instance_parts(self, name: str, subject: Any) -> Iterator[tuple[str, Any]]:
        if name in self.assigned:  # a cache, which only a later run finds filled
            return
        kind = type(subject)
        if _is_own_module(kind.__module__):
            yield name, kind
            # The attributes that the constructor's arguments name are settings, not state.
            init = kind.__init__.__code__
            for key in init.co_varnames[1 : init.co_argcount + init.co_kwonlyargcount]:
                yield f"argument {key}", vars(subject).get(key)
        elif "__wrapped__" in vars(subject):
            yield name, subject.__wrapped__

    def _list_function_parts(self, function: FunctionType) -> Iterator[tuple[str, Any]]:
        if _is_own_file(function.__code__.co_filename):
            yield from self._add_bytecode(function)
            yield "defaults", function.__defaults__ or ()
            yield from (function.__kwdefaults__ or {}).items()
            cells = function.__closure__ or ()
            for key, cell in zip(function.__code__.co_freevars, cells, strict=True):
                with contextlib.suppress(ValueError):  # the variable has no value yet
                    yield key, cell.cell_contents
        else:
            self.code.append(function.__qualname__)
        for key, value in list(vars(function).items()):  # such as with_statistics and __wrapped__
            yield f".{key}", value

    def _add_bytecode(self, function: FunctionType) -> list[tuple[str, Any]]:
        """Adds a function's instructions, and returns the global variables that it reads."""
        read: list[tuple[str, Any]] = []
        for code in _list_code(function.__code__):
            for step in dis.get_instructions(code):
                operation, argument = step.opname, step.argval
                if isinstance(argument, frozenset):  # its order differs between processes
                    argument = sorted(map(repr, argument))
                self.code.append((operation, None if isinstance(argument, CodeType) else argument))
                if operation in ("STORE_GLOBAL", "STORE_DEREF", "STORE_ATTR"):
                    self.assigned.add(f".{argument}" if operation == "STORE_ATTR" else argument)
                elif operation == "LOAD_GLOBAL" and argument in function.__globals__:
                    read.append((argument, function.__globals__[argument]))
                elif operation == "IMPORT_NAME":
                    self._add_imported_file(argument)
                elif operation in ("LOAD_ATTR", "LOAD_METHOD") and read:
                    owner = read[-1][1]
                    if isinstance(owner, ModuleType) and _is_own_module(owner.__name__):
                        read.append((f".{argument}", vars(owner).get(argument)))
        return read

    def _add_imported_file(self, module: str) -> None:
        """Adds a module that a function imports when it is called."""
        for root in sys.path:
            base = Path(root, *module.split(".")).absolute()
            for path in (f"{base}.py", f"{base}/__init__.py"):
                if _is_own_file(path) and os.path.isfile(path):
                    self.code.append(hashlib.sha256(Path(path).read_bytes()).hexdigest())
                    return
