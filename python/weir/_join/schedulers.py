"""Makes a script's own learning rate schedulers follow the run's budget."""

from __future__ import annotations

import copy
import inspect
import math
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

import torch
from torch.optim.lr_scheduler import LRScheduler, OneCycleLR

from weir._protocol.budget import RoundBudget
from weir._protocol.checks import check
from weir._protocol.notices import UnsupportedError, warn
from weir._torch.optimizers import allow_early_steps, unwrap_scheduler

# Schedulers such as OneCycleLR store their rates in the optimiser, where `keep` would undo an edit.
_RATE_KEYS = ("lr", "initial_lr", "max_lr", "min_lr")
_RATE_TOLERANCE = 1e-6


class StepCalls(NamedTuple):
    """When a library steps a scheduler, for one that does not step at even intervals."""

    length: int
    """The optimiser steps of the whole schedule."""
    count: Callable[[int], int]
    """Returns how often the scheduler has stepped after some of them."""


class _Snapshot(NamedTuple):
    position: int
    attributes: list[dict[str, Any]]  # of the schedulers, and of those within them
    groups: list[dict[str, Any]]  # the optimiser's settings


class FollowingScheduler:
    """Puts an optimiser's schedulers where they would be after any number of the script's steps.

    Most schedulers compute a rate from the one before, so their counter cannot just be set. This
    class returns to a snapshot and steps from there, which also undoes the script's own calls.
    A position counts the steps of the longest schedule.
    """

    def __init__(
        self,
        scheduler: Any,
        length: int | StepCalls,
        others: Mapping[Any, int | StepCalls] | None = None,
    ) -> None:
        """Checks the schedulers, and takes their first snapshot.

        Args:
            scheduler: The torch scheduler.
            length: The number of its steps in the whole schedule.
            others: Further schedulers of the same optimiser, with their lengths.

        """
        lengths = {scheduler: length, **(others or {})}
        for part in (part for s in lengths for part in _list_parts(s)):
            _require_step_schedule(part)
        self._optimizer = scheduler.optimizer
        self.length = max(map(_count_positions, lengths.values()))
        """The positions of the whole schedule."""
        # A script steps the scheduler of its epochs after that of its steps.
        by_length = sorted(lengths, key=lambda s: -_count_positions(lengths[s]))
        self._counters = {s: _make_counter(lengths[s], self.length) for s in by_length}
        self._parts = [part for s in lengths for part in _list_all_parts(s)]
        self._keys = set(_RATE_KEYS)  # the optimiser's settings that belong to the schedulers
        self._has_warned = False
        self._override = ""  # describes a rate that the script has set past its schedulers
        self._own_rates: tuple[int, list[float]] | None = None  # the script's, and their position
        if any(map(count_steps, lengths)):
            self._rewind(list(lengths))
        self._origin = self._round_start = self._latest = self._take_snapshot(0)
        self._move_to(1)  # shows whether they change the momentum too
        self._move_to(0)

    def begin_round(self, budget: RoundBudget) -> None:
        """Moves to a round's first step, before which no later round begins."""
        self.place(budget, 0)
        self._round_start = self._latest

    def place(self, budget: RoundBudget, step: int) -> None:
        """Moves to a step of a round. Beyond the budget, that is the schedule's last step."""
        self._move_to(min(self.length - 1, int(budget.locate_step(step, self.length))))
        if self._override:
            raise UnsupportedError(self._override)

    @check
    def check_own_calls(self) -> None:
        """Notes if the script has left other rates than the schedulers give, for `place` to refuse.

        No scheduler steps for this check. Rates that are a step ahead are compared with those that
        a plain scheduler has noted, and again when `place` passes their position.
        """
        if self._optimizer.param_groups is not self._groups:  # the script has loaded a checkpoint
            return
        latest, own_counts = self._latest, list(map(count_steps, self._counters))
        if own_counts == self._count_calls(latest.position):
            rates = [float(group["lr"]) for group in latest.groups]
            self._override = _compare_rates(self._read_rates(), rates, latest.position)
        elif own_counts == self._count_calls(latest.position + 1):
            self._own_rates = position, own = latest.position + 1, self._read_rates()
            if [type(part).step for part in self._parts] == [LRScheduler.step]:
                rates = list(map(float, self._parts[0]._last_lr))
                self._override = _compare_rates(own, rates, position)

    def step_through_warm_up(self) -> int:
        """Returns the position at which the rate stops rising, unless that scales with `length`.

        The steps cannot be undone, so call this only in `run_in_child`.
        """
        if any(isinstance(part, OneCycleLR) for part in self._parts):
            return 0
        self._restore(self._origin)
        peak, rate = 0, self._read_rates()[0]
        while peak < self.length - 1:
            self._step(peak, peak + 1)
            if not self._read_rates()[0] > rate:
                break
            peak, rate = peak + 1, self._read_rates()[0]
        return peak

    def _count_calls(self, position: int) -> list[int]:
        return [count(position) for count in self._counters.values()]

    @check
    def _check_replayed_rates(self, position: int) -> None:
        if self._own_rates is not None and self._own_rates[0] == position:
            own, self._own_rates = self._own_rates[1], None
            text = _compare_rates(own, self._read_rates(), position)
            if all(map(_is_repeatable, self._parts)):
                self._override = self._override or text
            elif text and not self._has_warned:
                self._has_warned = True
                warn("rate_overridden", text)

    def _read_rates(self) -> list[float]:
        return [float(group["lr"]) for group in self._optimizer.param_groups]

    def _move_to(self, position: int) -> None:
        snapshots = self._latest, self._round_start, self._origin
        start = next(s for s in snapshots if s.position <= position)
        self._restore(start)
        if start.position < position:
            self._step(start.position, position)
        self._latest, self._groups = self._take_snapshot(position), self._optimizer.param_groups
        for before, after in zip(start.groups, self._latest.groups, strict=False):
            self._keys.update(key for key in before if _has_changed(before[key], after.get(key)))

    def _step(self, start: int, end: int) -> None:
        with allow_early_steps(self._optimizer):
            for position in range(start, end):
                for scheduler, count in self._counters.items():
                    for _ in range(count(position + 1) - count(position)):
                        scheduler.step()
                self._check_replayed_rates(position + 1)

    def _rewind(self, schedulers: list[Any]) -> None:
        """Returns schedulers that have loaded the script's own checkpoint to their beginning."""
        for scheduler in filter(count_steps, schedulers):
            if len(list(_list_parts(scheduler))) > 1:
                raise UnsupportedError(
                    f"follow_budget: the {type(scheduler).__name__} has already stepped: attach "
                    "it as it was created, and do not load its state, since weir sets its position"
                )
        for group in self._optimizer.param_groups:
            _set_setting(group, "lr", float(group["initial_lr"]))
        for part in self._parts:
            if hasattr(part, "last_epoch"):
                part.last_epoch = -1 if part in schedulers else 0
        for scheduler in schedulers:
            if hasattr(scheduler, "last_epoch"):
                scheduler._initial_step()

    def _take_snapshot(self, position: int) -> _Snapshot:
        groups = [
            {key: _read_setting(value) for key, value in group.items() if key != "params"}
            for group in self._optimizer.param_groups
        ]
        return _Snapshot(position, [_copy_attributes(vars(p)) for p in self._parts], groups)

    def _restore(self, snapshot: _Snapshot) -> None:
        for part, attributes in zip(self._parts, snapshot.attributes, strict=True):
            vars(part).update(_copy_attributes(attributes))
        # Groups are known by their index, since load_state_dict replaces them.
        for group, saved in zip(self._optimizer.param_groups, snapshot.groups, strict=False):
            for key in self._keys & saved.keys():
                _set_setting(group, key, saved[key])


def follow_together(lengths: Mapping[Any, int | StepCalls]) -> list[FollowingScheduler]:
    """Returns one follower for each optimiser, since its schedulers share their rates.

    Args:
        lengths: Each scheduler with the number of its steps.

    """
    by_optimizer: dict[int, dict[Any, int | StepCalls]] = {}
    for scheduler, length in lengths.items():
        by_optimizer.setdefault(id(getattr(scheduler, "optimizer", None)), {})[scheduler] = length
    followers = []
    for group in by_optimizer.values():
        first = next(iter(group))
        followers.append(FollowingScheduler(first, group.pop(first), group))
    return followers


def check_lengths(lengths: Any) -> dict[Any, Any]:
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
        if not (isinstance(length, StepCalls) or (hasattr(length, "__index__") and length > 0)):
            raise UnsupportedError(
                f"follow_budget: the {type(scheduler).__name__} has {length!r} steps: "
                "must be a whole number, at least 1"
            )
        checked[unwrap_scheduler(scheduler)] = (
            length if isinstance(length, StepCalls) else int(length)
        )
    return checked


def count_scheduler_calls(trainer: Any, config: Any) -> Callable[[int], int]:
    """Returns a function from a Lightning trainer's optimiser steps to those of a scheduler.

    Lightning counts a scheduler's `frequency` in epochs, or in the batches of the present epoch.

    Args:
        trainer: The Lightning trainer, whose epochs have a length.
        config: One of its `lr_scheduler_configs`.

    """
    batches, accumulated = trainer.num_training_batches, trainer.accumulate_grad_batches
    per_epoch, frequency = -(-batches // accumulated), config.frequency
    if config.interval == "epoch":
        return lambda steps: int(steps // per_epoch // frequency)
    period = frequency // math.gcd(frequency, accumulated)  # in steps that have all their batches
    in_epoch = (per_epoch - 1) // period + (batches % frequency == 0)
    return lambda steps: int(steps // per_epoch * in_epoch + steps % per_epoch // period)


def count_steps(scheduler: Any) -> int:
    """Returns how often a scheduler has stepped.

    Args:
        scheduler: The torch scheduler. A ChainedScheduler has no counter of its own.

    """
    counters = (p.last_epoch for p in _list_parts(scheduler) if hasattr(p, "last_epoch"))
    return max(0, int(next(counters, 0)))


def _compare_rates(own: list[float], scheduled: list[float], position: int) -> str:
    """Describes the first difference, if there is one."""
    for own_rate, rate in zip(own, scheduled, strict=True):
        if not math.isclose(own_rate, rate, rel_tol=_RATE_TOLERANCE, abs_tol=1e-15):
            return (
                "follow_budget: something else changes the learning rate, which weir would undo: "
                f"at step {position} the script has {own_rate:.3g}, and the schedule {rate:.3g}. "
                "List all schedulers, in the order in which they step. Or pass follow_budget={}, "
                "and set the rate from run.progress"
            )
    return ""


def _is_repeatable(scheduler: Any) -> bool:
    """Returns whether a scheduler runs none of the script's code, which may draw random numbers."""
    has_function = any(getattr(scheduler, n, None) for n in ("lr_lambdas", "_scale_fn_custom"))
    return type(scheduler).__module__ == LRScheduler.__module__ and not has_function


def _list_parts(scheduler: Any) -> Iterator[Any]:
    yield scheduler
    for inner in getattr(scheduler, "_schedulers", ()):
        yield from _list_parts(inner)


def _list_all_parts(scheduler: Any) -> list[Any]:
    """Also finds the schedulers that a script's own class holds, under any name."""
    parts = [scheduler]
    for part in parts:  # the list grows
        for value in vars(part).values():
            for inner in value if isinstance(value, list | tuple) else [value]:
                if isinstance(inner, LRScheduler) and not any(inner is p for p in parts):
                    parts.append(inner)
    return parts


def _count_positions(length: int | StepCalls) -> int:
    return length.length if isinstance(length, StepCalls) else length


def _make_counter(length: int | StepCalls, positions: int) -> Callable[[int], int]:
    """Returns a function from a position to the steps that a scheduler has taken there."""
    if isinstance(length, StepCalls):
        return length.count
    return lambda position: position * length // positions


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
