"""Moves a script's schedulers along the run's timeline: only forward, and by their own `step`."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from torch.optim.lr_scheduler import LRScheduler

from weir._protocol.notices import UnsupportedError, warn
from weir._script.schedulers import allow_early_steps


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
            optimizer: The torch optimiser.
            schedulers: All of its schedulers.
            by_epoch: For a library: those that it steps once in so many epochs, which weir does in
                its place. It steps all others in each iteration, unless they need a metric.

        """
        self.all = list(schedulers)
        self.is_validating = False
        """Whether the model is the global one, so that a scheduler may judge its metric."""
        self._optimizer = optimizer
        self._by_epoch = dict(by_epoch or {})
        self._pattern: list[int] | None = None  # the schedulers of one iteration, in their order
        if by_epoch is not None or not self.all:
            by_step = (s not in self._by_epoch and not _needs_metric(s) for s in self.all)
            self._pattern = [i for i, is_by_step in enumerate(by_step) if is_by_step]
        self._position = self._epochs = 0  # that the schedulers have passed
        self._calls: list[int] | None = None  # of the present iteration
        self._rates = self._read_rates()  # as weir or a scheduler has left them
        self._is_active, self._is_stepping, self._has_missed = True, False, False
        for kind in {type(scheduler) for scheduler in self.all}:
            kind.step = self._intercept(kind.step)

    @property
    def is_known(self) -> bool:
        """Whether an iteration has shown which schedulers it steps."""
        return self._pattern is not None

    def begin_iteration(self) -> None:
        """Runs before a step's first batch."""
        self._calls, self._rates = [], self._read_rates()

    def check_rates(self) -> None:
        """Refuses a rate that the script has set within an iteration, from a count of its own."""
        if self._calls is not None and not self.is_validating and self._read_rates() != self._rates:
            raise UnsupportedError(
                "weir.prepare: the script changes its learning rate within an epoch, by its own "
                "count of steps, and a machine takes only some of them: pass all schedulers to "
                "prepare, and use LambdaLR for a rate that you compute"
            )

    def end_iteration(self, *, is_skipped: bool = False, is_extra: bool = False) -> None:
        """Runs after a step and the script's calls that follow it.

        Args:
            is_skipped: Whether GradScaler has skipped the step.
            is_extra: Whether the step is not on the timeline, as that of an epoch's last batches.

        """
        self.check_rates()
        calls, self._calls = self._calls or [], None
        if is_extra:
            self.step_again(1 if calls else 0)
        elif is_skipped and not calls:  # alone, the schedule would be one step late too
            self._position += self._pattern is not None
        elif self._pattern is None:
            self._pattern = calls
        elif calls != self._pattern:
            raise UnsupportedError(
                "weir.prepare: the script steps other schedulers in some iterations than in "
                "others, and a machine takes only some of them: combine them with SequentialLR"
            )

    def move_to(self, position: int, epoch: int, *, is_validated: bool = False) -> None:
        """Makes the calls that the script alone has made before a step.

        Args:
            position: The step.
            epoch: The steps of an epoch, or 0.
            is_validated: Whether the script ends an epoch here, and so makes those calls itself.

        """
        while self._pattern is not None:
            if epoch and self._epochs < self._position // epoch:
                self._end_epoch(is_scripts=is_validated and self._epochs + 1 == position // epoch)
            elif self._position < position:
                self._position += 1
                self.step_again(1)
            else:
                break
        self._rates = self._read_rates()

    def step_again(self, count: int) -> None:
        """Repeats the calls of an iteration."""
        for index in (self._pattern or []) * count:
            self._step(self.all[index])

    def record_missed_validation(self) -> None:
        """Names the schedulers that have not seen a metric which those of other sites have."""
        self._has_missed = True
        for scheduler in filter(_needs_metric, self.all):
            _warn_of_lag(type(scheduler).__name__)

    def check_between_epochs(self) -> None:
        """Names a rate that the script sets itself, if this site has not seen all of its epochs."""
        if self._has_missed and self._read_rates() != self._rates:
            _warn_of_lag("the script's own code")

    def release(self) -> None:
        """Leaves the schedulers to the script, after the run."""
        self._is_active = False

    def state_dict(self) -> dict[str, Any]:
        """Returns how far the schedulers have come."""
        return {"pattern": self._pattern, "position": self._position, "epochs": self._epochs}

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Follows the schedulers' own `load_state_dict`."""
        self._pattern = self._pattern if state["pattern"] is None else state["pattern"]
        self._position, self._epochs = state["position"], state["epochs"]
        self._rates = self._read_rates()

    def _end_epoch(self, *, is_scripts: bool) -> None:
        self._epochs += 1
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

    def _step(self, scheduler: Any) -> None:
        with allow_early_steps(self._optimizer):
            self._pass_through(scheduler.step)

    def _pass_through(self, step: Callable[[], Any]) -> Any:
        self._is_stepping = True
        try:
            return step()
        finally:
            self._is_stepping, self._rates = False, self._read_rates()

    def _intercept(self, step: Any) -> Any:
        """Wraps a class's method. An attribute of the object would get into its `state_dict`."""

        @functools.wraps(step)
        def intercepted(scheduler: Any, *args: Any, **named: Any) -> Any:
            index = next((i for i, own in enumerate(self.all) if own is scheduler), None)
            if index is None or self._is_stepping or not self._is_active:
                return step(scheduler, *args, **named)
            if scheduler in self._by_epoch:
                return None
            if self._calls is None or (self.is_validating and index not in (self._pattern or ())):
                return self._pass_through(lambda: step(scheduler, *args, **named))
            if args or named:
                raise UnsupportedError(
                    f"weir.prepare: {type(scheduler).__name__}.step gets a value within an epoch, "
                    "which is this machine's own: step it without one, or between epochs"
                )
            self._calls.append(index)
            return None

        return intercepted

    def _read_rates(self) -> list[float]:
        return [float(group.get("lr") or 0) for group in self._optimizer.param_groups]


def _needs_metric(scheduler: Any) -> bool:
    return "metrics" in inspect.signature(scheduler.step).parameters


def _warn_of_lag(name: str) -> None:
    warn(
        "scheduler_not_caught_up",
        f"{name} sets the learning rate between epochs, and this machine has missed some: weir "
        "cannot catch up with that, so the machine may train at another rate than the others",
        name,
    )
