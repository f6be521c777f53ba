"""Adapter for trainers that define `start()`, whose models are dicts of arrays."""

from __future__ import annotations

from collections.abc import Collection
from fnmatch import fnmatchcase
from typing import Any

import numpy as np
from numpy.typing import NDArray

from weir._protocol import semantics
from weir._protocol.checks import check
from weir._protocol.layout import Layout
from weir._protocol.notices import UnsupportedError, warn
from weir.trainer import Client, Round, Trainer

_MAX_ROUNDING = 0.01  # float32 rounding errors exceed this only for values above 260,000


class ArrayModel:
    """Passes the model to a trainer as a dict of arrays, with the dtypes from `start()`."""

    def __init__(self, trainer: Trainer, rules: int = semantics.NEWEST) -> None:
        """Wraps the trainer's initial model.

        Args:
            trainer: The user's trainer.
            rules: The run's semantics version.

        """
        self._trainer = trainer
        # Copies, since the trainer may go on to use its own arrays.
        self._initial = {k: np.array(v) for k, v in trainer._flatten(trainer.start()).items()}
        for name, array in self._initial.items():
            if "float" not in array.dtype.name:  # jax's bfloat16 is no np.floating
                raise TypeError(
                    f"start returned {array.dtype} as {name!r}: a model has floating-point numbers"
                )
        self._rounds = 0
        narrow = np.dtype(trainer.dtype).itemsize
        self._float64_names = [n for n, a in self._initial.items() if a.dtype.itemsize > narrow]
        self._statistics = match_statistics(
            read_statistics(trainer, self._initial, rules), self._initial
        )
        order = sorted(self._initial, key=lambda n: n in self._statistics)  # statistics are last
        self.layout = Layout(
            [
                (n, self._initial[n].shape, "mean" if n in self._statistics else "param")
                for n in order
            ],
            trainer.dtype,
        )
        if order != list(self._initial):
            self.layout.order = list(self._initial)

    def slot(self, vector: NDArray[Any]) -> dict[str, NDArray[Any]]:
        """Returns the model's arrays as views of a vector in shared memory.

        Args:
            vector: The flat parameter vector.

        """
        names = (t.name for t in self.layout.tensors)
        views = dict(zip(names, self.layout.views(vector), strict=True))
        return {name: views[name] for name in self._initial}  # in the order of start()

    def start(self, slot: dict[str, NDArray[Any]]) -> None:
        """Writes the initial model.

        Args:
            slot: The model's tensors in one slot of shared memory.

        """
        for name, view in slot.items():
            view[...] = self._initial[name]

    def work(self, slot: dict[str, NDArray[Any]], client: Client, round: Round) -> Any:
        """Trains the model in the slot, and returns the trainer's report.

        Args:
            slot: The model's tensors in one slot of shared memory.
            client: The client, with its persistent state.
            round: The settings of the round.

        """
        answer = self._trainer.work(client, self._copy_model(slot), round)
        if not isinstance(answer, tuple) or len(answer) != 2:
            raise TypeError("work returned no pair: return the new model and a weir.Report")
        model, report = answer
        new = {k: np.asarray(v) for k, v in self._trainer._flatten(model).items()}
        if new.keys() != slot.keys():
            raise ValueError(
                f"work returned the tensors {sorted(new)}: the model has {sorted(slot)}"
            )
        for name, view in slot.items():
            if new[name].shape != view.shape:
                raise ValueError(
                    f"work returned {name!r} with the shape {new[name].shape}: it has {view.shape}"
                )
        self._rounds += 1
        if self._rounds.bit_count() == 1:  # only in rounds 1, 2, 4, 8, ..., to keep it cheap
            self._check_rounding(slot, new, round.version)
        for name, view in slot.items():
            low = self._initial[name].dtype
            if low.itemsize >= view.itemsize or name in self._statistics:
                view[...] = new[name]
            else:  # the trainer started from a rounded x, which must not count as training
                view += new[name].astype(view.dtype) - view.astype(low).astype(view.dtype)
        return report

    def evaluate(self, slot: dict[str, NDArray[Any]], **more: int) -> Any:
        """Returns the metrics of the model in the slot.

        Args:
            slot: The model's tensors in one slot of shared memory.
            **more: Keyword arguments for the trainer's `evaluate`.

        """
        return self._trainer.evaluate(self._copy_model(slot), **more)

    def validate(self, slot: dict[str, NDArray[Any]], client: Client, **more: int) -> Any:
        """Returns the metrics of the model in the slot on the client's data.

        Args:
            slot: The model's tensors in one slot of shared memory.
            client: The client, with its persistent state.
            **more: Keyword arguments for the trainer's `validate`.

        """
        return self._trainer.validate(client, self._copy_model(slot), **more)

    @check
    def _check_rounding(
        self, old: dict[str, NDArray[Any]], new: dict[str, NDArray[Any]], version: int
    ) -> None:
        """Warns once if float32 is too coarse for an array of float64."""
        for name in self._float64_names:
            with np.errstate(all="ignore"):
                lost = np.abs(new[name] - new[name].astype(old[name].dtype)).max(initial=0)
                step = np.abs(new[name] - old[name]).max(initial=0)
            # Small steps are normal near an optimum, but not at the start. A diverging model has
            # large steps, and rounding is not the cause of its trouble.
            if lost > (step / 2 if version == 0 else max(_MAX_ROUNDING, step / 1000)):
                self._float64_names = []
                warn(
                    "precision_lost",
                    f"{name} is float64, but is sent as float32, which loses {lost:.2g} of a "
                    f'change of {step:.2g}: set dtype = "float64" in the trainer, and '
                    "problem.dtype: float64",
                    name,
                )
                return

    def _copy_model(self, slot: dict[str, NDArray[Any]]) -> Any:
        # Return copies, which the trainer may modify and retain.
        return self._trainer._unflatten(
            {n: view.astype(self._initial[n].dtype) for n, view in slot.items()}
        )


def read_statistics(trainer: Trainer, names: Collection[str], rules: int) -> list[str]:
    """Returns the patterns in `Trainer.statistics`, unless the attribute means something else.

    Trainers that are older than this attribute may keep their own data under its name.

    Args:
        trainer: The user's trainer.
        names: The names of the model's tensors.
        rules: The run's semantics version.

    """
    patterns = _list_patterns(trainer.statistics) if rules in semantics.MARKED_STATISTICS else []
    if patterns and not any(_match_names(pattern, names) for pattern in patterns):
        raise UnsupportedError(
            f"{_explain_mismatch(patterns[0], names)}, or give your own attribute another name"
        )
    return patterns


def match_statistics(patterns: Any, names: Collection[str]) -> set[str]:
    """Returns the names that the patterns select. Each pattern must match.

    Args:
        patterns: Tensor names or glob patterns.
        names: The names of the model's tensors.

    """
    matched: set[str] = set()
    for pattern in _list_patterns(patterns):
        if not (found := _match_names(pattern, names)):
            raise ValueError(_explain_mismatch(pattern, names))
        matched.update(found)
    return matched


def _list_patterns(value: Any) -> list[str]:
    if isinstance(value, str):
        return [value]
    is_list = isinstance(value, list | tuple | set) and all(isinstance(p, str) for p in value)
    return list(value) if is_list else []


def _match_names(pattern: str, names: Collection[str]) -> list[str]:
    return [pattern] if pattern in names else [n for n in names if fnmatchcase(n, pattern)]


def _explain_mismatch(pattern: str, names: Collection[str]) -> str:
    shown = ", ".join(list(names)[:8]) + (", ..." if len(names) > 8 else "")
    return f"statistics: {pattern!r} matches no tensor: use the model's names ({shown})"
