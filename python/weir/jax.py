"""Trainers whose models are pytrees, as those of JAX, Flax and Equinox are."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import jax
import jax.numpy as jnp
from numpy.typing import NDArray

import weir


class Trainer(weir.Trainer):
    """A trainer whose `start()` returns a pytree of arrays.

    `work(client, x, round)` and `evaluate(x)` get such a pytree. A leaf's name is its path, with
    dots: `statistics = ["batch_stats.*"]` marks Flax's batch statistics.
    """

    _structure: Any = None

    def _flatten(self, model: Any) -> Mapping[str, Any]:
        leaves, structure = jax.tree_util.tree_flatten_with_path(model)
        if self._structure is None:
            self._structure = structure
        elif structure != self._structure:
            raise ValueError(f"work returned a pytree {structure}: the model is {self._structure}")
        return {
            jax.tree_util.keystr(path, simple=True, separator=".") or "x": leaf
            for path, leaf in leaves
        }

    def _unflatten(self, arrays: dict[str, NDArray[Any]]) -> Any:
        return jax.tree_util.tree_unflatten(
            self._structure, [jnp.asarray(a) for a in arrays.values()]
        )
