"""Gives the things in a script's `keep` a `state_dict` and a `load_state_dict`."""

from __future__ import annotations

import ctypes
import sys
from collections.abc import Mapping, Sequence
from types import FrameType
from typing import Any

from weir._protocol.notices import UnsupportedError, warn


def adapt_kept(keep: Sequence[Any], frame: FrameType | None) -> list[Any]:
    """Returns objects that save and restore the items of `keep`.

    Args:
        keep: Names of variables, dicts, and objects with or without `state_dict`.
        frame: The function that has the variables; None for a library's trainer.

    """
    if not isinstance(keep, list | tuple):
        raise UnsupportedError(f"keep is a {type(keep).__name__}: must be a list")
    names = [item for item in keep if isinstance(item, str)]
    objects = [_adapt(item) for item in keep if not isinstance(item, str)]
    if names and frame is None:
        raise UnsupportedError(f"keep has the name {names[0]!r}: give a trainer the object itself")
    return [*objects, _Variables(frame, names)] if frame and names else objects


def write_locals(frame: FrameType) -> None:
    """Gives a function the changes of its `f_locals`, which is a copy before Python 3.13."""
    if sys.version_info < (3, 13):
        ctypes.pythonapi.PyFrame_LocalsToFast(ctypes.py_object(frame), ctypes.c_int(0))


def _adapt(item: Any) -> Any:
    if hasattr(item, "state_dict") and hasattr(item, "load_state_dict"):
        return item
    if isinstance(item, dict) or hasattr(item, "__dict__"):
        return _Contents(item if isinstance(item, dict) else vars(item))
    raise UnsupportedError(
        f"keep has the {type(item).__name__} {item!r:.40}, which weir cannot change in place: "
        'give the name of its variable, as in keep=["best_loss"]'
    )


class _Contents:
    """The items of a dict, or the attributes of an object."""

    def __init__(self, items: dict[Any, Any]) -> None:
        self._items = items

    def state_dict(self) -> dict[Any, Any]:
        return dict(self._items)

    def load_state_dict(self, state: Mapping[Any, Any]) -> None:
        self._items.update(state)


class _Variables:
    """Variables of the function that has the loop, or of its module, and their attributes."""

    def __init__(self, frame: FrameType, names: list[str]) -> None:
        code = frame.f_code
        self._frame, self._names = frame, [name for name in names if "." not in name]
        self._attributes = [name for name in names if "." in name]  # such as self.best_loss
        self._locals = {*code.co_varnames, *code.co_cellvars, *code.co_freevars}
        variables = {name.partition(".")[0] for name in names}
        for name in variables - self._locals - set(code.co_names) - frame.f_globals.keys():
            raise UnsupportedError(f"keep has {name!r}, which is no variable of {code.co_name}")

    def state_dict(self) -> dict[str, Any]:
        own, shared = self._frame.f_locals, self._frame.f_globals
        scopes = {name: own if name in self._locals else shared for name in self._names}
        state = {name: scope[name] for name, scope in scopes.items() if name in scope}
        for name in self._attributes:
            owner, attribute = self._find_owner(name)
            if hasattr(owner, attribute):
                state[name] = getattr(owner, attribute)
            else:
                warn("keep_lacks_attribute", f"keep has {name!r}, which does not exist", name)
        return state

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        own, shared = self._frame.f_locals, self._frame.f_globals
        for name in state.keys() & self._names:
            (own if name in self._locals else shared)[name] = state[name]
        write_locals(self._frame)
        for name in state.keys() & self._attributes:
            owner, attribute = self._find_owner(name)
            if owner is not None:
                setattr(owner, attribute, state[name])

    def _find_owner(self, name: str) -> tuple[Any, str]:
        """Returns the object that has an attribute, or None, and the last part of the name."""
        variable, *path, attribute = name.split(".")
        scope = self._frame.f_locals if variable in self._locals else self._frame.f_globals
        owner = scope.get(variable)
        for part in path:
            owner = getattr(owner, part, None)
        return owner, attribute
