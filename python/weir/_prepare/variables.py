"""Carries over a restart the variables that a script's loop has changed, such as its best loss.

A variable's *path* leads from the loop's function, or from its module, through the dicts and the
script's own objects that existed before the loop. What the loop has not changed stays as the new
process has set it, so an edit of the script applies.
"""

from __future__ import annotations

import contextlib
import os
import pickle
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from types import FrameType
from typing import Any

import torch

from weir._prepare import plain_values as plain
from weir._prepare.kept import write_locals

_MAX_DEPTH, _MAX_NAMES = 4, 2000
_MAX_INITIAL_ITEMS = 8  # a longer list is data, whose order may belong to that of a large tensor
_MAX_TOTAL_BYTES = 256 << 10  # the state of every round has them
_KEPT_FILES = 3

VariablePath = tuple[Any, ...]


class CarriedVariables:
    """Saves plain values in the kept state, and copies of the model's weights in a file."""

    def __init__(self, frame: FrameType, shared: Sequence[torch.Tensor], *, by_steps: bool) -> None:
        """Notes the values before the loop.

        Args:
            frame: The function that has the loop.
            shared: The tensors that weir restores itself: those of the model and of its average.
            by_steps: Whether the loop has no epochs, so that its counters continue after any step.

        """
        self._frame, self._folder = frame, Path(os.environ["WEIR_KEEP"])
        self._shapes = {tensor.shape for tensor in shared}
        self._shared = shared
        self._owners: dict[VariablePath, Any] = {}
        self._initial: dict[VariablePath, Any] = {}  # a summary of each value
        self._ignored: set[VariablePath] = set()
        self._placeholders: set[VariablePath] = set()
        self._modules: set[VariablePath] = set()  # a new process has them too
        self._moving: list[VariablePath] = []  # those that are saved after every round
        self._values: dict[VariablePath, bytes] = {}
        self._weights: dict[VariablePath, Any] = {}  # the summaries of those in the file
        self._file: str | None = None
        for path, value in self._list_variables(is_first=True):
            self._note_initial(path, value, by_steps=by_steps)

    def record(self, position: int) -> None:
        """Runs after each validation. A restarted script begins its epoch with these values."""
        values, weights, summaries, has_cache = {}, {}, {}, False
        for path, value in self._list_variables():
            summary = self._summarise(value)
            if summary is None:
                has_cache |= path in self._placeholders
            elif summary != self._initial.get(path) and isinstance(summary, bytes):
                values[path] = summary, value
            elif summary != self._initial.get(path) and not self._is_model(value):
                weights[path], summaries[path] = value, summary
        self._values, spare = {}, _MAX_TOTAL_BYTES
        for path, (pickled, value) in sorted(values.items(), key=lambda item: len(item[1][0])):
            # A flag or a list may describe what the loop has built, and a new process lacks.
            may_describe_cache = has_cache and isinstance(value, bool | list | dict | set)
            if not may_describe_cache and (spare := spare - len(pickled)) >= 0:
                self._values[path] = pickled
        if summaries != self._weights:
            self._weights, self._file = summaries, f"variables-{position}.pt"
            self._write_weights(weights, self._folder / self._file)

    def state_dict(self) -> dict[str, Any]:
        """Returns what survives a restart."""
        for path in self._moving:
            pickled = plain.dump(self._find_scope(path).get(path[-1]))
            if pickled is not None and (pickled != self._initial[path] or path in self._values):
                self._values[path] = pickled
        return {"values": dict(self._values), "file": self._file}

    def restore(self, state: Mapping[str, Any]) -> bool:
        """Gives a new process the values. A best loss without its weights would mislead it."""
        try:
            file = state["file"] and self._folder / state["file"]
            weights = torch.load(file, weights_only=False) if file else {}
            values = {path: pickle.loads(pickled) for path, pickled in state["values"].items()}
        except Exception:  # the file is gone, or an edit has removed a class
            return False
        for path, saved in (values | weights).items():
            scope = self._find_scope(path)
            if path not in self._ignored and not plain.restore(scope.get(path[-1]), saved):
                scope[path[-1]] = saved
                write_locals(self._frame)
        self._values, self._file = dict(state["values"]), state["file"]
        self._weights = dict.fromkeys(weights)
        return True

    def _note_initial(self, path: VariablePath, value: Any, *, by_steps: bool) -> None:
        is_sequence = isinstance(value, list | tuple | set | dict)
        is_data = is_sequence and len(value) > _MAX_INITIAL_ITEMS and not self._list_weights(value)
        summary = None if is_data or self._shares_memory(value) else self._summarise(value)
        if summary is None:
            self._ignored.add(path)
            return
        self._initial[path] = summary
        if isinstance(value, torch.nn.Module):
            self._modules.add(path)
        if value is None or (is_sequence and not value):
            self._placeholders.add(path)
        if plain.is_generator(value) or (by_steps and type(value) is int):
            self._moving.append(path)

    def _list_variables(self, *, is_first: bool = False) -> Iterator[tuple[VariablePath, Any]]:
        scopes = {"globals": self._frame.f_globals, "locals": self._frame.f_locals}
        if scopes["locals"] is scopes["globals"]:
            del scopes["locals"]
        for name, scope in scopes.items():
            yield from self._list_items(scope, (name,), is_first=is_first)

    def _list_items(
        self, scope: Mapping[Any, Any], parent: VariablePath, *, is_first: bool
    ) -> Iterator[tuple[VariablePath, Any]]:
        for key, value in list(scope.items()) if len(scope) <= _MAX_NAMES else ():
            path = (*parent, key)
            if not isinstance(key, str | int) or str(key).startswith("__") or path in self._ignored:
                continue
            inner = plain.find_scope(value) if is_first and len(path) <= _MAX_DEPTH else None
            # An empty dict is saved whole, since it may become a cache.
            if inner and not self._list_weights(value):
                if any(value is owner for owner in self._owners.values()):
                    self._ignored.add(path)
                    continue
                self._owners[path] = value
            if value is not None and self._owners.get(path) is value:
                yield from self._list_items(plain.find_scope(value) or {}, path, is_first=is_first)
            else:
                yield path, value

    def _find_scope(self, path: VariablePath) -> Any:
        """Returns the dict that has a variable. If an edit has removed it, that is a new one."""
        if len(path) == 2:
            return self._frame.f_globals if path[0] == "globals" else self._frame.f_locals
        return plain.find_scope(self._owners.get(path[:-1])) or {}

    def _summarise(self, value: Any) -> bytes | str | None:
        """Returns a plain value as a pickle, and the sums of weights as a text."""
        if (pickled := plain.dump(value)) is not None:
            return pickled
        tensors = self._list_weights(value)
        return str([float(t.detach().sum()) for t in tensors]) if tensors else None

    def _list_weights(self, value: Any, depth: int = 0) -> list[torch.Tensor]:
        """Returns the tensors of the modules and state dicts in a value that are like the model."""
        if issubclass(type(value), torch.nn.Module):
            value = dict(value.named_parameters())
        is_container = issubclass(type(value), dict | list | tuple)
        if not is_container or len(value) > _MAX_NAMES or depth > 2:
            return []
        items = list(value.values() if isinstance(value, dict) else value)
        if isinstance(value, dict) and all(map(plain.is_dense, items)):
            return items if all(t.shape in self._shapes for t in items) else []
        return [tensor for item in items for tensor in self._list_weights(item, depth + 1)]

    def _shares_memory(self, value: Any) -> bool:
        items = value if isinstance(value, list | tuple) else [value]
        tensors = [*filter(plain.is_dense, items), *self._list_weights(value)]
        addresses = {t.data_ptr() for t in self._shared if plain.is_dense(t)} if tensors else set()
        return any(tensor.data_ptr() in addresses for tensor in tensors)

    def _is_model(self, value: Any) -> bool:
        own = {id(tensor) for tensor in self._shared}
        return any(id(tensor) in own for tensor in self._list_weights(value))

    def _write_weights(self, weights: Mapping[VariablePath, Any], file: Path) -> None:
        """Leaves no file if it fails, so that a restart knows of the loss."""
        states = {
            path: x.state_dict() if path in self._modules and isinstance(x, torch.nn.Module) else x
            for path, x in weights.items()
        }
        self._folder.mkdir(parents=True, exist_ok=True)
        partial = file.with_suffix(".partial")
        with contextlib.suppress(Exception):  # a full disk, or a module that cannot be pickled
            with partial.open("wb") as opened:
                torch.save(states, opened)
                opened.flush()
                os.fsync(opened.fileno())
            partial.replace(file)
        partial.unlink(missing_ok=True)
        files = sorted(self._folder.glob("variables-*.pt"), key=os.path.getmtime)
        for old in files[:-_KEPT_FILES]:
            old.unlink(missing_ok=True)
