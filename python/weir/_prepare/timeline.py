"""Keeps a script on the timeline that it has alone: docs/one-script-reference.md#how-it-works.

A *stretch* is the script's steps between two boundaries, such as an epoch. It has one or more
rounds, and ends with the global model, which the script validates. A *dry step* has no effect. It
takes a script to its validation when there is nothing to train, or shows which schedulers it steps.
"""

from __future__ import annotations

import enum
import os
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Any

from weir._prepare.average import MovingAverage
from weir._prepare.boundaries import Boundaries
from weir._prepare.counters import Counters
from weir._prepare.data import SiteBatches, rewind_batches
from weir._prepare.habits import LaterStage, advise_on_own_model
from weir._prepare.placement import Placement
from weir._prepare.rate_factor import RateFactor, can_raise_rate, has_plain_rate
from weir._prepare.refusals import check_training, find_accountants
from weir._prepare.requests import Request, TimelineRequests
from weir._prepare.running_statistics import RunningStatistics
from weir._prepare.schedulers import TimelineSchedulers
from weir._prepare.site import Site
from weir._prepare.step_timer import StepTimer
from weir._prepare.steps import StepWatch
from weir._prepare.validated_weights import ValidatedWeights
from weir._prepare.validations import Validations
from weir._prepare.variables import CarriedVariables
from weir._protocol.notices import UnsupportedError, warn
from weir._round.copies import UnnamedAverages
from weir._round.losses import Losses
from weir._round.skipped_steps import SkippedSteps
from weir._torch.optimizers import find_inner_optimizer
from weir.machines import _count_machines
from weir.trainer import Report

# After this share of the run, a refusal lets the training finish, and fails the command then.
_MAX_REFUSED_SHARE = 1 / 3


def _read_write_time(file: str) -> int:
    return os.stat(file).st_mtime_ns if os.path.isfile(file) else 0


class _Phase(enum.Enum):
    BETWEEN_STRETCHES = enum.auto()
    TRAINING = enum.auto()
    VALIDATING = enum.auto()
    ENDED = enum.auto()


@dataclass
class _Round:
    """The round that the script trains."""

    request: Request
    planned: int
    """The steps to take, with those that follow the update."""
    early: int
    """The steps of the last round that count for this one's update."""
    first_count: int
    """The optimiser's steps in this process before the round."""
    steps: int = 0
    batches: int = 0
    sent_after: int | None = None
    """The steps before the update, once it is sent."""

    def count_steps(self, unit: float) -> int:
        """Returns the steps so far, in those of the timeline."""
        return max(1, min(self.planned, round(self.batches / unit)))

    def is_update_due(self, unit: float) -> bool:
        """Returns whether only the steps that follow the update are left."""
        overlap = self.request.overlap
        return overlap > 0 and self.count_steps(unit) >= self.planned - overlap


class Timeline:
    """Decides what a script does next. The loader and the libraries' callbacks drive it."""

    def __init__(
        self,
        site: Site,
        model: Any,
        schedulers: TimelineSchedulers,
        batches: SiteBatches,
        averages: Sequence[MovingAverage] = (),
    ) -> None:
        """Watches the optimisers. `start` begins the run."""
        check_training(model, schedulers.optimizers)
        self.boundaries = Boundaries(0)
        self.position = 0
        """Of the version that the script validates, or from which its stretch continues."""
        self.batches_per_step = 0
        self.losses = Losses()
        self.hooks = ExitStack()
        """Removes what weir has installed in torch, at the end of training."""
        self.hooks.callback(schedulers.release)
        self.hooks.callback(batches.leave_loader)
        self.hooks.callback(batches.first_inputs.stop_watching)
        self.steps = StepWatch(schedulers.optimizers, model, self._check_step, self.hooks)
        self._stepped = [find_inner_optimizer(optimizer) for optimizer in schedulers.optimizers]
        self._rate_factor = RateFactor(self._stepped, self.hooks)
        self._rate_ratio: RateFactor | None = None  # once this site has another rate than the run
        self._timer = StepTimer(model)
        self._statistics = RunningStatistics(model)
        self._counters = Counters(model)
        self._site, self._model, self._schedulers = site, model, schedulers
        self._batches, self._averages = batches, averages
        self._validations = Validations()
        self._skipped_steps = SkippedSteps(site.client, site.connection.send_findings)
        self._phase = _Phase.BETWEEN_STRETCHES
        self._stated = self.boundaries  # as this process has described them
        self._request: Request | None = None
        self._round: _Round | None = None
        self._target = 0  # a position within the open stretch, before its boundary
        self._unvalidated = 0  # the end of the last round, in the kept state
        self._data_before_dry_step: dict[str, Any] | None = None
        self._judged_rate: dict[str, float] = {}  # until the next update reports it
        self._has_had_stretch = self._has_had_round = False
        self._late_refusals: dict[str, tuple[str, int]] = {}  # by file: the text, and its time
        self._accountants = find_accountants()

    def start(
        self,
        boundaries: Boundaries,
        data: Mapping[str, Any],
        keep: Sequence[Any],
        placement: Placement,
        *,
        metrics: Mapping[str, str] | None = None,
        variables: CarriedVariables | None = None,
        can_skip: bool = True,
    ) -> TimelineRequests:
        """Describes the script to weir.

        Args:
            boundaries: The script's length and boundaries.
            data: What identifies its data.
            keep: Objects that survive a restart, besides the optimisers, schedulers and batches.
            placement: Decides for which steps of the script this machine's steps stand.
            metrics: The metric that selects the best model, with its direction.
            variables: Those of the script's own loop.
            can_skip: Whether a stretch may end at a later boundary than it has begun for.

        """
        if self._stated.steps:
            raise UnsupportedError("weir.prepare trains once: for stages, use weir.join")
        self._stated = self.boundaries = boundaries
        self._placement = placement
        self._variables, self._can_skip = variables, can_skip
        schedulers = self._schedulers
        own = [*schedulers.all, schedulers, self._batches, self._validations, self, *self._averages]
        self._requests = TimelineRequests(
            self._site, self._model, schedulers.optimizers, [*own, *keep], self.hooks
        )
        self.validated_weights = ValidatedWeights(
            self._requests.module, self._requests.exchange.load_version
        )
        self._unnamed_averages = UnnamedAverages(
            self._requests.module, [*schedulers.optimizers, *self._stepped]
        )
        fixed = {} if all(map(can_raise_rate, self._stepped)) else {"fixed_rate": True}
        timeline = {**boundaries.describe(), **data, **fixed}
        self._requests.describe(timeline, metrics or {}, has_average=bool(self._averages))
        self._site.exit_handler.watch_rounds(self, is_unlimited=True)
        self._site.exit_handler.end_training = self.end_training
        return self._requests

    @property
    def is_over(self) -> bool:
        """Whether the run has ended. The model is then the final one."""
        return self._site.ending.is_over

    @property
    def has_ended(self) -> bool:
        """Whether the script has left its training, so that its steps are its own."""
        return self._phase is _Phase.ENDED

    @property
    def is_at_boundary(self) -> bool:
        """Whether the model is a global version, for the script to validate."""
        return self._phase is _Phase.VALIDATING

    @property
    def boundary(self) -> int:
        """The position at which the open stretch ends."""
        return self.boundaries.find_next(self._target)

    @property
    def is_last_step(self) -> bool:
        """Whether the present step should take the script to its boundary."""
        if self._round is None or self.steps.is_dry:
            return self.position >= self.boundary
        return self._placement.is_last_step and self._round.request.end >= self.boundary

    @property
    def step(self) -> int:
        """The number of the present step, from 0. Only the last one has that before a boundary."""
        if self.is_last_step:
            return self.boundary - 1
        position = self.position if self._round is None else self._placement.position
        return max(self._target, min(position, self.boundary - 2))

    def begin_stretch(self) -> bool:
        """Ends a validation, and returns whether another stretch follows."""
        if self._phase in (_Phase.TRAINING, _Phase.ENDED):
            return not self.has_ended
        self._end_validation()
        self._await_request()
        if self._request is None and self._has_had_stretch:
            self.end_training()
            return False
        if self._request is None:  # the code after the loop needs the variables of an epoch
            may_be_behind = self._site.welcome.get("asynchronous")
            reached = self._requests.final_position if may_be_behind else self._unvalidated
            self.position = min(reached or self.boundaries.steps, self.boundaries.steps)
        is_validation_owed = self._request is None or self._is_validation_owed(self.position)
        self._open_stretch(self.position - 1 if is_validation_owed else self.position)
        return True

    def begin_step(self) -> None:
        """Runs before a step's first batch. After the run, and at a boundary, the step is dry."""
        is_training = self.begin_stretch() and self._request is not None
        if is_training and self.position < self.boundary and self._knows_iteration():
            self._round = self._round or self._begin_round()
            self._placement.begin_step(self.boundaries)
            self._enter_epoch()
            self._observe_averages()  # a library updates them after `end_step`
        else:
            if self.steps.count == 0:  # a restarted script would print its initial model's loss
                self.show_version()
            self.steps.is_dry, self._data_before_dry_step = True, self._batches.state_dict()
        self._schedulers.begin_iteration()
        self._batches.first_inputs.begin_step()

    def show_version(self) -> None:
        """Gives the script the version of the open request, before the round's first step."""
        self._load_version()
        self.validated_weights.forget()
        # The script may open a loader of its own, and so shuffle.
        if self._request is not None and self._request.is_round:
            self._requests.exchange.begin_steps(int(self._request.message["seed"]) ^ 1)

    def end_iteration(self, *, is_irregular: bool = False, is_skipped: bool = False) -> None:
        """Runs after a step and its schedulers, and before `end_step`.

        Args:
            is_irregular: Whether the iteration may step other schedulers than the one before.
            is_skipped: Whether the script has left out the optimiser's step.

        """
        is_skipped = is_skipped or self.steps.overflow
        self._schedulers.end_iteration(is_skipped=is_skipped, is_irregular=is_irregular)

    def set_step_size(self, batches: int) -> None:
        """Converts a timeline that counts batches, unless weir has said how long the run is."""
        self.batches_per_step = self.batches_per_step or batches
        self.boundaries = self.boundaries.with_accumulation(self.batches_per_step)

    def end_step(self) -> None:
        """Exchanges the model if the round is complete. The script may then be at a boundary."""
        self._batches.first_inputs.end_step()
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
        elif self.has_ended:
            self._site.record_final(metrics)
        elif self._round is not None and not self.steps.is_dry and self._has_stepped(self._round):
            self.refuse_own_model("calls loader.report")

    def refuse_own_model(self, action: str, advice: str = "", file: str = "") -> None:
        """Stops a script that takes this machine's model for the run's. One machine has that."""
        if _count_machines() == 1:
            return
        text = (
            f"weir.prepare: the script {action} within a round, where the model is this machine's "
            f"own. {advice or advise_on_own_model(self.boundaries.intervals, file)}"
        )
        if self.position <= _MAX_REFUSED_SHARE * self.boundaries.steps:
            raise UnsupportedError(text)
        if not file and file not in self._late_refusals:
            warn("own_model", text)
        self._late_refusals[file] = text, _read_write_time(file)

    def note_judgement(self, *, is_save: bool) -> None:
        """Runs when the script evaluates or saves a model outside of its steps."""
        if not self.has_ended:
            self._validations.judges |= self.steps.count > 0 or self.position > 0
            self._validations.has_overwritten |= is_save and self._validations.is_incomplete
        elif is_save:
            self._site.record_save()

    def leave_round(self) -> None:
        """Runs after a `break` amid the steps. It sends them, and shows the global model."""
        if self._phase is not _Phase.TRAINING:
            return
        round, self.steps.is_dry = self._round, False
        self._schedulers.end_dry_iteration()
        if round is not None and self._has_stepped(round):
            round.steps, round.batches = round.steps + 1, round.batches + 1
            self._timer.count_step(1)
            self._exchange_if_due(round, is_complete=True)
            self._request = None
        self._round = None
        self._await_request()
        self._begin_validation()

    def end_training(self) -> None:
        """Ends the whole run at the newest version, and leaves that version in the model."""
        if self.has_ended:
            return
        self.hooks.close()
        self._end_validation(is_last=True)
        self._phase, self._target, self._round = _Phase.ENDED, 0, None
        while not self.is_over:
            self._await_request()
            if self._request is not None:
                self._requests.requests.decline_round(self._requests.requests.slot)
                self._request = None
        validations = self._validations
        if validations.has_lost_variables and self._variables is not None:
            validations.has_lost_variables = self._variables.has_changes()  # or it carries none
        self._site.record_end(is_complete=not validations.is_incomplete, judges=validations.judges)
        if validations.has_overwritten:
            self._site.record_save()
        self._site.connection.send_phase("saving")
        self._site.turn.acquire()
        Site.later_stage = LaterStage(self._model, self._site.connection.send_findings)

    # What ExitHandler and Kept need.

    @property
    def open_slot(self) -> int | None:
        """The slot of the request that an error fails."""
        is_sent = self._round is not None and self._round.sent_after is not None
        is_open = self.is_over or (self._request is not None and not is_sent)
        return self._requests.requests.slot if is_open else None

    @property
    def steps_taken(self) -> int:
        """The number of steps that this process has taken."""
        return self.steps.count

    def check_final_model(self) -> None:
        """Fails the command for a machine's own model, unless a later save has replaced it."""
        for file, (text, written) in self._late_refusals.items():
            if file and _read_write_time(file) == written:
                warn("own_model", text)
        self._site.connection.send_findings()

    def state_dict(self) -> dict[str, Any]:
        """Returns what survives a restart."""
        state: dict[str, Any] = {"unvalidated": self._unvalidated}
        if not self.boundaries.counts_batches:
            state["length"] = self.boundaries.steps, self.boundaries.epoch
        if self._variables is not None:
            state["variables"] = self._variables.state_dict()
        state["late_refusals"] = self._late_refusals
        state["accountants"] = [accountant.state_dict() for accountant in self._accountants]
        return state | {"batches_per_step": self.batches_per_step}

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Returns to a saved state."""
        self._unvalidated = state["unvalidated"]
        self._late_refusals = state.get("late_refusals", {}) | self._late_refusals
        if "length" in state and self.boundaries == self._stated:
            self.boundaries = self._stated.with_length(*state["length"])
        if state["batches_per_step"]:
            self.set_step_size(state["batches_per_step"])
        if self._has_had_stretch:  # a round has not counted, and this process has lost nothing
            return
        for accountant, saved in zip(self._accountants, state.get("accountants", ()), strict=False):
            accountant.history = saved["history"]
        if self._variables is not None:
            saved = state.get("variables")  # releases up to 0.9.0 have saved none
            is_restored = saved and self._variables.restore(saved)
            if not is_restored and (saved or self._validations.passed > 0):
                self._validations.has_lost_variables = True
                self._validations.judges |= bool(saved)

    def _has_stepped(self, round: _Round) -> bool:
        return self.steps.count > round.first_count

    def _check_step(self) -> None:
        if self._round is None and not self.steps.is_dry:
            raise UnsupportedError(
                "weir.prepare: the script steps its optimiser outside the loader: train within "
                "`for epoch in loader.epochs(n)`, on `for batch in loader`. If a wrapper reads "
                "batches ahead, give prepare that wrapper, or remove it"
            )
        if _count_machines() > 1:
            self._counters.check_step()
        self._schedulers.check_rates()
        self._requests.exchange.check_step()

    def _knows_iteration(self) -> bool:
        """Returns whether the schedulers can be put in their place. At the start they are."""
        return self._schedulers.is_known or self.position == 0

    def _enter_epoch(self) -> None:
        if self.boundaries.epoch:
            epoch = self.position // self.boundaries.epoch
            self._batches.enter_epoch(self.boundaries.first + epoch)

    def _await_request(self) -> None:
        """Serves weir until it has a round, or a version that the script should validate."""
        while self._request is None and (request := self._requests.receive()) is not None:
            if length := request.message.get("length"):
                self.boundaries = self._stated.with_length(length, request.message.get("epoch", 0))
            if request.is_round or self._should_validate(request):
                self._request, self.position = request, request.position
            else:
                self._requests.send_metrics(self._validations.metrics.get(request.version, {}))

    def _should_validate(self, request: Request) -> bool:
        if request.version in self._validations.metrics or self.has_ended:
            return False
        if self._phase is _Phase.BETWEEN_STRETCHES:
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
        self._phase, self._target, self._has_had_stretch = _Phase.TRAINING, start, True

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
        if self._is_epoch_repeated():  # its first lines may have cut the rate a second time
            self._schedulers.own_rates.undo_change()
        self._schedulers.check_between_epochs()
        module = self._requests.module
        module.follow(module.index.model)
        self.validated_weights.end_validation()
        request = self._request
        planned = max(1, request.steps - self._requests.early_steps.count) + request.overlap
        self._placement.begin_round(request.with_steps(planned), self.boundaries)
        early = self._load_version(request)
        self._requests.exchange.begin_steps(int(self._request.message["seed"]))
        self._rate_factor.begin_round(self._request.message.get("rate_factor", 1.0))
        self._follow_judged_rate(request.message)
        self._statistics.begin_round()
        self._timer.begin_round()
        self._has_had_round = True
        return _Round(request, planned, early, self.steps.count)

    def _is_epoch_repeated(self) -> bool:
        """Returns whether this process begins within an epoch in which an earlier one trained."""
        epoch, reached = self.boundaries.epoch, self._unvalidated
        is_within = bool(epoch) and reached > self.position - self.position % epoch
        return is_within and not self._has_had_round

    def _follow_judged_rate(self, message: Mapping[str, Any]) -> None:
        judged = message.get("judged_rate", 0), message.get("judged_position", 0)
        ratio = self._schedulers.find_rate_ratio(*judged)
        if self._rate_ratio is None and ratio not in (None, 1):
            optimizer = find_inner_optimizer(self._schedulers.judged_optimizer)
            self._rate_ratio = RateFactor([optimizer], self.hooks, has_plain_rate)
        if self._rate_ratio is not None:
            self._rate_ratio.begin_round(ratio or self._rate_ratio.value)

    def _load_version(self, work: Request | None = None) -> int:
        """Returns the number of the early steps that it has added to the version of a round."""
        self._observe_averages()
        early = self._requests.load(work)
        for average in self._averages:
            average.move_to(self._placement.version_steps)
        self._requests.held_weights.begin_round()
        return early

    def _observe_averages(self, steps: int = 0) -> None:
        for average in self._averages:
            average.observe(steps)

    def _count_step(self, round: _Round) -> None:
        placement, exchange = self._placement, self._requests.exchange
        round.steps, round.batches = round.steps + 1, round.batches + placement.last_size
        self._timer.count_step(placement.last_size)
        exchange.show_steps(round.count_steps(placement.unit), round.planned)
        self._requests.held_weights.record_step(self._schedulers.optimizers[-1])
        self._skipped_steps.record_overflow(self.steps.overflow)
        self._observe_averages(steps=1)
        is_watched = not self._averages and _count_machines() > 1
        if is_watched and round.sent_after is None:  # later, weir's own copies move too
            self._unnamed_averages.observe()
        if self._exchange_if_due(round, is_complete=placement.end_step()):
            self._request = self._round = None

    def _exchange_if_due(self, round: _Round, *, is_complete: bool) -> bool:
        """Sends the update or ends the steps after it, and returns whether the round is over."""
        requests, unit = self._requests, self._placement.unit
        is_cancelled = requests.exchange.is_cancelled()
        if round.sent_after is None:
            is_over = is_complete or is_cancelled
            is_due = is_over or round.is_update_due(unit)
            return is_due and not self._send_update(round, continues=not is_over)
        if is_complete or (is_cancelled and not requests.early_steps.is_saved):
            self._timer.end_round(round.steps)
            requests.end_early_steps(max(1, round.count_steps(unit) - round.sent_after))
            return True
        return False

    def _send_update(self, round: _Round, *, continues: bool) -> bool:
        """Returns whether the round's remaining steps follow."""
        placement, batches = self._placement, self._batches
        self._skipped_steps.read_overflows()
        if self._unnamed_averages.end_round():
            raise UnsupportedError(
                "weir.prepare: the script keeps a moving average of its weights, which would "
                "follow only this machine's steps, and so lag. In your own loop, name it: "
                "weir.prepare(..., ema=the_average). If each machine is meant to have its own, as "
                "for a target network, add weir.per_machine(the_average)"
            )
        self.set_step_size(int(placement.unit))
        metrics = {
            "lr": float(self._schedulers.optimizers[0].param_groups[0].get("lr") or 0),
            "end_position": round.request.end,
            "batches_per_step": self.batches_per_step,
            "step_seconds": self._timer.end_round(round.steps) * placement.unit,
            "validation_seconds": self._validations.take_seconds() or None,
            "exchange_seconds": self._requests.exchange_seconds or None,
        }
        if gradient_rms := self._requests.moments.measure():
            metrics["gradient_rms"] = gradient_rms
        if checksum := batches.first_inputs.take_checksum():
            metrics["first_batches"] = checksum
        metrics, self._judged_rate = metrics | self._judged_rate, {}
        round.sent_after, self._unvalidated = round.count_steps(placement.unit), round.request.end
        span = round.request.end - round.request.position
        self._statistics.extrapolate_to_timeline(span / round.sent_after)
        steps = round.early + round.sent_after
        # Layers may start from the first batch, so the first version is one machine's model.
        if round.request.version == 0 and self._site.client > 0:
            self._requests.exchange.end_steps()
            self._requests.held_weights.end_round(self._schedulers.optimizers)
            self._load_version()
            steps = 0
        if self._variables is not None and round.request.end < self.boundary:
            self._variables.record_round(round.request.end)
        report = Report(*self.losses.summarize(), steps, metrics=metrics)
        continues = self._requests.send_update(round.request, report, continues=continues)
        self.losses = Losses()
        self._timer.skip_pause()
        return continues

    def _end_dry_step(self) -> None:
        self.steps.is_dry = False
        if self._data_before_dry_step is not None:
            rewind_batches(self._batches, self._data_before_dry_step)
        self._data_before_dry_step = None

    def _begin_validation(self) -> None:
        if self._request is not None:
            self._placement.arrive(self.position, self.boundaries)
        elif self._requests.has_missed_versions(self.boundary):
            self._validations.has_missed = True
        self._requests.early_steps.discard()
        self._load_version()
        self._phase, self._schedulers.is_validating = _Phase.VALIDATING, True
        self.validated_weights.begin_validation()
        self._site.connection.send_phase("validating")
        waited = self._site.turn.acquire()
        is_real = self._site.welcome["kind"] == "cluster"  # simulated sites have a folder each
        self._validations.begin(self._request and self._request.version, waited * is_real)

    def _end_validation(self, *, is_last: bool = False) -> None:
        if not self.is_at_boundary:
            return
        self._phase, self._schedulers.is_validating = _Phase.BETWEEN_STRETCHES, False
        self._target = 0
        self._validations.end(self.position)
        if rate := self._schedulers.record_boundary_rate(self.position):
            self._judged_rate = {"judged_rate": rate, "judged_position": self.position}
        self._site.turn.release()
        self._site.connection.send_phase("training")
        if not is_last and self.position < self.boundaries.steps:
            if self._variables is not None:
                self._variables.record(self.position)
            self._requests.save_validation()  # an ending is not saved: a new process repeats it
        if self._request is not None and not self._request.is_round:
            self._requests.send_metrics(self._validations.metrics[self._request.version])
            self._request = None
