"""Makes a script's own learning rate schedulers follow the run's budget."""

from __future__ import annotations

import copy
import inspect
import warnings
from collections.abc import Iterator, Mapping
from contextlib import nullcontext
from typing import Any, NamedTuple

import torch
from torch.optim.lr_scheduler import LRScheduler

from weir._protocol.budget import RoundBudget
from weir._protocol.notices import UnsupportedError

# Schedulers such as OneCycleLR store their rates in the optimiser, where `keep` would undo an edit.
_RATE_KEYS = ("lr", "initial_lr", "max_lr", "min_lr")


class _Snapshot(NamedTuple):
    position: int
    attributes: list[dict[str, Any]]  # of the scheduler, and of those within it
    groups: list[dict[str, Any]]  # the optimiser's settings


class FollowingScheduler:
    """Puts a scheduler where it would be after any number of its steps.

    Most schedulers compute a rate from the one before, so their counter cannot just be set. This
    class returns to a snapshot and steps from there, which also undoes the script's own calls.
    """

    def __init__(self, scheduler: Any, length: int) -> None:
        """Checks a scheduler, and takes its first snapshot.

        Args:
            scheduler: The torch scheduler.
            length: The number of its steps in the whole schedule.

        """
        self._scheduler, self._length = scheduler, length
        self._parts = list(_list_parts(scheduler))
        for part in self._parts:
            _require_step_schedule(part)
        self._keys = set(_RATE_KEYS)  # the optimiser's settings that belong to the scheduler
        if count_steps(scheduler):
            self._rewind()
        self._origin = self._round_start = self._latest = self._take_snapshot(0)
        self._move_to(1)  # shows whether it changes the momentum too
        self._move_to(0)

    def begin_round(self, budget: RoundBudget) -> None:
        """Moves to a round's first step, before which no later round begins."""
        self.place(budget, 0)
        self._round_start = self._latest

    def place(self, budget: RoundBudget, step: int) -> None:
        """Moves to a step of a round. Beyond the budget, that is the schedule's last step."""
        self._move_to(min(self._length - 1, int(budget.locate_step(step, self._length))))

    def _move_to(self, position: int) -> None:
        snapshots = self._latest, self._round_start, self._origin
        start = next(s for s in snapshots if s.position <= position)
        self._restore(start)
        if start.position < position:
            self._step(position - start.position)
        self._latest = self._take_snapshot(position)
        for before, after in zip(start.groups, self._latest.groups, strict=False):
            self._keys.update(key for key in before if _has_changed(before[key], after.get(key)))

    def _step(self, count: int) -> None:
        # torch warns of a scheduler that steps before its optimiser.
        is_early = not getattr(self._scheduler.optimizer, "_opt_called", False)
        with warnings.catch_warnings() if is_early else nullcontext():
            if is_early:
                warnings.simplefilter("ignore", UserWarning)
            for _ in range(count):
                self._scheduler.step()

    def _rewind(self) -> None:
        """Returns a scheduler that has loaded the script's own checkpoint to its beginning."""
        if len(self._parts) > 1:
            raise UnsupportedError(
                f"follow_budget: the {type(self._scheduler).__name__} has already stepped: attach "
                "it as it was created, and do not load its state, since weir sets its position"
            )
        for group in self._scheduler.optimizer.param_groups:
            _set_setting(group, "lr", float(group["initial_lr"]))
        self._scheduler.last_epoch = -1
        self._scheduler._initial_step()

    def _take_snapshot(self, position: int) -> _Snapshot:
        groups = [
            {key: _read_setting(value) for key, value in group.items() if key != "params"}
            for group in self._scheduler.optimizer.param_groups
        ]
        return _Snapshot(position, [_copy_attributes(vars(p)) for p in self._parts], groups)

    def _restore(self, snapshot: _Snapshot) -> None:
        for part, attributes in zip(self._parts, snapshot.attributes, strict=True):
            vars(part).update(_copy_attributes(attributes))
        # Groups are known by their index, since load_state_dict replaces them.
        groups = self._scheduler.optimizer.param_groups
        for group, saved in zip(groups, snapshot.groups, strict=False):
            for key in self._keys & saved.keys():
                _set_setting(group, key, saved[key])


def check_lengths(lengths: Any) -> dict[Any, int]:
    """Returns the option `follow_budget` of `attach`, without accelerate's wrappers.

    Args:
        lengths: Each scheduler with the number of its steps.

    """
    if not isinstance(lengths, Mapping):
        raise UnsupportedError(
            f"follow_budget is {lengths!r}: give each scheduler with the number of its steps, "
            "as in follow_budget={scheduler: 1000}"
        )
    checked = {}
    for scheduler, length in lengths.items():
        if not (hasattr(length, "__index__") and length > 0):
            raise UnsupportedError(
                f"follow_budget: the {type(scheduler).__name__} has {length!r} steps: "
                "must be a whole number, at least 1"
            )
        is_wrapped = type(scheduler).__module__ == "accelerate.scheduler"
        checked[scheduler.scheduler if is_wrapped else scheduler] = int(length)
    return checked


def count_steps(scheduler: Any) -> int:
    """Returns how often a scheduler has stepped.

    Args:
        scheduler: The torch scheduler. A ChainedScheduler has no counter of its own.

    """
    counters = (p.last_epoch for p in _list_parts(scheduler) if hasattr(p, "last_epoch"))
    return max(0, int(next(counters, 0)))


def _list_parts(scheduler: Any) -> Iterator[Any]:
    yield scheduler
    for inner in getattr(scheduler, "_schedulers", ()):
        yield from _list_parts(inner)


def _require_step_schedule(scheduler: Any) -> None:
    name = type(scheduler).__name__
    arguments = inspect.signature(getattr(scheduler, "step", lambda: None)).parameters
    if "metrics" in arguments:
        why = "depends on a metric, and not on the step"
    elif not isinstance(scheduler, LRScheduler):
        why = "is no torch.optim.lr_scheduler.LRScheduler"
    elif name == "LayerWiseDummyScheduler":
        why = "only stands for schedulers that weir cannot reach"
    else:
        return
    raise UnsupportedError(
        f"follow_budget: {name} {why}: use another scheduler, or set the rate from run.progress"
    )


def _copy_attributes(attributes: dict[str, Any]) -> dict[str, Any]:
    return {n: copy.copy(x) if isinstance(x, list | dict) else x for n, x in attributes.items()}


def _read_setting(value: Any) -> Any:
    return value.clone() if isinstance(value, torch.Tensor) else value


def _has_changed(before: Any, after: Any) -> bool:
    return isinstance(before, float | tuple) and before is not after and bool(before != after)


def _set_setting(group: dict[str, Any], key: str, value: Any) -> None:
    if isinstance(group[key], torch.Tensor):  # a compiled step holds this very tensor
        group[key].fill_(value if group[key].ndim == 0 else float(value))
    else:
        group[key] = value
