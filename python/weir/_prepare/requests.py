"""A prepared script's requests from weir, its model and its kept state."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from typing import Any, NamedTuple

from weir._prepare.early_steps import EarlySteps
from weir._prepare.moments import Moments
from weir._prepare.site import Site
from weir._prepare.state080 import convert_states
from weir._round.evaluation import Evaluator
from weir._round.exchange import Exchange
from weir._round.large_state import LargeState
from weir._round.master_weights import HeldWeights
from weir._round.overlap import Overlap
from weir._round.requests import Requests
from weir._round.training_state import Kept
from weir._torch.opacus_noise import NoiseGuard
from weir._torch.unsent_tensors import describe_changes
from weir.trainer import Report

# Up to so many parameters, writing the optimiser's state costs a round little more than its syncs.
_MAX_SMALL_MODEL = 1 << 18


class Request(NamedTuple):
    """A round or a validation that has not been answered. Its slot holds a version."""

    message: dict[str, Any]
    state: bytearray

    @property
    def is_round(self) -> bool:
        """Whether the request is `work`, and not `validate`."""
        return bool(self.message["op"] == "work")

    @property
    def position(self) -> int:
        """Where the version stands on the timeline."""
        return int(self.message["spent"])

    @property
    def end(self) -> int:
        """Where the next version will stand."""
        return self.position + int(self.message.get("span", 0))

    @property
    def steps(self) -> int:
        """The steps that this machine should take in the round."""
        return int(self.message["steps"])

    @property
    def overlap(self) -> int:
        """The steps that this machine should take after it has sent the round's update."""
        return int(self.message.get("overlap", 0))

    def with_steps(self, steps: int) -> Request:
        """Returns the request with another number of steps."""
        return self._replace(message=self.message | {"steps": steps})

    @property
    def version(self) -> int:
        """The number of the version."""
        return int(self.message["version"])


class TimelineRequests:
    """Receives the requests of a script's timeline, and answers them through an `Exchange`."""

    def __init__(
        self,
        site: Site,
        model: Any,
        optimizers: Sequence[Any],
        keep: Sequence[Any],
        hooks: ExitStack,
    ) -> None:
        self._site, self._optimizers = site, list(optimizers)
        start = site.welcome.get("start")
        self.module = site.job.bind_module(model, (), start, site.rules)
        evaluator = Evaluator(site.job.ranks, self.module, model, None, {}, True, 1)
        self.requests = Requests(site.connection, evaluator, site.ending)
        self.held_weights, self.moments = HeldWeights(), Moments(optimizers)
        self.exchange_seconds = self._send_seconds = 0.0
        """The time of the last `send_update`, and of the newest `load` after it."""
        # A simulation has no time to save, and must repeat exactly after any interruption.
        local, is_real = site.welcome["local"], site.welcome["kind"] == "cluster"
        self._large_state: LargeState | None = None
        if is_real and self._is_large():
            self._large_state = LargeState(optimizers, hooks)
        saved = [self._large_state] if self._large_state else self._optimizers
        self._kept = Kept(site.job.ranks, self.module, saved, keep, convert_states)
        self._round_began = 0.0  # as if its early steps had come just before its request
        noise = NoiseGuard(site.welcome["kind"])
        self.exchange = Exchange(
            site.connection, self.requests, evaluator, noise, self._kept, has_start=bool(start)
        )
        overlap = Overlap(site.job.ranks, self.module, local)
        self.early_steps = EarlySteps(overlap, self.exchange, is_saved=not is_real)
        self._follows_overlap = bool(local.get("auto_overlap"))
        self._takes_changes = self._follows_overlap and self.early_steps.takes_changes
        if self._follows_overlap:
            self._kept.add(self.early_steps)
        self.module.frozen.warns_of_changes = False  # the client's state has them
        self._has_restored = False
        self._newest_version, self._newest_position = -1, 0

    def _is_large(self) -> bool:
        return int(self.module.layout.dim) > _MAX_SMALL_MODEL

    def describe(
        self, timeline: Mapping[str, Any], metrics: Mapping[str, str], *, has_average: bool
    ) -> None:
        """Sends the model's layout and the script's timeline."""
        self._site.connection.send_description(
            self.module.layout,
            metrics,
            samples=1,
            unweighted=True,
            validates=True,
            open_metrics=True,
            finishes=True,
            timeline=timeline,
            **({"follows_overlap": True} if self._follows_overlap else {}),
            **({"takes_changes": True} if self._takes_changes else {}),
            **self.module.describe(has_average=has_average),
        )

    def receive(self) -> Request | None:
        """Returns the next request with the state that belongs to it, or None after the run.

        An interruption ends the script, whose remaining code would take its model for the result.
        """
        received = self.requests.wait_for_round(declines=False, validates=True)
        if received is None:
            if self._site.ending.slot is None:
                if self._large_state is not None:
                    self._large_state.flush()
                raise SystemExit
            self.held_weights.begin_round()
            return None
        request = Request(*received)
        if request.is_round:
            self._round_began = time.monotonic()
            self._kept.restore(request.state, request.message.get("retain") or [])
            self._kept.warn_of_replaced_rates("Undo it, or start a new run")
            self.early_steps.expect(request.message)
            if request.message.get("tainted"):
                self.early_steps.discard()
                self.moments.forget_last_round()
        elif not self._has_restored:
            self._kept.restore(request.state, None)
        self._has_restored = True
        if request.version >= self._newest_version:
            self._newest_version, self._newest_position = request.version, request.position
        return request

    @property
    def final_position(self) -> int:
        """Where the final model stands, or 0 if no request has said so."""
        return self._newest_position if self.requests.final_version <= self._newest_version else 0

    def has_missed_versions(self, boundary: int) -> bool:
        """Returns whether the run has gone on without this process, which awaits a boundary."""
        has_gap = self.requests.final_version > self._newest_version + 1
        return has_gap or self._newest_position > boundary

    def load(self, work: Request | None = None) -> int:
        """Gives the module the version of the open request, or the final model.

        Args:
            work: The request, if its round begins now. The early steps are then added.

        Returns:
            The number of those steps.

        """
        began, count = time.monotonic(), 0
        self.module.follow(self.module.index.model)
        if work is None:
            self.early_steps.load_version()
        else:
            count, seconds = self.early_steps.carry_over(work.message)
            self._round_began -= seconds
        self.exchange_seconds = self._send_seconds and self._send_seconds + time.monotonic() - began
        return count

    def send_update(self, request: Request, report: Report, *, continues: bool) -> bool:
        """Answers a round with the trained model, and the name of the state that belongs to it.

        Args:
            request: The round.
            report: What it has measured.
            continues: Whether the round has steps left.

        Returns:
            Whether the script should take those steps now.

        """
        began = time.monotonic()
        self.exchange.store_model()
        if self._large_state is not None:
            self._large_state.record_update(request.end)
        changes = describe_changes(self.module.index.model, self.module.list_changed_unsent())
        state = self.exchange.save_state(request.message["round"], changes)
        fields = {"seconds": time.monotonic() - self._round_began} if self._follows_overlap else {}
        wants_change = continues and self._takes_changes and self.early_steps.takes_changes
        if wants_change:
            fields["continues"] = True
        self.exchange.send_update(report, state, **fields)
        if continues:
            continues = self.early_steps.begin(request.message, stays_in_module=wants_change)
        if not continues:
            self.held_weights.end_round(self._optimizers)
        self._send_seconds = time.monotonic() - began
        if self._large_state is not None:
            self._large_state.write_if_due()
        return continues

    def end_early_steps(self, count: int) -> None:
        """Runs after the steps that follow an update."""
        began = time.monotonic()
        self.exchange.end_steps()
        self.held_weights.end_round(self._optimizers)
        self.early_steps.end(count)
        if self.early_steps.needs_saving:
            self._kept.save_again()
        self._send_seconds += time.monotonic() - began

    def send_metrics(self, metrics: Mapping[str, float]) -> None:
        """Answers a validation. Without metrics, this site has no part in it."""
        self._site.connection.send_validation(self.requests.slot, metrics, int(bool(metrics)))

    def save_validation(self) -> None:
        """Adds what a validation has changed to the state of the last round."""
        self._kept.save_again()
