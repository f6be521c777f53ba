"""Keeps a script on the timeline that it has alone: docs/one-script.md#how-it-works.

A *stretch* is the script's steps between two boundaries, such as an epoch. It has one or more
rounds, and ends with the global model, which the script validates. A *dry step* has no effect. It
takes a script to its validation when there is nothing to train, or shows which schedulers it steps.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import torch

from weir._prepared.boundaries import Boundaries
from weir._prepared.requests import Request, TimelineRequests
from weir._prepared.schedulers import TimelineSchedulers
from weir._prepared.site import Site
from weir._prepared.steps import StepWatch
from weir._prepared.validations import Validations
from weir._protocol.notices import UnsupportedError, warn
from weir._script.local_decisions import sample_weights
from weir._script.losses import Losses
from weir._script.skipped_steps import SkippedSteps
from weir.cycle import Cycle
from weir.trainer import Report


@dataclass
class _Round:
    """The round that the script trains."""

    request: Request
    began: float
    taken: int = 0
    first_step_ended: float = 0.0

    @property
    def is_last_step(self) -> bool:
        return bool(self.taken + 1 >= self.request.message["steps"])

    @property
    def position(self) -> int:
        """Where the next step stands: in the middle of the script's steps that it replaces."""
        start, span = self.request.position, self.request.end - self.request.position
        return int(start + (2 * self.taken + 1) * span // (2 * self.request.message["steps"]))

    def count_step(self) -> None:
        self.taken += 1
        self.first_step_ended = self.first_step_ended or time.monotonic()

    def measure_step(self) -> float:
        """Leaves out the first of several steps, which may have started the loader's workers."""
        if self.taken == 1:
            return self.first_step_ended - self.began
        return (time.monotonic() - self.first_step_ended) / (self.taken - 1)


class Timeline:
    """Decides what a script does next. The loader and the libraries' callbacks drive it."""

    def __init__(
        self,
        site: Site,
        model: Any,
        schedulers: TimelineSchedulers,
        batches: Cycle,
        *,
        optimizer: Any,
    ) -> None:
        """Watches the optimiser. `start` begins the run."""
        self.boundaries = Boundaries(0)
        self.position = 0
        """Of the version that the script validates, or from which its stretch continues."""
        self.is_at_boundary = False
        """Whether the model is a global version, for the script to validate."""
        self.batches_per_step = 0
        self.losses = Losses()
        self.steps = StepWatch(optimizer, model, self._check_step)
        self._site, self._model, self._optimizer = site, model, optimizer
        self._schedulers, self._batches = schedulers, batches
        self._validations = Validations()
        self._skipped_steps = SkippedSteps(site.client, site.connection.send_findings)
        self._request: Request | None = None
        self._round: _Round | None = None
        self._target: int | None = None  # a position within the open stretch, before its boundary
        self._unvalidated = 0  # the end of the last round, in the kept state
        self._data_before_dry_step: dict[str, Any] | None = None
        self._validated_weights: torch.Tensor | None = None
        self._has_had_stretch = self._is_started = self._has_lost_variables = False

    def start(
        self,
        boundaries: Boundaries,
        data: Mapping[str, Any],
        keep: Sequence[Any],
        *,
        metrics: Mapping[str, str] | None = None,
        keeps_variables: bool = True,
        can_skip: bool = True,
    ) -> TimelineRequests:
        """Describes the script to weir.

        Args:
            boundaries: The script's length and boundaries.
            data: What identifies its data.
            keep: Objects that survive a restart, besides the optimiser, schedulers and batches.
            metrics: The metric that selects the best model, with its direction.
            keeps_variables: Whether they include the script's best score and patience.
            can_skip: Whether a stretch may end at a later boundary than it has begun for.

        """
        if self._is_started:
            raise UnsupportedError("weir.prepare trains once: for stages, use weir.join")
        self._is_started, self.boundaries = True, boundaries
        self._keeps_variables, self._can_skip = keeps_variables, can_skip
        own = [*self._schedulers.all, self._schedulers, self._batches, self._validations, self]
        self._requests = TimelineRequests(self._site, self._model, [self._optimizer], [*own, *keep])
        self._requests.describe({**boundaries._asdict(), **data}, metrics or {})
        self._site.exit_handler.watch_rounds(self, self._site.rules, is_unlimited=True)
        self._site.exit_handler.end_training = self.end_training
        return self._requests

    @property
    def is_over(self) -> bool:
        """Whether the run has ended. The model is then the final one."""
        return self._site.ending.is_over

    @property
    def boundary(self) -> int:
        """The position at which the open stretch ends."""
        return self.boundaries.find_next(self._target or 0)

    @property
    def is_last_step(self) -> bool:
        """Whether the present step should take the script to its boundary."""
        if self._round is None or self.steps.is_dry:
            return self.position >= self.boundary
        return self._round.is_last_step and self._round.request.end >= self.boundary

    @property
    def step(self) -> int:
        """The number of the present step, from 0. Only the last one has that before a boundary."""
        if self.is_last_step:
            return self.boundary - 1
        position = self.position if self._round is None else self._round.position
        return max(self._target or 0, min(position, self.boundary - 2))

    def begin_stretch(self) -> bool:
        """Ends a validation, and returns whether another stretch follows."""
        if self._target is not None and not self.is_at_boundary:
            return True
        self._end_validation()
        self._await_request()
        if self._request is None and self._has_had_stretch:
            self.end_training()
            return False
        if self._request is None:  # the code after the loop needs the variables of an epoch
            self.position = min(self._unvalidated or 1, self.boundaries.steps)
        is_validation_owed = self._request is None or self._is_validation_owed(self.position)
        self._open_stretch(self.position - 1 if is_validation_owed else self.position)
        return True

    def begin_step(self) -> None:
        """Runs before a step's first batch. After the run, and at a boundary, the step is dry."""
        is_training = self.begin_stretch() and self._request is not None
        if is_training and self.position < self.boundary and self._knows_iteration():
            self._round = self._round or self._begin_round()
            self._move_schedulers(self._round.position)
        else:
            if self.steps.count == 0:  # a restarted script would print its initial model's loss
                self._requests.load()
            self.steps.is_dry, self._data_before_dry_step = True, self._batches.state_dict()
        self._schedulers.begin_iteration()

    def end_iteration(self, batches: int = 1) -> None:
        """Runs after a step and its schedulers, and before `end_step`."""
        self._schedulers.end_iteration(is_skipped=self.steps.was_skipped)
        self.batches_per_step = self.batches_per_step or batches
        self.boundaries = self.boundaries.with_accumulation(self.batches_per_step)

    def begin_extra_step(self) -> None:
        """Runs before the batches that are left over at the end of an epoch."""
        self._move_schedulers(self.boundary, is_validated=True)
        self._schedulers.begin_iteration()

    def end_step(self) -> None:
        """Exchanges the model if the round is complete. The script may then be at a boundary."""
        if self.steps.is_dry or self._round is None:
            self._end_dry_step()
        else:
            self._count_step(self._round)
        if self._round is None:
            self._await_request()
            self._continue_stretch()

    def report(self, metrics: Mapping[str, float]) -> None:
        """Records the metrics of the version that the script validates."""
        if self.is_at_boundary:
            self._validations.report(metrics)
        elif self.steps.is_active:
            warn(
                "metrics_of_own_model",
                "loader.report is ignored within an epoch, where the model is this machine's own: "
                "call it after the loop over the batches",
            )

    def end_training(self) -> None:
        """Ends the whole run at the newest version, and leaves that version in the model."""
        if not self.steps.is_active:
            return
        self.steps.is_active, judged = False, self.position if self.is_at_boundary else None
        self._schedulers.release()
        self._end_validation()
        self._target = self._round = None
        while not self.is_over:
            self._await_request()
            if self._request is not None:
                self._decline_round(judged)
        is_complete = not (self._validations.has_missed or self._has_lost_variables)
        self._site.record_end(is_complete=is_complete)
        self._site.turn.acquire()

    # What ExitHandler and Kept need.

    @property
    def open_slot(self) -> int | None:
        """The slot of the request that an error fails."""
        return None if self._request is None and not self.is_over else self._requests.requests.slot

    @property
    def steps_taken(self) -> int:
        """The number of steps that this process has taken."""
        return self.steps.count

    def check_final_model(self) -> None:
        """Does nothing: a checkpoint of this script holds a global model."""

    def state_dict(self) -> dict[str, int]:
        """Returns what survives a restart."""
        return {"unvalidated": self._unvalidated, "batches_per_step": self.batches_per_step}

    def load_state_dict(self, state: Mapping[str, int]) -> None:
        """Returns to a saved state."""
        self._unvalidated = state["unvalidated"]
        self.batches_per_step = self.batches_per_step or state["batches_per_step"]
        if self.batches_per_step:
            self.boundaries = self.boundaries.with_accumulation(self.batches_per_step)

    def _check_step(self) -> None:
        if self._round is None and not self.steps.is_dry:
            raise UnsupportedError(
                "weir.prepare: the script steps its optimiser outside the loader: train within "
                "`for epoch in loader.epochs(n)`, on `for batch in loader`"
            )
        self._schedulers.check_rates()
        self._requests.exchange.check_step()

    def _knows_iteration(self) -> bool:
        """Returns whether the schedulers can be put in their place. At the start they are."""
        return self._schedulers.is_known or self.position == 0

    def _move_schedulers(self, position: int, *, is_validated: bool = False) -> None:
        epoch = 0 if self.boundaries.counts_batches else self.boundaries.epoch
        self._schedulers.move_to(position, epoch, is_validated=is_validated)

    def _await_request(self) -> None:
        """Serves weir until it has a round, or a version that the script should validate."""
        while self._request is None and (request := self._requests.receive()) is not None:
            if length := request.message.get("length"):
                self.boundaries = self.boundaries.with_length(length)
            if request.is_round or self._should_validate(request):
                self._request, self.position = request, request.position
            else:
                self._requests.send_metrics(self._validations.metrics.get(request.version, {}))

    def _should_validate(self, request: Request) -> bool:
        if request.version in self._validations.metrics or not self.steps.is_active:
            return False
        if self._target is None:
            return self._is_validation_owed(request.position)
        # weir evaluates a version between two boundaries only if the run has been stopped there.
        is_within = self._target < request.position <= self.boundary
        return is_within or (self._can_skip and request.position > self.boundary)

    def _is_validation_owed(self, position: int) -> bool:
        """Returns whether an earlier process has trained up to a boundary, and not validated it."""
        is_owed = self._validations.passed < position == self._unvalidated
        return is_owed and self.boundaries.includes(position) and not self._has_had_stretch

    def _open_stretch(self, start: int) -> None:
        """Begins or continues a stretch at a position, and notes the validations before it."""
        validations = self._validations
        if self.boundaries.find_next(validations.passed) <= start:
            validations.passed, validations.has_missed = start, True
            self._schedulers.record_missed_validation()
        has_earlier_validation = self.boundaries.find_next(0) <= start
        if not self._has_had_stretch and has_earlier_validation and not self._keeps_variables:
            self._has_lost_variables = True
            warn(
                "variables_reset",
                "a script has started in a later epoch, so its own variables, such as its best "
                "score and its patience, begin afresh on that machine. To restore them after a "
                'restart, name them: weir.prepare(..., keep=["best_loss", "patience"])',
            )
        self._target, self._has_had_stretch = start, True

    def _continue_stretch(self) -> None:
        """Decides what follows a round: another one, or a validation."""
        request = self._request
        if request is not None and self.position > self.boundary and not self._can_skip:
            raise RuntimeError(
                "this machine was away at the end of an epoch: weir starts its script again, "
                "so that it continues in the run's present epoch"
            )
        if request is None or not request.is_round:
            is_arrival = True
        else:
            is_arrival = self.position >= self.boundary and self.boundaries.includes(self.position)
        if request is not None and self.position > self.boundary:
            self._open_stretch(self.position - 1 if is_arrival else self.position)
        if is_arrival:
            self._begin_validation()

    def _begin_round(self) -> _Round:
        assert self._request is not None
        self._schedulers.check_between_epochs()
        self._requests.module.follow(self._requests.module.index.model)
        before, self._validated_weights = self._validated_weights, None
        if before is not None and not torch.equal(before, sample_weights(self._requests.module)):
            raise UnsupportedError(
                "weir.prepare: the script changes the model's weights between epochs, which the "
                "next round would undo: load a checkpoint after the loop, or use weir.join"
            )
        self._requests.load()
        self._requests.exchange.begin_steps(int(self._request.message["seed"]))
        self.losses = Losses()
        return _Round(self._request, time.monotonic())

    def _count_step(self, round: _Round) -> None:
        is_last = round.is_last_step
        round.count_step()
        self._requests.exchange.show_steps(round.taken, round.request.message["steps"])
        self._requests.held_weights.record_step(self._optimizer)
        self._skipped_steps.record_attempt(is_skipped=self.steps.was_skipped)
        if not is_last and not self._requests.exchange.is_cancelled():
            return
        metrics = {
            "lr": float(self._optimizer.param_groups[0].get("lr") or 0),
            "batches_per_step": self.batches_per_step,
            "step_seconds": round.measure_step(),
            "validation_seconds": self._validations.take_seconds() or None,
        }
        report = Report(*self.losses.summarize(), round.taken)._replace(metrics=metrics)
        self._unvalidated = round.request.end
        self._requests.send_update(round.request, report)
        self._request = self._round = None

    def _end_dry_step(self) -> None:
        self.steps.is_dry = False
        if self._data_before_dry_step is not None:
            self._batches.load_state_dict(self._data_before_dry_step)

    def _begin_validation(self) -> None:
        self._requests.load()
        if self._request is not None and self.steps.is_active:
            self._move_schedulers(self.position, is_validated=True)
        self.is_at_boundary = self._schedulers.is_validating = True
        self._validated_weights = sample_weights(self._requests.module)
        waited = self._site.turn.acquire()
        is_real = self._site.welcome["kind"] == "cluster"  # simulated sites have a folder each
        self._validations.begin(self._request and self._request.version, waited * is_real)

    def _end_validation(self) -> None:
        if not self.is_at_boundary:
            return
        self.is_at_boundary = self._schedulers.is_validating = False
        self._target = None
        self._validations.end(self.position)
        self._site.turn.release()
        if self.steps.is_active and self.position < self.boundaries.steps:
            self._requests.save_validation()  # an ending is not saved: a new process repeats it
        if self._request is not None and not self._request.is_round:
            self._requests.send_metrics(self._validations.metrics[self._request.version])
            self._request = None

    def _decline_round(self, judged: int | None) -> None:
        if self.position != judged:
            warn(
                "stopped_at_other_version",
                "a script has stopped training with another model than the newest version, so the "
                f"run ends at step {self.position}, with a model that this script has not judged",
            )
        self._requests.requests.decline_round(self._requests.requests.slot)
        self._request = None
