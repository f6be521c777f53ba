"""Turns a joined script's optimiser steps into rounds."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from weir._join.local_decisions import OwnCheckpoints
from weir._join.optimizers import Optimizers, Schedule
from weir._join.progress import Progress
from weir._join.resumption import find_first_step
from weir._join.shared_files import SavedFiles
from weir._protocol.budget import RoundBudget
from weir._protocol.checks import check
from weir._protocol.connection import Connection, stated_size
from weir._protocol.notices import UnsupportedError, warn
from weir._protocol.unread_keys import UnreadKeys
from weir._round.ending import Ending
from weir._round.evaluation import Evaluator
from weir._round.exchange import Exchange
from weir._round.losses import RoundReport
from weir._round.overlap import Overlap
from weir._round.requests import Requests
from weir._round.skipped_steps import SkippedSteps
from weir._round.training_state import Kept, record_first_round
from weir._torch.opacus_noise import NoiseGuard

_MAX_OVERDUE_STEPS = 10  # steps after a round's last one before a missing run.step() is an error


class RoundOptions(NamedTuple):
    """What the config and the script's `attach` say about rounds."""

    client: int
    local: Mapping[str, Any]
    fixed_steps: int | None
    count_samples: Callable[[], int] | None
    apply_schedule: bool | None
    optimizers: list[Any]
    keep: Sequence[Any] | None
    budget: RoundBudget | None
    has_start: bool
    has_other_clients: bool

    @property
    def has_auto_overlap(self) -> bool:
        """Whether weir chooses each overlap. It cannot for rounds of the script's own length."""
        return bool(self.local.get("auto_overlap")) and not self.fixed_steps


class Rounds:
    """Exchanges the model when a round's steps are done, with or without an overlap."""

    def __init__(
        self,
        options: RoundOptions,
        connection: Connection,
        requests: Requests,
        evaluator: Evaluator,
        ending: Ending,
        report: RoundReport,
        noise: NoiseGuard,
        unread: UnreadKeys,
    ) -> None:
        self.number = 0
        """The number of the present round."""
        self.has_finished = False
        """Whether the client has no steps left."""
        self.schedule = Schedule(options.local, options.apply_schedule)
        self.progress = Progress(options.budget)
        self._options = options
        self._connection, self._requests, self._evaluator = connection, requests, evaluator
        self._ending, self._report, self._unread = ending, report, unread
        self._ranks, self._module = evaluator.ranks, evaluator.module
        self._steps_per_round = options.fixed_steps or options.local["steps"]
        self._work: dict[str, Any] = {}  # the message that began the round
        self._is_repeating_overlap = False  # that message waits for the overlapped steps
        self._steps_at_last_call: int | None = None  # of `end_iteration`
        self._first_step: int | None = None  # known when the first step begins
        # The ranks of one job may save the same file.
        watches_files = options.has_other_clients and self._ranks.count == 1
        self._saved_files = SavedFiles() if watches_files else None
        self._checkpoints = (
            OwnCheckpoints(self._module, self._count_steps) if watches_files else None
        )
        self.skipped_steps = SkippedSteps(options.client, connection.send_findings)
        self._kept: Any = None
        self._overlap: Any = None
        if options.keep is not None:
            self._kept = Kept(self._ranks, self._module, options.optimizers, options.keep)
        if options.local.get("overlap") or options.has_auto_overlap:
            self._overlap = Overlap(self._ranks, self._module, options.local)
            if self._kept is not None:
                self._kept.add(self._overlap)
        self._exchange = Exchange(
            connection, requests, evaluator, noise, self._kept, has_start=options.has_start
        )

    @property
    def open_slot(self) -> int | None:
        """The slot of the request that an error fails. During the overlap no request is open."""
        is_requested = not self._is_overlapping() or self._is_repeating_overlap
        return self._requests.slot if is_requested else None

    @property
    def steps_taken(self) -> int:
        """The number of steps that this process has taken."""
        return self._optimizers.total_steps if self.number else 0  # `attach` may have failed

    def start(self) -> None:
        """Hooks the optimisers, and blocks until the first round."""
        self._optimizers = Optimizers(
            self._module, self.schedule, self._after_iteration, self._prepare_step
        )
        self._optimizers.attach(self._options.optimizers[0])
        self._optimizers.find_outside_parameters(self._options.optimizers)
        self.skipped_steps.watch_scalers(lambda: self._optimizers.total_steps)
        self._wait_for_round()

    def replace_optimizers(self, optimizers: list[Any], keep: Sequence[Any] | None) -> None:
        """Continues the round with the optimisers of a script that has attached again."""
        self._optimizers.attach(optimizers[0])
        if self._kept is not None:
            self._kept.replace(optimizers, keep)

    def end_iteration(self) -> None:
        """Exchanges the model, if that is due, for a script whose state is saved with it."""
        if self._kept is not None and self._optimizers.steps != self._steps_at_last_call:
            self._exchange_if_due()  # never amid gradient accumulation, when there was no new step
            self._steps_at_last_call = self._optimizers.steps
        self._prepare_step(False)

    def finish_training(self) -> None:
        """Sends the last steps, and blocks until the module holds the final model."""
        if not self._ending.is_over and self._is_overlapping():
            self._end_overlap()
        if self._ending.is_over:
            self._ending.restore()
            return
        self.has_finished = True
        if self.number == 1 and not self.steps_taken and not self._optimizers.steps:
            warn(
                "no_steps",
                f"no steps: the script of client {self._options.client} has finished without "
                "training. If it has loaded an old checkpoint, keep its checkpoints in run.folder",
            )
        if self._optimizers.steps:
            self._end_round()
        else:
            self._requests.decline_round(self._requests.slot)
        self._wait_for_round()

    def check_final_model(self) -> None:
        """Runs at the script's exit."""
        if self._checkpoints is not None:
            self._checkpoints.check_final_model()

    def has_saved_own_model(self) -> bool:
        """Runs at the exit of a script that has not called `finish`."""
        return self._checkpoints is not None and self._checkpoints.check_unfinished()

    def _count_steps(self) -> tuple[int, int]:
        return self._optimizers.steps, self._optimizers.total_steps

    def _set_training(self, is_training: bool) -> None:
        if self._checkpoints is not None:
            self._checkpoints.is_training = is_training

    def _prepare_step(self, is_counted: bool) -> None:
        """Runs before each step. An iteration's other optimisers stand where the counted one is."""
        if is_counted:
            self.progress.step = self._optimizers.steps
        if self._first_step is None:
            self._first_step = find_first_step(self._options.optimizers)
        self._exchange.check_step()
        if self._ending.owns_steps:
            self.progress.replace_own_calls()

    def _after_iteration(self) -> None:
        """Runs after each step that ends an iteration."""
        self.progress.step = self._optimizers.steps
        self.skipped_steps.record_attempt(is_skipped=False)
        if self._ending.is_over:
            self._ending.undo_step()
        elif self._kept is None:
            self._exchange_if_due()
        elif (
            self._steps_at_last_call is None
            and self._optimizers.steps > self._steps_per_round + _MAX_OVERDUE_STEPS
        ):
            raise UnsupportedError(
                "keep needs run.step(): call it after the optimisers' and schedulers' steps"
            )

    def _exchange_if_due(self) -> None:
        if self._ending.is_over:
            return
        self._exchange.show_steps(self._optimizers.steps, self._steps_per_round)
        if self._is_overlapping():
            if self._optimizers.steps >= self._overlap.steps or self._exchange.is_cancelled():
                self._end_overlap()
        elif self._optimizers.steps >= self._steps_per_round or self._exchange.is_cancelled():
            self._end_round()
            if self._overlap is not None and self._overlap.steps:
                self._begin_overlap()
            else:
                self._wait_for_round()

    def _is_overlapping(self) -> bool:
        return self._overlap is not None and self._overlap.is_active

    def _begin_overlap(self) -> None:
        """Begins the next round from the model that was sent."""
        self._overlap.begin()
        self._seed_steps(self._overlap.seed, self._overlap.lr)
        self.progress.begin_overlap(self._overlap.budget)
        self._reset_round()

    def _end_overlap(self) -> None:
        self._exchange.end_steps()
        self._find_held_weights()
        self._overlap.end()
        if self._is_repeating_overlap:
            self._is_repeating_overlap = False
            self._exchange.load_version()
            self._train_from_version()
        else:
            self._wait_for_round()

    def _end_round(self) -> None:
        """Sends the trained model, with the name of the state that belongs to it."""
        self._set_training(False)
        self._exchange.store_model()
        self._find_held_weights()
        if self._saved_files is not None:
            self._saved_files.check()
        loss, samples = self._ranks.average_loss(*self._report.losses.summarize())
        more: dict[str, Any] = {"last": True} if self.has_finished else {}
        if self._first_step and self._kept is None:
            more["first_step"] = self._first_step
        if self._options.count_samples:
            more["own"] = self._evaluator.weight = stated_size(self._options.count_samples())
        if self._overlap is not None and not self._exchange.is_cancelled():
            self._overlap.record_sent(self._work)
            if budget := self.progress.budget:
                self._overlap.budget = budget.after(self._optimizers.steps)
        self._require_kept_optimizers()
        state = self._exchange.save_state(self.number)
        if self._overlap is not None:
            more["seconds"] = self._overlap.measure_round()
        if not self._exchange.is_cancelled_here():
            self._unread.end_round()
        if self.progress.budget and self._optimizers.last_rate is not None:
            self._report.add_rate(float(self._optimizers.last_rate))
        steps = self._optimizers.steps
        report = self._report.report._replace(loss=loss, samples=samples, steps=steps)
        self._exchange.send_update(report, state, **more)

    def _find_held_weights(self) -> None:
        self._optimizers.held_weights.end_round(self._optimizers.list_active())

    def _require_kept_optimizers(self) -> None:
        if self._kept is None:
            return
        if others := self._optimizers.find_others(self._kept.objects):
            raise UnsupportedError(
                f"keep lacks an optimiser ({type(others[0]).__name__}) that trains the model: "
                "pass a list of all optimisers to attach"
            )

    def _wait_for_round(self) -> None:
        self._set_training(False)
        if work := self._requests.wait_for_round(declines=self.has_finished):
            self._begin_round(*work)
            return
        if self._saved_files is not None:
            self._saved_files.stop()
        if self._ending.slot is None:  # the remaining code would take its model for the result
            raise SystemExit
        if self._checkpoints is not None:
            self._checkpoints.record_final_model()
        self._optimizers.held_weights.begin_round()

    def _begin_round(self, message: dict[str, Any], state: bytearray) -> None:
        self._work = message
        self._exchange.load_version()
        is_restored = False
        if self._kept is not None:
            if self.number == 0:
                self._kept.prepare_first_round(state)
            is_restored = self._kept.restore(state, message.get("retain") or [])
        elif self.number == 0 and self._connection.wire is not None:
            self._warn_if_restarted(message["round"])
        self.number = message["round"]
        self._steps_per_round = (
            self._options.fixed_steps or message.get("steps") or self._options.local["steps"]
        )
        if is_restored and self._overlap is not None and self._overlap.steps:
            self._is_repeating_overlap = True
            self._overlap.rewind()
            self._begin_overlap()
        else:
            self._train_from_version()
        if self._kept is not None:
            self._kept.warn_of_replaced_rates()

    @check
    def _warn_if_restarted(self, round: int) -> None:
        """Warns, in a process's first round, if an earlier process had state that is now lost."""
        if record_first_round(round) < round:
            warn(
                "keep_not_set",
                f"keep is not set, and the script of client {self._options.client} has started at "
                f"round {round} with a new optimiser, schedule and data position, unless it has "
                "loaded a checkpoint itself. To restore them after a restart, pass keep to attach "
                "or to the callback",
            )

    def _train_from_version(self) -> None:
        """Begins the round, or its rest after the overlap, from the version in the module."""
        if self._overlap is None or not self._overlap.carry_over():
            self._reset_round()
        self._optimizers.held_weights.begin_round()
        self._seed_steps(int(self._work["seed"]), self._work.get("lr"))
        self.progress.begin_round(self._work, self._optimizers.steps)

    def _seed_steps(self, seed: int, lr: float | None) -> None:
        """Sets the random generators and the scheduled learning rate for the next steps."""
        self._exchange.begin_steps(seed)
        self.schedule.begin_round(lr)
        self._set_training(True)

    def _reset_round(self) -> None:
        self._optimizers.steps = 0
        self._report.reset()
