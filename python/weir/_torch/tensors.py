"""Finds the tensors of a torch module by name, and notices cheaply when one has been replaced."""

from __future__ import annotations

from dataclasses import dataclass
from itertools import chain
from typing import Any, NamedTuple

import torch

_PARALLEL = (torch.nn.DataParallel, torch.nn.parallel.DistributedDataParallel)


class Place(NamedTuple):
    """Where a module holds a tensor."""

    owner: torch.nn.Module
    key: str
    tensor: torch.Tensor
    is_parameter: bool

    @property
    def is_saved(self) -> bool:
        """Whether the tensor belongs into the state dict."""
        return self.key not in getattr(self.owner, "_non_persistent_buffers_set", ())

    @property
    def table(self) -> dict[str, Any]:
        """The module's parameters or buffers, by key."""
        table: dict[str, Any] = self.owner._parameters if self.is_parameter else self.owner._buffers
        return table

    def put(self, tensor: torch.Tensor) -> None:
        """Replaces the tensor in its module.

        Args:
            tensor: The new tensor.

        """
        self.table[self.key] = tensor


class Index:
    """The submodules and tensors of a model at one moment, by path.

    A path is the name in the state dict, without what `torch.compile` and `DataParallel` add.
    """

    def __init__(self, model: torch.nn.Module) -> None:
        """Indexes the model's current submodules and tensors.

        Args:
            model: The torch module.

        """
        self.model = model
        self.modules: list[tuple[str, torch.nn.Module]] = []
        self.places: dict[str, Place] = {}
        self._add_module(model, "")
        self.paths: dict[int, list[str]] = {}
        """The paths of each tensor by its `id`. A tied weight has several."""
        for path, place in self.places.items():
            self.paths.setdefault(id(place.tensor), []).append(path)
        tables = [t for _, m in self.modules for t in (m._modules, m._parameters, m._buffers)]
        # TorchScript has tables of its own type, which cannot be watched.
        self._is_watchable = all(isinstance(table, dict) for table in tables)
        self._views = [table.values() for table in tables if isinstance(table, dict)]
        self._ids = list(map(id, chain.from_iterable(self._views)))

    def is_current(self, model: Any) -> bool:
        """Returns whether the model still consists of the same objects. Every round asks this.

        Args:
            model: The torch module.

        """
        return (
            model is self.model
            and self._is_watchable
            and list(map(id, chain.from_iterable(self._views))) == self._ids
        )

    def _add_module(self, module: torch.nn.Module, prefix: str) -> None:
        self.modules.append((prefix, module))
        for table, is_parameter in ((module._parameters, True), (module._buffers, False)):
            for key, tensor in table.items():
                if tensor is not None:
                    self.places[prefix + key] = Place(module, key, tensor, is_parameter)
        for key, child in module._modules.items():
            wraps = key == "_orig_mod" or (key == "module" and isinstance(module, _PARALLEL))
            if child is not None:
                self._add_module(child, prefix if wraps else f"{prefix}{key}.")


@dataclass(slots=True, eq=False)
class Bound:
    """A named model tensor, tracked even if its Python object is replaced."""

    name: str
    paths: list[str]
    tensor: torch.Tensor
    own: torch.Tensor
    """The tensor's original storage, with the device and dtype that each round starts with."""

    def locate(self, index: Index) -> list[Place]:
        """Returns the places of the tensor: by name, or else wherever its object has gone.

        Args:
            index: The index of the model's tensors.

        """
        paths = [p for p in self.paths if p in index.places]
        return [index.places[p] for p in paths or index.paths.get(id(self.tensor), [])]

    def reset(self) -> None:
        """Undoes a move or a cast. The values are then those in `own`."""
        if self.tensor.data_ptr() != self.own.data_ptr():
            self.tensor.data = self.own


def saved_names(model: torch.nn.Module) -> dict[int, list[str]]:
    """Returns each tensor's state dict names by `id`, without wrapper prefixes.

    A tied weight has several names. The prefixes of `torch.compile` and `DataParallel` are removed.

    Args:
        model: The torch module.

    """
    wrapped = [
        n for n, m in model.named_modules(remove_duplicate=False) if isinstance(m, _PARALLEL)
    ]
    names: dict[int, list[str]] = {}
    for name, tensor in model.state_dict(keep_vars=True).items():
        for path in reversed(wrapped):  # the innermost first
            prefix = f"{path}." if path else ""
            if name.startswith(f"{prefix}module."):
                name = prefix + name.removeprefix(f"{prefix}module.")
        names.setdefault(id(tensor), []).append(name.replace("_orig_mod.", ""))
    return names


def bare(module: Any) -> Any:
    """Returns the module that torch.compile has wrapped.

    Args:
        module: A compiled module, or a plain one, which is returned unchanged.

    """
    return getattr(module, "_orig_mod", module)
