"""Integer buffers, such as counters and flags. They are neither averaged nor saved."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from typing import Any

import torch

from weir.notices import UnsupportedError
from weir.tensors import Bound

_TOLERANCE = 1e-4  # relative: evaluations on a GPU differ in their last digits


class Counters:
    """Measures a model with the initial values of its integer buffers, as its file will give it.

    If training has changed some, measurements 1, 2, 4, 8, ... are repeated with the trained values.
    Other metrics then mean that the model has learnt something that the run would lose.
    """

    def __init__(self, buffers: list[Bound]) -> None:
        self._initial = {bound: bound.own.clone() for bound in buffers}
        self._changes = 0

    def measure(self, prepare: Callable[[], None], evaluate: Callable[[], Any]) -> Any:
        """Returns the result of `evaluate`. `prepare` loads the model, and seeds the generators."""

        def attempt(values: Mapping[Bound, torch.Tensor]) -> Any:
            prepare()
            _write(values)
            return evaluate()

        trained = {bound: bound.tensor.detach().clone() for bound in self._initial}
        changed = [b.name for b, t in trained.items() if not t.equal(self._initial[b].to(t))]
        result = attempt(self._initial)
        self._changes += bool(changed)
        if changed and self._changes.bit_count() == 1:
            differing = _find_differences(result, attempt(trained))
            # A metric such as a duration differs in any case.
            if differing and (
                differing := differing - _find_differences(result, attempt(self._initial))
            ):
                raise UnsupportedError(
                    f"{', '.join(changed)}: training changes this integer buffer, which is not "
                    f"saved, and the metric {min(differing)} depends on it: give it a "
                    "floating-point type, so that it is averaged"
                )
        _write(trained)
        return result


def _write(values: Mapping[Bound, torch.Tensor]) -> None:
    for bound, value in values.items():
        bound.tensor.detach().copy_(value)


def _find_differences(a: Any, b: Any) -> set[str]:
    """Returns the metrics in which two results of `evaluate` or `validate` differ."""
    if isinstance(a, tuple) and isinstance(b, tuple) and a and b:
        a, b = a[0], b[0]
    if not isinstance(a, Mapping) or not isinstance(b, Mapping):
        return set()  # the caller refuses it
    pairs = {
        n: (float(x), float(b[n])) for n, x in a.items() if x is not None and b.get(n) is not None
    }
    return {
        name
        for name, (x, y) in pairs.items()
        if not (math.isclose(x, y, rel_tol=_TOLERANCE) or (math.isnan(x) and math.isnan(y)))
    }
