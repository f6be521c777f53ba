"""A prepared script's requests from weir, its model and its kept state."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import torch

from weir._prepared.site import Site
from weir._prepared.unsaved_state import UnsavedStateCheck
from weir._protocol.notices import UnsupportedError
from weir._script.evaluation import Evaluator
from weir._script.exchange import Exchange
from weir._script.master_weights import HeldWeights
from weir._script.requests import Requests
from weir._script.training_state import Kept
from weir._torch.opacus_noise import NoiseGuard
from weir.trainer import Report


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
    def version(self) -> int:
        """The number of the version."""
        return int(self.message["version"])


def _refuse_lazy_layers(model: Any) -> None:
    for name, parameter in model.named_parameters():
        if torch.nn.parameter.is_lazy(parameter):
            raise UnsupportedError(
                f"weir.prepare: {name} belongs to a lazy layer, and has no shape yet: pass one "
                "batch through the model before you build the optimiser"
            )


class TimelineRequests:
    """Receives the requests of a script's timeline, and answers them through an `Exchange`."""

    def __init__(
        self, site: Site, model: Any, optimizers: Sequence[Any], keep: Sequence[Any]
    ) -> None:
        self._site, self._optimizers = site, list(optimizers)
        start = site.welcome.get("start")
        _refuse_lazy_layers(model)
        self.module = site.job.bind_module(model, (), start, site.rules)
        evaluator = Evaluator(site.job.ranks, self.module, model, None, {}, True, 1)
        self.requests = Requests(site.connection, evaluator, site.ending)
        self.held_weights = HeldWeights()
        self.exchange_seconds = self._send_seconds = 0.0
        """The time of the last `send_update`, and of the newest `load` after it."""
        self._kept = Kept(site.job.ranks, self.module, self._optimizers, keep)
        noise = NoiseGuard(site.welcome["kind"], only_warns=True)
        self.exchange = Exchange(
            site.connection, self.requests, evaluator, noise, self._kept, has_start=bool(start)
        )
        self._unsaved_state = UnsavedStateCheck(self.module)
        self._has_restored, self._newest_version = False, -1

    def describe(self, timeline: Mapping[str, Any], metrics: Mapping[str, str]) -> None:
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
            **self.module.describe(),
        )

    def receive(self) -> Request | None:
        """Returns the next request with the state that belongs to it, or None after the run.

        An interruption ends the script, whose remaining code would take its model for the result.
        """
        received = self.requests.wait_for_round(declines=False, validates=True)
        if received is None:
            if self._site.ending.slot is None:
                raise SystemExit
            self.held_weights.begin_round()
            return None
        request = Request(*received)
        if request.is_round:
            self._kept.restore(request.state, request.message.get("retain") or [])
            self._kept.warn_of_replaced_rates("Undo it, or start a new run")
        elif not self._has_restored:
            self._kept.restore(request.state, None)
        self._has_restored, self._newest_version = True, max(self._newest_version, request.version)
        return request

    def has_missed_versions(self) -> bool:
        """Returns whether the run has gone on without this process, before its final model."""
        return self.requests.final_version > self._newest_version + 1

    def load(self) -> None:
        """Gives the module the version of the open request, or the final model."""
        began = time.monotonic()
        self.module.follow(self.module.index.model)
        self.exchange.load_version()
        self.held_weights.begin_round()
        self.exchange_seconds = self._send_seconds and self._send_seconds + time.monotonic() - began

    def send_update(self, request: Request, report: Report) -> None:
        """Answers a round with the trained model, and the name of the state that belongs to it."""
        began = time.monotonic()
        self.exchange.store_model()
        self._unsaved_state.warn_of_changes()
        self.held_weights.end_round(self._optimizers)
        self.exchange.send_update(report, self.exchange.save_state(request.message["round"]))
        self._send_seconds = time.monotonic() - began

    def send_metrics(self, metrics: Mapping[str, float]) -> None:
        """Answers a validation. Without metrics, this site has no part in it."""
        self._site.connection.send_validation(self.requests.slot, metrics, int(bool(metrics)))

    def save_validation(self) -> None:
        """Adds what a validation has changed to the state of the last round."""
        self._kept.save_again()
