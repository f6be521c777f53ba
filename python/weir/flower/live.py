"""The trainer and the rule of a run with a live ServerApp. Without one, they use copies of it."""

from __future__ import annotations

import copy
import os
import sys
from typing import Any

import numpy as np
from flwr.app import Array, ArrayRecord
from numpy.typing import NDArray

from weir._protocol.connection import explain_error
from weir._protocol.notices import UnsupportedError
from weir._protocol.seeds import seed_everything
from weir.flower.clients import Instruction, run_instruction
from weir.flower.link import Link, ServerDescription, ServerLostError
from weir.flower.metrics import warn_once
from weir.flower.model import Model
from weir.flower.project import Project
from weir.flower.replies import Arrays
from weir.flower.rounds import Result
from weir.flower.rule import StrategyRule
from weir.flower.trainer import AppTrainer, read_state, write_state
from weir.rules import Updates
from weir.trainer import Client, Report, Round, Run


class LiveTrainer(AppTrainer):
    """Trains with the instructions of the live ServerApp, and gives it the replies."""

    def setup(self, run: Run) -> None:
        self._link, self._run, self._has_copy = Link(), run, False
        self._offered: set[int | None] = set()
        self._content = b""  # of the last instruction
        self._shared: tuple[int, list[Any]] = (-1, [])  # the last version, as Flower's arrays
        self._is_on_cluster = run.kind == "cluster"
        try:
            self._server: ServerDescription = self._link.ask("describe")
        except ServerLostError:
            self._open_copy()
            return
        project = Project(run.args, run.clients, run.seed, run.hosted[0])
        os.chdir(self._server.folder)
        sys.path += [path for path in self._server.path if path not in sys.path]
        project.adopt_client_app(self._server.client_app)
        self.model_format, self.metrics = Model(self._server.initial), {}
        self.prepare(project, self._server.is_weighted_mean)
        if not project.has_client_scripts():
            self._offer_process(None)

    def work(self, client: Client, model: Arrays, round: Round) -> tuple[Arrays, Report]:
        try:
            return self._train_for_server(client, model, round)
        except ServerLostError:
            self._open_copy()
            seed_everything(round.seed)
            return super().work(client, model, round)

    def evaluate(self, model: Arrays, version: int) -> dict[str, float | None]:
        try:
            return self._ask_for_metrics(model, version, None)[0]
        except ServerLostError:
            self._open_copy()
            return super().evaluate(model, version)

    def validate(
        self, client: Client, model: Arrays, version: int
    ) -> tuple[dict[str, float | None], int]:
        try:
            return self._ask_for_metrics(model, version, client.id)
        except ServerLostError:
            self._open_copy()
            return super().validate(client, model, version)

    def _open_copy(self) -> None:
        if not self._has_copy:
            self._has_copy = True
            super().setup(self._run)

    def _offer_process(self, client: int | None) -> None:
        def run(number: int, instruction: Instruction, model: list[Any], state: bytes) -> Result:
            message = instruction.to_message(number, model)
            return run_instruction(self._project, number, message, state, self._project.seed)

        if client not in self._offered:
            self._offered.add(client)
            self._link.offer_process(client, run)

    def _ask_for_metrics(
        self, model: Arrays, version: int, client: int | None
    ) -> tuple[dict[str, float | None], int]:
        def fetch() -> Arrays:
            return self.model_format.to_flower(model)

        metrics, samples = self._link.ask("metrics", version, client, fetch=fetch)
        return metrics, samples

    def _share_model(self, arrays: Arrays, version: int) -> list[Any]:
        """Returns a model as Flower's arrays. The clients of a round share their bytes."""
        if self._shared[0] != version or not self._server.is_exact:
            self._shared = version, [Array(array) for array in arrays.values()]
        return [copy.copy(array) for array in self._shared[1]]

    def _train_for_server(
        self, client: Client, model: Arrays, round: Round
    ) -> tuple[Arrays, Report]:
        arrays = self.model_format.to_flower(model)
        instruction, state = self._link.ask(
            "instruction", client.id, round.version, fetch=lambda: arrays
        )
        if self._project.has_client_scripts():
            self._offer_process(client.id)
        if instruction is None:  # the strategy has not selected this client
            self._sizes.setdefault(client.id, 1)
            return model, Report(None, 0)
        self._content = instruction.content or self._content
        instruction = instruction._replace(content=self._content)
        shared = self._share_model(arrays, round.version) if instruction.model_records else []
        try:
            self._project.open_client(client.id)
            seed_everything(round.seed)  # an evaluation may have used the generators meanwhile
            self.reseed_secret_noise()
            message = instruction.to_message(client.id, shared)
            state = read_state(client) if state is None else state
            content, state = self._project.call_client(client.id, message, state)
            reply = self._server.reader.read_reply("train", client.id, content)
        except Exception as error:
            if not isinstance(error, UnsupportedError):
                failure = Result(None, explain_error(error)[0])
                self._link.ask("result", client.id, round.version, failure)
            raise
        trained = reply.arrays or {}
        if not self._server.reader.is_strict:
            trained = _keep_matching(trained, arrays, "a reply")
        trained = self.model_format.to_weir(trained, "a client's reply")
        for name in [] if self._server.needs_arrays else list(content.array_records):
            content[name] = ArrayRecord()
        self._link.ask("result", client.id, round.version, Result(content, state=state))
        write_state(client, state)
        return trained, self.make_report(reply)


class LiveRule(StrategyRule):
    """Has the live ServerApp's strategy aggregate."""

    def __init__(self) -> None:
        super().__init__()
        self._link = Link()
        self._model: Model | None = None

    def __call__(self, vector: NDArray[Any], updates: Updates, state: dict[str, Any]) -> Any:
        """Returns the next model.

        Args:
            vector: The model.
            updates: The window's updates.
            state: The rule's persistent state.

        """
        try:
            if self._model is None:
                server: ServerDescription = self._link.ask("describe")
                self._model, self._is_exact = Model(server.initial), server.is_exact
            format = self._model
            version = state.get("version", 0)
            bases = (version - updates.staleness).tolist()
            counted, received = list(zip(updates.client.tolist(), bases, strict=True)), None
            if not self._is_exact:
                received = [format.unflatten(vector, updates.part)]
                received += [format.unflatten(vector + d, updates.part) for d in updates.delta]
            model, attributes = self._link.ask("combine", version + 1, counted, received)
        except ServerLostError:
            return super().__call__(vector, updates, state)
        state |= {"version": version + 1} | ({"attributes": attributes} if attributes else {})
        if model is None:
            return vector
        if not _has_same_shapes(model, format.initial):
            current = format.unflatten(vector, updates.part)
            model = _keep_matching(model, current, "the strategy's result")
        return format.flatten(model, np.zeros_like(vector), updates.part, "the strategy's result")


def _has_same_shapes(arrays: Arrays, model: Arrays) -> bool:
    return {n: a.shape for n, a in arrays.items()} == {n: a.shape for n, a in model.items()}


def _keep_matching(arrays: Arrays, model: Arrays, source: str) -> Arrays:
    """Returns the model with those of the arrays that it has. The ServerApp gets them all."""
    matching = {n: a for n, a in arrays.items() if n in model and a.shape == model[n].shape}
    if not _has_same_shapes(arrays, model):
        warn_once(
            "other_arrays",
            f"{source} has other arrays than the initial model. The app gets them unchanged, but "
            "weir's model file and byte counts cover only the initial model's",
            source,
        )
    return model | matching
