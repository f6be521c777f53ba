"""The layout of the model's tensors in weir's vector; see trainer/PROTOCOL.md, "Channels"."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

ALIGN = 64  # bytes: torch, numpy and XLA compute on such tensors without a copy


class Tensor(NamedTuple):
    """A tensor of the model."""

    name: str
    shape: tuple[int, ...]
    role: str
    """`param`, or `mean` for statistics that are averaged as they are."""
    at: int
    """Index of the first element."""

    @property
    def size(self) -> int:
        """Number of elements."""
        return math.prod(self.shape)


class Layout:
    """The positions of a model's tensors in one flat vector. Padding between them is always 0."""

    def __init__(
        self,
        tensors: Iterable[tuple[str, tuple[int, ...], str]],
        dtype: str,
        saved: Mapping[str, list[str]] | None = None,
        hf_config: str = "",
    ) -> None:
        """Places the tensors in order, at aligned offsets.

        Args:
            tensors: The name, shape and role of each tensor.
            dtype: Precision of the model vector: `float32` or `float64`.
            saved: The names in the model file, for tensors that are saved under other names.
            hf_config: The text of `config.json`, if the saved model is a Hugging Face model.

        """
        self._saved = saved or {}
        self.order: list[str] = []
        """The tensors' names in the model's own order, if the vector has another."""
        self._hf_config = hf_config
        self.dtype = np.dtype(dtype).newbyteorder("<")
        self.tensors: list[Tensor] = []
        self.dim = 0
        step = ALIGN // self.dtype.itemsize
        names = set()
        for name, shape, role in tensors:
            if name in names:
                raise ValueError(f"two tensors have the name {name!r}: give each its own")
            names.add(name)
            at = -(-self.dim // step) * step
            self.tensors.append(Tensor(name, tuple(shape), role, at))
            self.dim = at + self.tensors[-1].size
        if self.dim == 0:
            raise ValueError(
                "the model has no parameters that are trained: set self.model in setup "
                "to a torch module with requires_grad, or return arrays from start()"
            )

    @classmethod
    def of(cls, model: dict[str, Any]) -> Layout:
        """Rebuilds a layout that another process described.

        Args:
            model: The fields that `describe` returned.

        """
        layout = cls.__new__(cls)
        layout._saved, layout._hf_config, layout.order = {}, "", []
        layout.dtype = np.dtype(f"<f{model['float'] // 8}")
        layout.tensors = [
            Tensor(t["name"], tuple(t["shape"]), t["role"], t["at"]) for t in model["tensors"]
        ]
        layout.dim = model["dim"]
        return layout

    def describe(self) -> dict[str, Any]:
        """Returns the fields of the message `describe` that concern the layout."""
        return {
            "float": 8 * self.dtype.itemsize,
            "dim": self.dim,
            "tensors": [t._asdict() for t in self.tensors],
            "saved": self._saved,
            **({"order": self.order} if self.order else {}),
            **({"hf_config": self._hf_config} if self._hf_config else {}),
        }

    def views(self, vector: NDArray[Any]) -> list[NDArray[Any]]:
        """Returns the tensors in a vector, as views.

        Args:
            vector: The flat parameter vector.

        """
        return [vector[t.at : t.at + t.size].reshape(t.shape) for t in self.tensors]
