"""Pickles the small values of a script, such as its numbers, and summarises its arrays."""

from __future__ import annotations

import argparse
import io
import itertools
import pickle
import random
import sys
import types
import zlib
from collections import deque
from typing import Any

import numpy as np
import torch

from weir._prepare.script_code import is_script_file

_MAX_BYTES = 64 << 10
_MAX_SAMPLED_VALUES, _MAX_SAMPLED_ITEMS = 1 << 14, 128
# An object with one of these is a file, a connection, a source of data or a scheduler.
_ACTIVE_METHODS = ("close", "finish", "__enter__", "__iter__", "__getitem__", "step")
_PLAIN_MODULES = ("collections", "datetime", "pathlib", "argparse")
_NAMED_KINDS = (type, types.FunctionType, types.BuiltinFunctionType)
_PLAIN_KINDS = (np.generic, np.dtype, torch.dtype, torch.device, types.SimpleNamespace)
_GENERATORS = (random.Random, np.random.Generator, np.random.RandomState, torch.Generator)
_LIBRARY_KINDS = (torch.nn.Module, torch.optim.Optimizer, torch.utils.data.DataLoader)


def dump(value: Any) -> bytes | None:
    """Returns a pickle that is the same while the value is, or None if the value is not plain."""
    file = _LimitedFile()
    try:
        if is_generator(value):
            return pickle.dumps(_GeneratorState(value))
        _Pickler(file).dump(value)
    except Exception:  # a script's own class may fail in any way
        return None
    return file.getvalue()


def summarise_bulk(value: Any, size: int = _MAX_SAMPLED_VALUES) -> str | None:
    """Returns a sample's checksum, or None unless a value has only arrays and plain values."""
    try:
        if is_array(value):
            return _summarise_array(value, size)
        if _is_scripts(type(value)):
            value = vars(value)
        if not (size and isinstance(value, list | tuple | deque | set | dict)):
            return None
        items = sample_items(value)
        parts = [dump(x) or summarise_bulk(x, size // max(2, len(items))) for x in items]
    except Exception:  # torch cannot sample every type
        return None
    return None if None in parts else f"{len(value)} {zlib.crc32(repr(parts).encode())}"


def sample_items(items: Any) -> list[Any]:
    """Returns some values from all over a container."""
    values = items.values() if isinstance(items, dict) else items
    return list(itertools.islice(values, 0, None, 1 + len(items) // _MAX_SAMPLED_ITEMS))


def _summarise_array(array: Any, size: int) -> str:
    count = array.size if isinstance(array, np.ndarray) else array.numel()
    places = np.linspace(0, count - 1, min(count, max(size, 16)), dtype=np.int64)
    if isinstance(array, np.ndarray):
        return f"{array.shape} {zlib.crc32(array.flat[places].tobytes())}"
    sample = array.detach().take(torch.from_numpy(places).to(array.device)).cpu()
    writes = 0 if array.is_inference() else array._version
    return f"{array.shape} {writes} {zlib.crc32(sample.view(torch.uint8).numpy().tobytes())}"


def is_array(value: Any) -> bool:
    """Returns whether a value is an ordinary tensor, or an array of numbers in memory."""
    return is_dense(value) or (type(value) is np.ndarray and not value.dtype.hasobject)


def restore(value: Any, saved: Any) -> bool:
    """Changes a value in place, since others may refer to it, and returns False if it cannot."""
    if isinstance(saved, _GeneratorState):
        saved.apply(value)
    elif isinstance(value, torch.nn.Module) and isinstance(saved, dict):
        value.load_state_dict(saved)
    elif is_array(value) and is_array(saved) and value.shape == saved.shape:
        (value if isinstance(value, np.ndarray) else value.data)[...] = saved
    elif type(value) is type(saved) and isinstance(value, dict | set):
        value.clear()
        value.update(saved)
    elif type(value) is type(saved) and isinstance(value, list | deque):
        value.clear()
        value.extend(saved)
    else:
        return False
    return True


def is_generator(value: Any) -> bool:
    """Returns whether a value is a generator of random numbers."""
    return type(value) in _GENERATORS


def is_dense(value: Any) -> bool:
    """Returns whether a value is an ordinary tensor."""
    is_tensor = type(value) in (torch.Tensor, torch.nn.Parameter)
    return is_tensor and value.layout == torch.strided and not (value.is_meta or value.is_nested)


def find_scope(value: Any) -> dict[Any, Any] | None:
    """Returns the items of a dict, or the attributes of one of the script's own objects."""
    kind = type(value)
    if issubclass(kind, dict):
        return value  # type: ignore[no-any-return]
    is_namespace = kind in (types.SimpleNamespace, argparse.Namespace)
    return getattr(value, "__dict__", None) if is_namespace or _is_scripts(kind) else None


def find_library_scope(value: Any) -> dict[Any, Any] | None:
    """Returns the attributes of a library's object that only keeps values, as a metric does."""
    kind = type(value)
    if issubclass(kind, torch.nn.Module):
        return vars(value) if next(value.parameters(), None) is None else None
    package = str(kind.__module__).partition(".")[0]
    is_foreign = package != "weir" and package not in sys.stdlib_module_names
    is_active = callable(value) or any(hasattr(kind, name) for name in _ACTIVE_METHODS)
    # GradScaler has `step` too, and is the one such object that weir does not restore otherwise.
    is_passive = not is_active or kind.__name__.endswith("GradScaler")
    return getattr(value, "__dict__", None) if is_foreign and is_passive else None


def _is_scripts(kind: type) -> bool:
    """Leaves out what has a `load_state_dict` that weir calls, or belongs to such an object."""
    file = getattr(sys.modules.get(kind.__module__), "__file__", None)
    is_scheduler = any(base.__name__.endswith("LRScheduler") for base in kind.__mro__)
    return is_script_file(file) and not (is_scheduler or issubclass(kind, (type, *_LIBRARY_KINDS)))


class _LimitedFile(io.BytesIO):
    def write(self, data: Any) -> int:
        if self.tell() + len(data) > _MAX_BYTES:
            raise pickle.PicklingError("too large")
        return super().write(data)


class _Pickler(pickle.Pickler):
    """Refuses arrays: they are saved together, since labels may belong to large images."""

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if kind is torch.Tensor and value.numel() == 1:
            if not (value.is_leaf and value.requires_grad):
                return _make_tensor, (value.tolist(), value.dtype, value.device)
        elif issubclass(kind, (*_NAMED_KINDS, *_PLAIN_KINDS)) or _is_scripts(kind):
            return NotImplemented
        elif kind is np.ndarray and value.size == 1:
            return NotImplemented
        elif kind.__module__.partition(".")[0] in _PLAIN_MODULES:
            return NotImplemented
        raise pickle.PicklingError("not plain")


def _make_tensor(values: Any, dtype: torch.dtype, device: torch.device) -> torch.Tensor:
    return torch.tensor(values, dtype=dtype, device=device)


class _GeneratorState:
    """The state of a generator, which only an existing one can get."""

    def __init__(self, generator: Any) -> None:
        self._kind = type(generator).__name__, type(generator).__module__
        if isinstance(generator, np.random.Generator):
            self._state: Any = generator.bit_generator.state
        elif isinstance(generator, torch.Generator):
            self._state = generator.get_state().numpy()
        else:
            self._state = generator.__getstate__()

    def apply(self, generator: Any) -> None:
        if self._kind != (type(generator).__name__, type(generator).__module__):
            return
        if isinstance(generator, np.random.Generator):
            generator.bit_generator.state = self._state
        elif isinstance(generator, torch.Generator):
            generator.set_state(torch.tensor(self._state))
        else:
            generator.__setstate__(self._state)
