"""Carries over a restart the variables that a script's loop has changed, such as its best loss.

A variable's *path* leads from the loop's function, or from its module, through the dicts and the
objects that existed before the loop. What the loop has not changed stays as the new process has set
it, so an edit of the script applies.
"""

from __future__ import annotations

import contextlib
import os
import pickle
import weakref
from collections import deque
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
_KEPT_FILES = 4
# A loop without epochs saves its arrays once in some rounds: one more for each so many bytes.
_BYTES_PER_ROUND, _MAX_ROUNDS_PER_SAVE = 4 << 20, 16

VariablePath = tuple[Any, ...]


class CarriedVariables:
    """Saves plain values in the kept state, and arrays and copies of the weights in a file."""

    def __init__(
        self,
        frame: FrameType,
        shared: Sequence[torch.Tensor],
        keep: Sequence[Any] = (),
        *,
        by_steps: bool,
    ) -> None:
        """Notes the values before the loop.

        Args:
            frame: The function that has the loop.
            shared: The tensors that weir restores itself: those of the model and of its average.
            keep: The names and the objects that every round saves anyway.
            by_steps: Whether the loop has no epochs, so that its counters continue after any step.

        """
        self._frame, self._folder = frame, Path(os.environ["WEIR_KEEP"])
        self._shapes = {tensor.shape for tensor in shared}
        self._shared, self._keep, self._by_steps = shared, keep, by_steps
        self._owners: dict[VariablePath, tuple[Any, Any]] = {}  # each with its scope
        self._libraries: set[VariablePath] = set()  # the owners that belong to one
        self._initial: dict[VariablePath, Any] = {}  # a summary of each value
        self._ignored: set[VariablePath] = set()
        self._placeholders: set[VariablePath] = set()
        self._modules: set[VariablePath] = set()  # a new process has them too
        self._arrays: dict[VariablePath, weakref.ref[Any]] = {}  # likewise
        self._data: set[VariablePath] = set()  # long lists
        self._orders: dict[VariablePath, list[int]] = {}  # of long lists that cannot be saved
        self._moving: list[VariablePath] = []  # those that are saved after every round
        self._values: dict[VariablePath, bytes] = {}
        self._summaries: dict[VariablePath, Any] = {}  # of the values in the file
        self._file: str | None = None
        self._in_place: list[VariablePath] = []  # the arrays there that the loop has written into
        self._is_whole, self._unsaved_rounds = True, 0
        for path, value in self._list_variables(is_first=True):
            self._note_initial(path, value)

    def record(self, position: int) -> None:
        """Runs after each validation. A restarted script begins its epoch with these values."""
        small: dict[VariablePath, Any] = {}
        large: dict[VariablePath, Any] = {}
        summaries: dict[VariablePath, Any] = {}
        caches = set()
        for path, value in self._list_variables():
            # The arrays that a loop creates in its own variables are its batches and outputs.
            summary = self._summarise(value, takes_bulk=path in self._initial or len(path) > 2)
            if summary is None and path in self._placeholders:
                caches.add(self._find_library(path))
            if summary is None or summary == self._initial.get(path):
                continue
            if isinstance(summary, str) and self._is_model(value):
                continue
            summaries[path] = summary
            (small if isinstance(summary, bytes) and path not in self._data else large)[path] = (
                value
            )
        self._values, spare = {}, _MAX_TOTAL_BYTES
        for path, value in sorted(small.items(), key=lambda item: len(summaries[item[0]])):
            if self._find_library(path) in caches and _may_describe_cache(value):
                continue
            if (spare := spare - len(summaries[path])) >= 0:
                self._values[path] = summaries[path]
            else:
                large[path] = value
        # Shuffled labels would not match images that a new process has in their first order.
        data = [path for path in large if path in self._data or path in self._arrays]
        is_shuffled = any(_list_ids(self._read(path)) != ids for path, ids in self._orders.items())
        self._is_whole, self._unsaved_rounds = not (data and is_shuffled), 0
        large = {path: x for path, x in large.items() if self._is_whole or path not in data}
        if (summaries := {path: summaries[path] for path in large}) != self._summaries:
            self._summaries, self._file = summaries, f"variables-{position}.pt"
            self._in_place = [path for path in large if self._is_same_array(path)]
            self._write_file(large, self._folder / self._file)

    def record_round(self, position: int) -> None:
        """Saves the arrays that a loop without epochs fills, since it may never validate."""
        paths = filter(self._is_same_array, self._arrays if self._by_steps else ())
        known = self._initial | self._summaries
        changed = [x for path in paths if self._summarise(x := self._read(path)) != known[path]]
        self._unsaved_rounds += bool(changed)
        interval = min(_MAX_ROUNDS_PER_SAVE, 1 + sum(x.nbytes for x in changed) // _BYTES_PER_ROUND)
        if changed and self._unsaved_rounds >= interval:
            self.record(position)

    def has_changes(self) -> bool:
        """Returns whether the loop has changed a variable that existed before it."""
        return any(self._summarise(self._read(path)) != x for path, x in self._initial.items())

    def state_dict(self) -> dict[str, Any]:
        """Returns what survives a restart."""
        for path in self._moving:
            pickled = plain.dump(self._read(path))
            if pickled is not None and (pickled != self._initial[path] or path in self._values):
                self._values[path] = pickled
        file = {"file": self._file, "in_place": self._in_place, "is_whole": self._is_whole}
        return {"values": dict(self._values), **file}

    def restore(self, state: Mapping[str, Any]) -> bool:
        """Gives a new process the values. A best loss without its weights would mislead it."""
        try:
            file = state["file"] and self._folder / state["file"]
            large = torch.load(file, weights_only=False) if file else {}
            values = {path: pickle.loads(pickled) for path, pickled in state["values"].items()}
        except Exception:  # the file is gone, or an edit has removed a class
            return False
        self._in_place = state.get("in_place", [])
        for path, saved in (large | values).items():
            scope = self._find_scope(path)
            is_new = plain.is_array(saved) and path not in self._in_place
            if path in self._ignored or (not is_new and plain.restore(scope.get(path[-1]), saved)):
                continue
            scope[path[-1]] = saved
            write_locals(self._frame)
        self._values, self._file = dict(state["values"]), state["file"]
        self._summaries = dict.fromkeys(large)
        return bool(state.get("is_whole", True))

    def _note_initial(self, path: VariablePath, value: Any) -> None:
        is_sequence = isinstance(value, list | tuple | set | dict | deque)
        is_data = is_sequence and len(value) > _MAX_INITIAL_ITEMS and not self._list_weights(value)
        summary = None if self._shares_memory(value) else self._summarise(value)
        if summary is None:
            self._ignored.add(path)
            if is_data:
                self._orders[path] = _list_ids(value)
            return
        self._initial[path] = summary
        if is_data:
            self._data.add(path)
        if isinstance(value, torch.nn.Module):
            self._modules.add(path)
        if plain.is_array(value) and not isinstance(summary, bytes):
            self._arrays[path] = weakref.ref(value)
        if value is None or (is_sequence and not value):
            self._placeholders.add(path)
        if plain.is_generator(value) or (self._by_steps and type(value) is int):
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
            if is_first and self._is_kept(path, value):
                self._ignored.add(path)
                continue
            inner = self._find_inner(path, value) if is_first and len(path) <= _MAX_DEPTH else None
            # An empty dict is saved whole, since it may become a cache.
            if inner and len(inner) <= _MAX_NAMES and not self._list_weights(value):
                if any(value is owner for owner, _ in self._owners.values()):
                    self._ignored.add(path)
                    continue
                self._owners[path] = value, inner
            if path in self._owners and self._owners[path][0] is value:
                yield from self._list_items(self._owners[path][1], path, is_first=is_first)
            else:
                yield path, value

    def _is_kept(self, path: VariablePath, value: Any) -> bool:
        name = ".".join(map(str, path[1:]))
        return any(name == x if isinstance(x, str) else value is x for x in self._keep)

    def _find_inner(self, path: VariablePath, value: Any) -> Any:
        """Returns the scope of a value. That leaves out a library's inner objects."""
        if (inner := plain.find_scope(value)) is not None:
            return inner
        if self._find_library(path) and not issubclass(type(value), torch.nn.Module):
            return None
        if inner := plain.find_library_scope(value):
            self._libraries.add(path)
        return inner

    def _find_library(self, path: VariablePath) -> VariablePath:
        """Returns the path of the library's object that has a variable, or an empty one."""
        return next((path[:n] for n in range(2, len(path)) if path[:n] in self._libraries), ())

    def _find_scope(self, path: VariablePath) -> Any:
        """Returns the dict that has a variable. If an edit has removed it, that is a new one."""
        if len(path) == 2:
            return self._frame.f_globals if path[0] == "globals" else self._frame.f_locals
        return self._owners.get(path[:-1], (None, {}))[1]

    def _read(self, path: VariablePath) -> Any:
        return self._find_scope(path).get(path[-1])

    def _is_same_array(self, path: VariablePath) -> bool:
        array = self._arrays[path]() if path in self._arrays else None
        return array is not None and array is self._read(path)

    def _summarise(self, value: Any, *, takes_bulk: bool = True) -> bytes | str | None:
        """Returns a plain value as a pickle, and weights and arrays as a text."""
        if (pickled := plain.dump(value)) is not None:
            return pickled
        if tensors := self._list_weights(value):
            return str([float(t.detach().sum()) for t in tensors])
        return plain.summarise_bulk(value) if takes_bulk else None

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
        return any(id(tensor) in own for tensor in [value, *self._list_weights(value)])

    def _write_file(self, values: Mapping[VariablePath, Any], file: Path) -> None:
        """Leaves no file if it fails, so that a restart knows of the loss."""
        states = dict(values)
        for path, x in values.items():
            if path in self._modules and isinstance(x, torch.nn.Module):
                states[path] = x.state_dict()
            elif plain.is_dense(x) and x.nbytes < x.untyped_storage().nbytes():
                states[path] = x.detach().clone()  # a batch may be a view of all data
        self._folder.mkdir(parents=True, exist_ok=True)
        partial = file.with_suffix(".partial")
        with contextlib.suppress(Exception):  # a full disk, or a module that cannot be pickled
            with partial.open("wb") as opened:
                torch.save(states, opened, pickle_protocol=4)  # for arrays beyond 4 GB
                opened.flush()
                os.fsync(opened.fileno())
            partial.replace(file)
        partial.unlink(missing_ok=True)
        files = sorted(self._folder.glob("variables-*.pt"), key=os.path.getmtime)
        for old in files[:-_KEPT_FILES]:
            old.unlink(missing_ok=True)


def _list_ids(items: Any) -> list[int]:
    return [*map(id, plain.sample_items(items))] if isinstance(items, list | deque) else []


def _may_describe_cache(value: Any) -> bool:
    """A flag or a list may describe what the loop has built, and a new process lacks."""
    is_history = isinstance(value, list) and all(isinstance(x, float) for x in value)
    return isinstance(value, bool | list | dict | set) and not is_history
