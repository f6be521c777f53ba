"""Translates between Flower's arrays and weir's model, which has only floating-point numbers."""

from __future__ import annotations

import re
from typing import Any

import numpy as np
from numpy.typing import NDArray

from weir._protocol.notices import UnsupportedError
from weir.flower.replies import Arrays

_STATISTICS = re.compile(r"(running|moving)_(mean|var|variance)$|batch_stats")
_MAX_FLOAT32_INTEGER = 2**24


class Model:
    """The names, shapes and types of an app's arrays."""

    def __init__(self, initial: Arrays) -> None:
        """Checks the initial model.

        Args:
            initial: The ServerApp's initial arrays.

        """
        self.initial = initial
        for name, array in initial.items():
            if array.dtype.kind not in "fiub":
                raise UnsupportedError(
                    f"the array {name} has the type {array.dtype}: must be numbers"
                )
        if not any(array.size for array in initial.values()):
            raise UnsupportedError(
                "the initial model is empty: weir needs its shapes before the first round. "
                "Give the strategy initial arrays"
            )
        self._integers = [name for name, array in initial.items() if array.dtype.kind != "f"]
        is_wide = any(a.dtype == np.float64 for a in initial.values()) or any(
            initial[name].max(initial=0) > _MAX_FLOAT32_INTEGER for name in self._integers
        )
        self.is_float64 = is_wide or len(self._integers) == len(initial)

    def find_statistics(self) -> list[str]:
        """Returns the names of normalisation statistics and of counters."""
        found = {name for name in self.initial if _STATISTICS.search(name)}
        names, arrays = list(self.initial), list(self.initial.values())
        if all(name.isdigit() for name in names):
            # Without names, BatchNorm shows as four vectors of one length. In PyTorch a counter
            # follows them; in Keras they are known only by their initial values.
            for i in range(len(arrays) - 3):
                layer = arrays[i : i + 4]
                if all(a.ndim == 1 and a.shape == layer[0].shape for a in layer):
                    is_new = all((a == v).all() for a, v in zip(layer, (1, 0, 0, 1), strict=True))
                    if is_new or (str(i + 4) in self._integers and arrays[i + 4].ndim == 0):
                        found.update(names[i + 2 : i + 4])
        found.update(self._integers)
        return [n for n in names if n in found] if len(found) < len(names) else []

    def to_weir(self, arrays: Arrays, source: str) -> Arrays:
        """Returns arrays of the app as floating-point numbers.

        Args:
            arrays: The arrays.
            source: Who made them, for error messages.

        """
        if arrays.keys() != self.initial.keys():
            odd = sorted(arrays.keys() ^ self.initial.keys())
            raise UnsupportedError(
                f"{source} and the initial model differ in the arrays {', '.join(odd[:4])}: weir "
                "needs the same arrays in every round"
            )
        for name, array in arrays.items():
            if array.shape != self.initial[name].shape:
                raise UnsupportedError(
                    f"{source} has the array {name} with the shape {array.shape}: must be "
                    f"{self.initial[name].shape}, as in the initial model"
                )
        dtype = np.float64 if self.is_float64 else np.float32
        return arrays | {name: arrays[name].astype(dtype) for name in self._integers}

    def unflatten(self, vector: NDArray[Any], part: dict[str, slice]) -> Arrays:
        """Returns a copy of weir's vector as the app's arrays.

        Args:
            vector: The model.
            part: Each array's slice of it.

        """
        arrays = {n: vector[part[n]].reshape(a.shape).copy() for n, a in self.initial.items()}
        return self.to_flower(arrays)

    def flatten(
        self, arrays: Arrays, vector: NDArray[Any], part: dict[str, slice], source: str
    ) -> NDArray[Any]:
        """Writes arrays of the app into a vector, and returns it.

        Args:
            arrays: The arrays.
            vector: Where they go.
            part: Each array's slice of it.
            source: Who made them, for error messages.

        """
        for name, array in self.to_weir(arrays, source).items():
            vector[part[name]] = array.reshape(-1)
        return vector

    def to_flower(self, model: Arrays) -> Arrays:
        """Returns weir's model in the order and with the types of the app's initial arrays.

        Args:
            model: The model.

        """
        arrays = {}
        for name, initial in self.initial.items():
            arrays[name] = model[name].astype(initial.dtype, copy=False)
            if name in self._integers and not np.array_equal(arrays[name], model[name]):
                arrays[name] = model[name].astype(np.float64)  # Flower's mean of integers
        return arrays
