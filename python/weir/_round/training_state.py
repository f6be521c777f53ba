"""Saves a script's inner state with every update: optimisers, schedulers and data position.

Each rank writes its own file into a folder for the round. Only the folder's name is the client's
state, which weir stores atomically with the update. So the name that comes with `work` always
denotes complete files, and belongs to the last round that counts.
"""

from __future__ import annotations

import contextlib
import io
import os
import pickle
import shutil
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import IO, Any

import torch

from weir._protocol import state_codec
from weir._protocol.checks import check
from weir._protocol.notices import UnsupportedError, warn
from weir._round.edited_settings import EditedSettings
from weir._round.large_state import LargeState
from weir._torch.binding import Module
from weir._torch.parallel import is_sharded, to_local
from weir._torch.ranks import Ranks

_MAX_INITIAL_BYTES = 16 << 20
_PREFIX = "round-"
_FIRST_ROUND_FILE = "first-round"
_INITIAL = ""  # the name of the state before the first round
_SAVED_INITIAL = f"{_PREFIX}0"  # the folder of that state
_UNSAVED = None  # the name of a state that has no files

SavedState = tuple[str, Any]
"""The name of an object's type, and its state."""
Conversion = Callable[[list[SavedState], Sequence[Any]], list[SavedState]]


class Kept:
    """The objects whose state survives restarts. All ranks call its methods in the same order."""

    def __init__(
        self,
        ranks: Ranks,
        module: Module,
        optimizers: list[Any],
        keep: Sequence[Any],
        convert: Conversion = lambda saved, _: saved,
    ) -> None:
        """Checks the objects.

        Args:
            ranks: The ranks of the job.
            module: The synchronised module.
            optimizers: The torch optimisers.
            keep: The other objects.
            convert: Makes the states that an earlier release has saved fit the objects.

        """
        self._convert = convert
        self._folder = Path(os.environ["WEIR_KEEP"])
        self._ranks = ranks
        self._module = module
        self._name: str | None = _INITIAL  # the name of the objects' state when this round began
        self._initial: io.BytesIO | None = None  # the state before the first round
        self._rates_before_load: list[float] = []
        self._internal: list[Any] = []
        self._others: list[Any] = []
        self.objects: list[Any] = []
        """The script's objects, optimisers first."""
        self.replace(optimizers, keep)

    def replace(self, optimizers: list[Any], keep: Sequence[Any] | None) -> None:
        """Keeps other objects from now on.

        Args:
            optimizers: The torch optimisers.
            keep: The other objects, or None if they stay the same.

        """
        if keep is not None:
            if not isinstance(keep, list | tuple):
                raise UnsupportedError(f"keep is a {type(keep).__name__}: must be a list")
            self._others = [_require_state(item) for item in keep]
        others = [x for x in self._others if not any(x is o for o in optimizers)]
        self.objects = optimizers + others
        self._edits = EditedSettings(_list_optimizers(self.objects))

    def add(self, item: Any) -> None:
        """Keeps an object of this package too.

        Args:
            item: An object with `state_dict` and `load_state_dict`.

        """
        self._internal.append(item)

    def save(self, round: int, fields: Mapping[str, Any] | None = None) -> bytes:
        """Writes the state of every rank to disk, and returns the client's state that names it.

        Args:
            round: Number of the round that has ended.
            fields: What else the client's state has.

        """
        name = f"{_PREFIX}{round}"
        if name == self._name:  # the round was numbered anew: its starting point is still needed
            name += ".1"
        self._write_file(name)
        self._name = name
        return state_codec.encode({"kept": name, **(fields or {})})

    def save_again(self) -> None:
        """Replaces the state that the next round begins with, if that has files."""
        if self._name:
            self._write_file(self._name)

    def _write_file(self, name: str) -> None:
        path = self._path(name, self._ranks.rank)
        path.parent.mkdir(parents=True, exist_ok=True)
        partial = path.with_suffix(f".{os.getpid()}.partial")
        try:
            with partial.open("wb") as file:
                self._write(file)
                file.flush()
                os.fsync(file.fileno())
            partial.replace(path)
        finally:
            partial.unlink(missing_ok=True)
        _sync_folders(path.parent, self._folder)
        self._ranks.gather(None)  # a barrier: all files are complete

    def invalidate(self) -> None:
        """Notes that the objects have progressed in a round that does not count."""
        self._name = _UNSAVED

    def prepare_first_round(self, client_state: bytearray) -> None:
        """Undoes a script's own checkpoint from a first round that did not count.

        A new process calls this before `restore`. If its optimisers have no state, it has loaded no
        checkpoint: its objects, which an edit may have changed, are saved for later processes.

        Args:
            client_state: The state that came with `work`.

        """
        if _read_name(client_state) != _INITIAL:
            return
        optimizers = [x for x in self.objects if isinstance(x, torch.optim.Optimizer)]
        if not any(self._ranks.gather(any(_find_shard(o).state for o in optimizers))):
            self.save(0)
        elif all(self._ranks.gather(self._path(_SAVED_INITIAL, self._ranks.rank).exists())):
            self._load(_SAVED_INITIAL)
        self._name = _INITIAL

    def restore(self, client_state: bytearray, retain: list[str] | None) -> bool:
        """Gives the objects the state that a round begins with, and removes outdated states.

        Args:
            client_state: The state that came with `work`.
            retain: Client states, in hexadecimal, to which weir's checkpoint may return. With None
                they are unknown, and nothing is removed.

        Returns:
            Whether the objects' state was replaced: in a new process, or after a round that did not
            count.

        """
        name = _read_name(client_state)
        is_loaded = name != self._name and self._load(name)
        self._name = name
        if retain is not None:
            self._remove_all_but(name, {_read_name(bytearray.fromhex(s)) for s in retain})
        if name != _INITIAL:
            # Once a round has counted, only `weir check` returns to the beginning.
            if self._initial is not None and self._initial.tell() > _MAX_INITIAL_BYTES:
                self._initial = None
        elif self._initial is None:
            self._initial = io.BytesIO()
            self._write(self._initial)
        return is_loaded

    @check
    def warn_of_replaced_rates(
        self, advice: str = "Undo it and resume with another local.lr"
    ) -> None:
        """Warns if `restore` has undone an edited learning rate.

        Call it after placing the schedulers of `follow_budget`, which set the script's rates.
        """
        given, self._rates_before_load = self._rates_before_load, []
        if given and given != _read_initial_rates(self.objects):
            warn(
                "rate_restored",
                "learning rate: the script sets another one than before, but keep has restored the "
                f"old one in the optimiser, so the edit may not apply. {advice}",
            )

    def _path(self, name: str, rank: int) -> Path:
        return self._folder / name / f"rank-{rank}.pt"

    def _write(self, file: IO[bytes]) -> None:
        objects = self.objects + self._internal
        content = {
            "ranks": self._ranks.count,
            "types": [type(x).__name__ for x in objects],
            "states": _map_leaves([_read_state(x) for x in objects], _to_shard),
            "initial_settings": self._edits.initial,
            "buffers": _map_leaves(self._module.unsynchronised_state(), _to_shard),
        }
        try:
            torch.save(content, file)
        except (pickle.PicklingError, TypeError, AttributeError) as error:
            if reason := _explain_unpicklable_state(objects):
                raise UnsupportedError(reason) from error
            raise

    def _load(self, name: str) -> bool:
        """Loads a state, and returns False if it is gone."""
        if name == _INITIAL:
            if self._initial is not None:
                self._read(io.BytesIO(self._initial.getvalue()), "the initial state")
            return self._initial is not None
        folder, path = self._folder / name, self._path(name, self._ranks.rank)
        found = self._ranks.gather(path.exists())
        if not any(found):
            warn(
                "state_missing",
                f"{folder} is missing: optimiser, schedule and data position are not restored",
            )
            return False
        if not all(found):
            raise UnsupportedError(
                f"{folder} has no state of rank {found.index(False)}: start the job with as many "
                f"ranks as before, on a shared file system. {_DISCARD_ADVICE}"
            )
        self._rates_before_load = self._rates_before_load or _read_initial_rates(self.objects)
        with path.open("rb") as file:
            self._read(file, str(folder))
        return True

    def _read(self, file: IO[bytes], where: str) -> None:
        for item in self.objects:  # a GPU may have no room for two states
            if isinstance(item, torch.optim.Optimizer) and item.__module__.startswith(
                "torch.optim"
            ):
                item.state.clear()
        try:
            # Only this script writes such files.
            content = torch.load(file, pickle_module=_PICKLE_MODULE, weights_only=False)
        except Exception as error:
            raise UnsupportedError(f"{where} is unreadable. {_DISCARD_ADVICE} ({error})") from error
        objects = self.objects + self._internal
        if content["ranks"] != self._ranks.count:
            raise UnsupportedError(
                f"{where} has the state of {content['ranks']} ranks, but the job has "
                f"{self._ranks.count}: start it with as many as before. {_DISCARD_ADVICE}"
            )
        content = _map_leaves(content, self._from_shard)
        states = self._convert(list(zip(content["types"], content["states"], strict=True)), objects)
        saved_types = [name for name, _ in states]
        if saved_types != (types := [type(x).__name__ for x in objects]):
            raise UnsupportedError(
                f"{where} has the state of {', '.join(saved_types)}, but the script keeps "
                f"{', '.join(types)}. {_DISCARD_ADVICE}"
            )
        for item, (_, saved) in zip(objects, states, strict=True):
            _find_shard(item).load_state_dict(saved)
            if _find_shard(item) is not item:  # it passes its own settings on at every step
                item._sync_param_groups(item.optim.param_groups, item.param_groups)
        self._edits.apply(content.get("initial_settings", []))
        for name, buffer in self._module.unsynchronised_state().items():
            if name in content["buffers"]:
                buffer.copy_(content["buffers"][name])

    def _from_shard(self, value: Any) -> Any:
        if not isinstance(value, _Shard):
            return value
        from torch.distributed.tensor import DTensor

        for tensor in self._module.index.model.parameters():
            if is_sharded(tensor) and (mesh := tensor.device_mesh).mesh.tolist() == value.mesh:
                return DTensor.from_local(
                    value.local, mesh, value.placements, shape=value.shape, stride=value.stride
                )
        raise UnsupportedError(
            f"{self._folder} has shards for the device mesh {value.mesh}, which the model does not "
            f"use. {_DISCARD_ADVICE}"
        )

    def _remove_all_but(self, current: str, retained: set[str]) -> None:
        """Removes old states. Every rank does, since ranks may have disks of their own.

        The newest other state stays: a worker that crashes now may not have recorded `current`.
        """
        if _INITIAL in {current, *retained}:
            retained = retained | {_SAVED_INITIAL}
        with contextlib.suppress(OSError):
            others = [
                name for name in os.listdir(self._folder) if _is_name(name) and name != current
            ]
            for name in sorted(others, key=lambda name: float(name.removeprefix(_PREFIX)))[:-1]:
                if name not in retained:
                    shutil.rmtree(self._folder / name, ignore_errors=True)


def record_first_round(round: int) -> int:
    """Records that a process begins to train, and returns the first round that any process began.

    The round's number alone does not reveal a restart: the earlier rounds of a client that dropped
    out may never have reached the script. If the client's folder is unusable, the result is 1.

    Args:
        round: Number of this process's first round.

    """
    if not (folder := os.environ.get("WEIR_KEEP")):
        return 1
    path = Path(folder) / _FIRST_ROUND_FILE
    with contextlib.suppress(OSError, ValueError):
        if (first := int(path.read_text())) <= round:
            return first
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"{round}\n")
    except OSError:
        return 1
    return round


_DISCARD_ADVICE = "To continue with a new optimiser and data position, remove that folder"


@dataclass
class _Shard:
    """A rank's part of a DTensor, without the process groups, which a new job does not have."""

    local: torch.Tensor
    mesh: list[Any]
    placements: tuple[Any, ...]
    shape: torch.Size
    stride: tuple[int, ...]


class _Unpickler(pickle.Unpickler):
    """Finds `_Shard` under any module of this package, since a stored file names an old one."""

    def find_class(self, module: str, name: str) -> Any:
        is_shard = module.startswith("weir.") and name == _Shard.__name__
        return _Shard if is_shard else super().find_class(module, name)


_PICKLE_MODULE = SimpleNamespace(__name__=pickle.__name__, Unpickler=_Unpickler)


def _to_shard(value: Any) -> Any:
    if not is_sharded(value):
        return value
    mesh = value.device_mesh.mesh.tolist()
    return _Shard(to_local(value), mesh, value.placements, value.shape, value.stride())


def _map_leaves(value: Any, convert: Callable[[Any], Any]) -> Any:
    """Converts the leaves of dicts, lists and tuples. Unchanged containers stay as they are."""
    if not isinstance(value, dict | list | tuple):
        return convert(value)
    items = list(value.values() if isinstance(value, dict) else value)
    converted = [_map_leaves(item, convert) for item in items]
    if all(new is old for new, old in zip(converted, items, strict=True)):
        return value
    if isinstance(value, dict):
        return dict(zip(value, converted, strict=True))
    return converted if isinstance(value, list) else tuple(converted)


@check
def _explain_unpicklable_state(objects: list[Any]) -> str:
    """Names what `keep` cannot save, since pickle's own error names only an inner type."""
    for item in objects:
        state = _read_state(item)
        for key, value in state.items() if isinstance(state, dict) else [("state", state)]:
            if not _can_pickle(value):
                return (
                    f"keep cannot save {key!r:.60}, a {type(value).__name__} that cannot be "
                    "pickled: keep only the values that must survive a restart"
                )
    return ""


def _can_pickle(value: Any) -> bool:
    with open(os.devnull, "wb") as nowhere:
        try:
            torch.save(_map_leaves(value, _to_shard), nowhere)
        except (pickle.PicklingError, TypeError, AttributeError):
            return False
    return True


def _require_state(item: Any) -> Any:
    if hasattr(item, "state_dict") and hasattr(item, "load_state_dict"):
        return item
    advice = "give it these methods"
    if isinstance(item, torch.utils.data.DataLoader):
        advice = "keep weir.Cycle(loader), and take the batches from that"
    raise UnsupportedError(
        f"keep has a {type(item).__name__} without state_dict and load_state_dict: {advice}"
    )


def _is_name(name: Any) -> bool:
    if not isinstance(name, str) or not name.startswith(_PREFIX):
        return False
    return name.removeprefix(_PREFIX).removesuffix(".1").isdecimal()


def _read_name(client_state: bytearray) -> str:
    """Returns the name of the folder that a client's state denotes."""
    if not client_state:
        return _INITIAL
    decoded = state_codec.decode(client_state)
    name = decoded.get("kept") if isinstance(decoded, dict) else None
    if not _is_name(name):
        raise UnsupportedError("the client's state is from another program: start a new run")
    return str(name)


def _sync_folders(*folders: Path) -> None:
    """Makes new entries survive a power cut, on file systems that can."""
    for folder in folders:
        with contextlib.suppress(OSError):
            descriptor = os.open(folder, os.O_RDONLY)
            try:
                os.fsync(descriptor)
            finally:
                os.close(descriptor)


def _find_shard(item: Any) -> Any:
    """Returns this rank's part of a ZeroRedundancyOptimizer, which has no state of its own."""
    return item.optim if type(item).__name__ == "ZeroRedundancyOptimizer" else item


def _list_optimizers(objects: list[Any]) -> list[Any]:
    held = (o for x in objects for o in (x.optimizers if isinstance(x, LargeState) else [x]))
    return [x for x in held if isinstance(x, torch.optim.Optimizer)]


def _read_initial_rates(objects: list[Any]) -> list[float]:
    """Returns the rates that schedulers began with. Unlike `lr`, training does not change them."""
    groups = (g for optimizer in _list_optimizers(objects) for g in optimizer.param_groups)
    return [float(g["initial_lr"]) for g in groups if g.get("initial_lr") is not None]


def _read_state(item: Any) -> Any:
    if (shard := _find_shard(item)) is not item:  # a scheduler has changed the outer settings
        item._sync_param_groups(item.param_groups, shard.param_groups)
    return shard.state_dict()
