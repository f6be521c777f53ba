"""Moves a script's schedulers along the run's timeline: only forward, and by their own `step`."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from typing import Any

from torch.optim.lr_scheduler import LRScheduler, OneCycleLR

from weir._prepare.own_rates import OwnRates
from weir._protocol.notices import UnsupportedError, warn
from weir._torch.optimizers import allow_early_steps, shares_groups

_MAX_REMEMBERED_RATES = 4
# A schedule by steps may be one step ahead on a machine. A plateau cuts the rate by far more.
_RATE_TOLERANCE = 0.05


class TimelineSchedulers:
    """Notes which schedulers an iteration of the script steps, and makes those calls itself.

    A site takes fewer steps than the timeline has, so weir makes the calls more often than the
    script would. Calls between epochs pass through, and weir makes those of missed epochs.
    """

    def __init__(
        self,
        optimizer: Any,
        schedulers: Sequence[Any],
        by_epoch: Mapping[Any, int] | None = None,
    ) -> None:
        """Intercepts the schedulers' steps.

        Args:
            optimizer: The torch optimiser, or a list of them.
            schedulers: All of their schedulers.
            by_epoch: For a library: those that it steps once in so many epochs, which weir does in
                its place. It steps all others in each iteration, unless they need a metric.

        """
        self.all = list(schedulers)
        self.optimizers = optimizer if isinstance(optimizer, list) else [optimizer]
        self.is_validating = False
        """Whether the model is the global one, so that a scheduler may judge its metric."""
        self.is_stepping = False
        """Whether a scheduler's own code runs."""
        self.ignores_calls = False
        """Whether the script ends an epoch whose calls weir has already made."""
        self.own_rates = OwnRates(self.optimizers)
        self._by_epoch = dict(by_epoch or {})
        self._pattern: list[int] | None = None  # the schedulers of one iteration, in their order
        if by_epoch is not None or not self.all:
            by_step = (s not in self._by_epoch and not _needs_metric(s) for s in self.all)
            self._pattern = [i for i, is_by_step in enumerate(by_step) if is_by_step]
        self._position = self._epochs = 0  # that the schedulers have passed
        self._calls: list[int] | None = None  # of the present iteration
        self._early_calls: list[int] | None = None  # of validations before the first iteration
        self._later: _LaterScheduler | None = None
        self._has_missed = self._sets_own_rate = False
        self._boundary_rates: dict[int, float] = {}  # by position, of the newest validations
        self._opening_calls = _OpeningCalls()
        self._patches = ExitStack()
        for kind in {type(scheduler) for scheduler in self.all}:
            self._intercept(kind)

    @property
    def is_known(self) -> bool:
        """Whether an iteration has shown which schedulers it steps."""
        return self._pattern is not None

    def adopt_later_scheduler(self) -> None:
        """Also moves a scheduler that the script creates within its loop, as for a warm-up."""
        self._later = _LaterScheduler(self.optimizers)
        self._intercept(LRScheduler)

    def assume_resumed(self, position: int, epochs: int) -> None:
        """Notes that a script has put the schedulers at a position itself, unless weir has."""
        if self._position == self._epochs == 0 and position > 0:
            self._position, self._epochs = position, epochs

    def begin_iteration(self) -> None:
        """Runs before a step's first batch."""
        self._calls = []
        self._opening_calls.end_opening()
        self.own_rates.accept()

    def begin_dry_iteration(self) -> None:
        """Runs before an iteration that is no step of the timeline."""
        self.begin_iteration()
        if self._pattern is None:
            self._early_calls = self._early_calls or []

    def end_dry_iteration(self) -> None:
        """Drops the calls that every iteration makes. Until those are known, it holds all back."""
        calls, self._calls = self._calls or [], None
        if self._early_calls is not None:
            self._early_calls += calls
        self.own_rates.accept()

    def check_rates(self) -> None:
        """Refuses a rate that the script has set within an iteration, from a count of its own."""
        if self._calls is not None and not self.is_validating:
            self.own_rates.check()

    def end_iteration(self, *, is_skipped: Any = False, is_irregular: bool = False) -> None:
        """Runs after a step and the script's calls that follow it.

        Args:
            is_skipped: Whether GradScaler has skipped the step. A tensor is read only if needed.
            is_irregular: Whether the iteration may make other calls than the one before.

        """
        self.check_rates()
        calls, self._calls = self._calls or [], None
        if calls == self._pattern:
            return
        if not calls and is_skipped:  # alone, the schedule would be one step late too
            self._position += self._pattern is not None
        elif self._pattern is None or is_irregular or self.own_rates.is_told:
            self._learn_pattern(calls)
        else:
            raise UnsupportedError(
                "weir.prepare: the script steps other schedulers in some iterations than in "
                "others, and a machine takes only some of them: combine them with SequentialLR"
            )

    def end_rest(self, steps: int) -> None:
        """Makes the script's calls for the last batches of an epoch, which had so many steps."""
        self.check_rates()
        calls, self._calls = self._calls or [], None
        self._position += steps
        self._make_calls(calls)

    def move_to(self, position: int, epoch: int, *, is_validated: bool = False) -> None:
        """Makes the calls that the script alone has made before a step.

        Args:
            position: The step.
            epoch: The steps of an epoch, or 0.
            is_validated: Whether the script ends an epoch here, and so makes those calls itself.

        """
        while self._pattern is not None:
            if epoch and self._epochs < self._position // epoch:
                number = self._epochs + 1
                self.end_epoch(number, is_scripts=is_validated and number == position // epoch)
            elif self._position < position:
                self._position += 1
                self._make_calls(self._pattern)
            else:
                break
        self.own_rates.accept()

    def end_epoch(self, number: int, *, is_scripts: bool) -> None:
        """Makes the calls that follow an epoch, counted from 1, unless the script makes them."""
        if number <= self._epochs:
            return
        self._epochs = number
        if is_scripts:
            self._opening_calls.made.clear()
        for index, scheduler in enumerate(self.all):
            if scheduler in self._by_epoch:
                if self._epochs % self._by_epoch[scheduler] == 0:
                    self._step(scheduler)
            elif is_scripts or index in (self._pattern or ()) or _needs_metric(scheduler):
                continue
            elif isinstance(scheduler, LRScheduler):
                self._step(scheduler)
            else:
                _warn_of_lag(type(scheduler).__name__)

    def record_missed_validation(self) -> None:
        """Names the schedulers that have not seen a metric which those of other sites have."""
        self._has_missed = True
        for scheduler in filter(_needs_metric, self.all):
            _warn_of_lag(type(scheduler).__name__)

    @property
    def judged_optimizer(self) -> Any:
        """The optimiser whose rate a metric may decide."""
        return next((s.optimizer for s in self.all if _needs_metric(s)), self.optimizers[0])

    def record_boundary_rate(self, position: int) -> float | None:
        """Runs after a validation, and returns the rate if the other sites should follow it.

        A plateau's metric may be each site's own, as the training loss is. And a site that has
        missed a validation cannot repeat what the others have decided there.
        """
        has_judge = any(map(_needs_metric, self.all))
        if self.own_rates.is_in_use or (self._pattern and not has_judge):
            return None
        rates = {**self._boundary_rates, position: self._read_judged_rate()}
        self._boundary_rates = dict(sorted(rates.items())[-_MAX_REMEMBERED_RATES:])
        is_judged = has_judge or self._sets_own_rate or self.own_rates.have_changed()
        return rates[position] if is_judged and not self._has_missed else None

    def find_rate_ratio(self, rate: float, position: int) -> float | None:
        """Returns the ratio of the run's rate at a boundary to this site's, if that is known."""
        own = self._boundary_rates.get(position)
        if own is None and not self._pattern and any(map(_needs_metric, self.all)):
            own = self._read_judged_rate() if self._has_missed else None
        if not (own and rate):
            return None
        return 1.0 if abs(rate - own) <= _RATE_TOLERANCE * own else rate / own

    def _read_judged_rate(self) -> float:
        return float(self.judged_optimizer.param_groups[0].get("lr") or 0)

    def check_between_epochs(self) -> None:
        """Names a rate that the script sets itself, if this machine has not seen all epochs."""
        if self.own_rates.have_changed():
            self._sets_own_rate = True
            if self._has_missed:
                _warn_of_lag("the script's own code")

    def release(self) -> None:
        """Leaves the schedulers to the script, after the run."""
        self._patches.close()

    def state_dict(self) -> dict[str, Any]:
        """Returns how far the schedulers have come."""
        state = {
            "pattern": self._pattern,
            "position": self._position,
            "epochs": self._epochs,
            "boundary_rates": self._boundary_rates,
            "opening_calls": sorted(self._opening_calls.made),
        }
        return state | ({"later": self._later.state_dict()} if self._later else {})

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Follows the schedulers' own `load_state_dict`."""
        self._pattern = self._pattern if state["pattern"] is None else state["pattern"]
        self._position, self._epochs = state["position"], state["epochs"]
        self._boundary_rates = dict(state.get("boundary_rates", {}))
        self._opening_calls.made = set(state.get("opening_calls", ()))
        if self._later is not None:
            self._later.load_state_dict(state["later"])
        self.own_rates.accept()

    def _learn_pattern(self, calls: list[int]) -> None:
        early, self._early_calls, self._pattern = self._early_calls or [], None, calls
        self._make_calls([index for index in early if index not in calls])

    def _list_schedulers(self) -> list[Any]:
        return [*self.all, self._later and self._later.scheduler]

    def _make_calls(self, indices: Sequence[int]) -> None:
        schedulers = self._list_schedulers()
        for scheduler in (schedulers[index] for index in indices):
            # OneCycleLR fails at a step too many, and a restart may shift a count by one.
            if isinstance(scheduler, OneCycleLR) and scheduler.last_epoch >= scheduler.total_steps:
                continue
            if scheduler is not None:
                self._step(scheduler)

    def _step(self, scheduler: Any) -> None:
        with allow_early_steps(getattr(scheduler, "optimizer", self.optimizers[0])):
            self._pass_through(scheduler.step)

    def _pass_through(self, step: Callable[[], Any]) -> Any:
        self.is_stepping = True
        try:
            return step()
        finally:
            self.is_stepping = False
            self.own_rates.accept()

    def _intercept(self, kind: Any) -> None:
        """Wraps a class's method. An attribute of the object would get into its `state_dict`."""
        step = kind.step

        @functools.wraps(step)
        def intercepted(scheduler: Any, *args: Any, **named: Any) -> Any:
            call = functools.partial(step, scheduler, *args, **named)
            return call() if self.is_stepping else self._handle_call(scheduler, call)

        if "step" in vars(kind):
            self._patches.callback(setattr, kind, "step", step)
        else:
            self._patches.callback(delattr, kind, "step")
        kind.step = intercepted

    def _handle_call(self, scheduler: Any, call: functools.partial[Any]) -> Any:
        """Makes the script's call of `step`, or notes it for `move_to`."""
        index = next((i for i, own in enumerate(self._list_schedulers()) if own is scheduler), None)
        if index is None:
            if self._later is not None and self._later.is_new(scheduler):
                later = self._later
                return self._pass_through(lambda: later.adopt(scheduler, call, self._epochs))
            return call()
        has_value = len(call.args) > 1 or bool(call.keywords)
        if scheduler in self._by_epoch or (self.ignores_calls and not has_value):
            return None
        if self._calls is None and not (self.is_validating or has_value):
            return self._pass_through(call) if self._opening_calls.admit(index) else None
        if self._calls is None or self._follows_validation(index, has_value=has_value):
            return self._pass_through(call)
        if has_value:
            raise UnsupportedError(
                f"weir.prepare: {type(scheduler).__name__}.step gets a value within an epoch, "
                "which is this machine's own: step it without one, or between epochs. After a "
                "validation at every N steps, pass every=N to the loop"
            )
        self._calls.append(index)
        return None

    def _follows_validation(self, index: int, *, has_value: bool) -> bool:
        if not self.is_validating:
            return False
        return has_value if self._early_calls is not None else index not in (self._pattern or ())


class _OpeningCalls:
    """The schedulers that the script steps at the top of an epoch, before its batches.

    A script that restarts, or leaves an epoch unfinished, comes to such a line once too often:
    weir has restored that call, or has made it in place of the epoch's end.
    """

    def __init__(self) -> None:
        self.made: set[int] = set()
        """Those of the newest epoch, until the script ends an epoch itself."""
        self._new: set[int] = set()

    def admit(self, index: int) -> bool:
        """Notes a call, and returns whether it is due."""
        self._new.add(index)
        return index not in self.made

    def end_opening(self) -> None:
        """Runs before an iteration."""
        self.made |= self._new
        self._new.clear()


class _LaterScheduler:
    """The newest scheduler that the script has created after `prepare`."""

    def __init__(self, optimizers: list[Any]) -> None:
        self.scheduler: Any = None
        self._optimizers = optimizers
        self._epoch = 0  # in which it was created
        self._saved: Mapping[str, Any] | None = None  # until a new process has created it again

    def is_new(self, scheduler: Any) -> bool:
        """Returns whether a call of `step` comes from the constructor of one of the optimisers'."""
        is_own = any(shares_groups(scheduler.optimizer, own) for own in self._optimizers)
        return is_own and getattr(scheduler, "_step_count", None) == 0

    def adopt(self, scheduler: Any, first_step: Callable[[], Any], epoch: int) -> None:
        """Lets the constructor set the first rate, unless an earlier process has come further."""
        rates = [group["lr"] for group in scheduler.optimizer.param_groups]
        first_step()
        saved, self._saved = self._saved, None
        self.scheduler, self._epoch = scheduler, epoch
        if saved and (saved["type"], saved["epoch"]) == (type(scheduler).__name__, epoch):
            scheduler.load_state_dict(saved["state"])
            for group, rate in zip(scheduler.optimizer.param_groups, rates, strict=True):
                group["lr"] = rate

    def state_dict(self) -> Mapping[str, Any] | None:
        if self.scheduler is None:
            return self._saved
        name, state = type(self.scheduler).__name__, self.scheduler.state_dict()
        return {"type": name, "epoch": self._epoch, "state": state}

    def load_state_dict(self, saved: Mapping[str, Any] | None) -> None:
        if self.scheduler is None:
            self._saved = saved
        elif saved and saved["epoch"] == self._epoch:
            self.scheduler.load_state_dict(saved["state"])


def _needs_metric(scheduler: Any) -> bool:
    return "metrics" in inspect.signature(scheduler.step).parameters


def _warn_of_lag(name: str) -> None:
    warn(
        "scheduler_not_caught_up",
        f"{name} sets the learning rate between epochs, and this machine has missed some: weir "
        "cannot catch up with that, so the script's logs and checkpoints may have another rate",
        name,
    )
