"""The connection of a machine's first rank to weir."""

from __future__ import annotations

import threading
from typing import Any

import torch

from weir._ddp.collectives import Collectives
from weir._ddp.job import RankJob
from weir._ddp.trial import Verdict
from weir._protocol import semantics
from weir._protocol.connection import Connection
from weir._protocol.launch import Launch, open_channels
from weir._round.ending import Ending
from weir._round.evaluation import Evaluator
from weir._round.requests import Requests
from weir._torch.binding import Module
from weir._torch.ranks import Ranks
from weir.trainer import Report


def bind_model(model: torch.nn.Module) -> Module:
    """Returns the binding of a model to weir's vector, which is the same on all ranks."""
    return Module(model, "mean", "float32", rules=semantics.NEWEST, resets=False)


class Link:
    """Describes a model, and then receives its rounds."""

    def __init__(
        self, job: RankJob, module: Module, verdict: Verdict, collectives: Collectives
    ) -> None:
        self._collectives, self._phase = collectives, "training"
        self.connection = Connection(*open_channels(Launch(has_launcher=True)))
        self.welcome = self.connection.receive()[0]
        if self.welcome["op"] == "stop":
            raise SystemExit(1)
        evaluator = Evaluator(Ranks(), module, module.index.model, None, {}, False, 1)
        self.requests = Requests(self.connection, evaluator, Ending())
        self.connection.send_description(
            module.layout,
            {},
            samples=job.counts,
            validates=True,
            timeline={"ddp": verdict._asdict()},
            follows_overlap=True,
            takes_changes=module.is_stored_exactly,
        )

    def receive_round(self) -> dict[str, Any] | None:
        """Returns the next message `work`, or None if weir has ended the run."""
        received = self.requests.wait_for_round(declines=False)
        return None if received is None else received[0]

    def send_update(self, steps: int, metrics: dict[str, Any], **fields: Any) -> None:
        """Answers the open round. One without a step counts as one step."""
        own = {"collectives": self._collectives.count}
        metrics = metrics | own | {"collective_seconds": self._collectives.seconds}
        report = Report(None, 0, steps=max(1, steps), metrics=metrics)
        self.connection.send_report(self.requests.slot, report, b"", **fields)

    def enter_phase(self, phase: str) -> None:
        """Tells weir when the script begins to validate or to train, so that it expects steps."""
        if phase != self._phase:
            self._phase = phase
            self.connection.send_phase(phase)


class PlainRound:
    """The one round of a script that keeps DDP's averaging. It only shows the script's progress."""

    def __init__(self, job: RankJob, verdict: Verdict, collectives: Collectives) -> None:
        placeholder = torch.nn.Module()
        placeholder.unused = torch.nn.Parameter(torch.zeros(1, dtype=torch.float32, device="cpu"))
        self._link = Link(job, bind_model(placeholder), verdict, collectives)
        self._verdict = verdict
        self._receiver = threading.Thread(target=self._link.receive_round, daemon=True)
        self._receiver.start()

    def show_progress(self, steps: int, phase: str) -> None:
        """Lets weir see the script's steps."""
        if not self._receiver.is_alive():
            self._link.connection.show_steps(steps, steps + 1)
            self._link.enter_phase(phase)

    def close(self, steps: int) -> None:
        """Answers the round."""
        self._receiver.join()
        metrics = {"end_position": steps, "step_seconds": self._verdict.step_seconds}
        self._link.send_update(steps, metrics)
