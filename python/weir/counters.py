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
    """Evaluates a model with its integer buffers at their initial values, as in the saved model.

    If training has changed such buffers, evaluations 1, 2, 4, 8, ... are repeated with the trained
    values. Different metrics then mean that the model has learnt something that the run would lose.
    """

    def __init__(self, buffers: list[Bound]) -> None:
        """Records the initial values.

        Args:
            buffers: The integer buffers to watch.

        """
        self._initial = {bound: bound.own.clone() for bound in buffers}
        self._change_count = 0

    def measure(
        self,
        prepare: Callable[[], None],
        evaluate: Callable[[], Any],
        on_any_rank: Callable[[bool], bool] = bool,
    ) -> Any:
        """Returns the result of `evaluate` with the initial buffer values.

        Args:
            prepare: Loads the model and seeds the random generators.
            evaluate: Computes the metrics.
            on_any_rank: Returns whether a condition holds on any rank of the job. All ranks must
                evaluate equally often.

        """

        def attempt(values: Mapping[Bound, torch.Tensor]) -> Any:
            prepare()
            _write(values)
            return evaluate()

        trained = {bound: bound.tensor.detach().clone() for bound in self._initial}
        changed = [b.name for b, t in trained.items() if not t.equal(self._initial[b].to(t))]
        result = attempt(self._initial)
        has_changed = on_any_rank(bool(changed))
        self._change_count += has_changed
        if has_changed and self._change_count.bit_count() == 1:
            differing = _find_differences(result, attempt(trained))
            # Ignore nondeterministic metrics, such as durations, which differ on every call.
            if on_any_rank(bool(differing)) and (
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
        return set()  # the caller rejects such a result
    pairs = {
        n: (float(x), float(b[n])) for n, x in a.items() if x is not None and b.get(n) is not None
    }
    return {
        name
        for name, (x, y) in pairs.items()
        if not (math.isclose(x, y, rel_tol=_TOLERANCE) or (math.isnan(x) and math.isnan(y)))
    }
