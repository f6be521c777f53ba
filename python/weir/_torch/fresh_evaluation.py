"""What training changes in a model without its being saved: counters, frozen and added tensors."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

import torch

from weir._protocol.notices import UnsupportedError
from weir._torch.tensors import Bound, Place

_TOLERANCE = 1e-4  # relative: evaluations on a GPU differ in their last digits


class UnsavedState:
    """Evaluates a model as a new process would, which has only `setup` and the saved model.

    Integer buffers and frozen tensors have their initial values during an evaluation. If training
    has changed any, or has added tensors, evaluations 1, 2, 4, 8, ... are repeated with the trained
    values and without the added tensors. Different metrics then mean that the model has learnt
    something that the run would lose.
    """

    def __init__(self, counters: list[Bound]) -> None:
        """Records the initial values.

        Args:
            counters: The integer buffers to watch.

        """
        self._initial = {bound: bound.own.clone() for bound in counters}
        self._advice: dict[str, str] = {}  # by the name of a frozen tensor
        self._change_count = 0
        self.added: Mapping[str, Place] = {}
        """The tensors that the model did not have at first, by name."""

    def watch(self, bound: Bound, initial: torch.Tensor, advice: str) -> None:
        """Watches a frozen tensor that has changed.

        Args:
            bound: The tensor.
            initial: Its initial values.
            advice: The error message if the metrics turn out to depend on the change.

        """
        self._initial[bound], self._advice[bound.name] = initial, advice

    def forget(self, bound: Bound) -> None:
        """Stops watching a tensor.

        Args:
            bound: The tensor.

        """
        self._initial.pop(bound, None)

    def measure(
        self,
        prepare: Callable[[], None],
        evaluate: Callable[[], Any],
        on_any_rank: Callable[[bool], bool] = bool,
        personal: Collection[str] = (),
    ) -> Any:
        """Returns the result of `evaluate` with the initial values.

        Args:
            prepare: Loads the model and seeds the random generators.
            evaluate: Computes the metrics.
            on_any_rank: Returns whether a condition holds on any rank of the job. All ranks must
                evaluate equally often.
            personal: The tensors in a client's state, which the evaluation may depend on.

        """

        def attempt(values: Mapping[Bound, torch.Tensor]) -> Any:
            prepare()
            _write(values)
            return evaluate()

        initial = {b: values for b, values in self._initial.items() if b.name not in personal}
        present = {bound: bound.tensor.detach().clone() for bound in self._initial}
        trained = {bound: present[bound] for bound in initial}
        changed = [b.name for b, t in trained.items() if not t.equal(initial[b].to(t))]
        added = {name: place for name, place in self.added.items() if name not in personal}
        result = attempt(initial)
        has_changed = on_any_rank(bool(changed or added))
        self._change_count += has_changed
        if has_changed and self._change_count.bit_count() == 1:
            try:
                with _remove_tensors(added.values()):
                    differing = _find_differences(result, attempt(trained))
            except Exception as error:
                if not added:
                    raise
                raise UnsupportedError(explain_addition(min(added))) from error
            # Ignore nondeterministic metrics, such as durations, which differ on every call.
            if on_any_rank(bool(differing)) and (
                differing := differing - _find_differences(result, attempt(initial))
            ):
                raise UnsupportedError(self._explain_loss(changed, added, min(differing)))
        _write(present)
        return result

    def _explain_loss(self, changed: list[str], added: Collection[str], metric: str) -> str:
        if frozen := [name for name in changed if name in self._advice]:
            return f"{self._advice[frozen[0]]} (the metric {metric} depends on the change)"
        if added:
            return f"{explain_addition(min(added))} (the metric {metric} depends on it)"
        return (
            f"{', '.join(changed)}: training changes this integer buffer, which is not saved, and "
            f"the metric {metric} depends on it: give it a floating-point type, so that it is "
            "averaged"
        )


def explain_addition(name: str) -> str:
    """Returns the error message for an added tensor that the saved model would need.

    Args:
        name: The tensor's name.

    """
    return (
        f"{name} was added to the model during the run, and would not be saved: "
        "create it before the first round, or keep it outside the model"
    )


@contextmanager
def _remove_tensors(places: Collection[Place]) -> Iterator[None]:
    for place in places:
        place.table.pop(place.key, None)
    try:
        yield
    finally:
        for place in places:
            place.put(place.tensor)


def _write(values: Mapping[Bound, torch.Tensor]) -> None:
    for bound, value in values.items():
        bound.tensor.data.copy_(
            value
        )  # not through detach(): the write must not look like training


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
