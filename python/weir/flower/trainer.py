"""The trainer that passes the messages of its own copy of the ServerApp to the ClientApp."""

from __future__ import annotations

import gc
import math
from typing import Any

import numpy as np

from weir._protocol.notices import UnsupportedError
from weir._protocol.seeds import seed_everything
from weir.flower.capture import HeldServerApp
from weir.flower.metrics import (
    CENTRAL_PREFIX,
    CLIENT_PREFIX,
    RESERVED_COLUMNS,
    rank_directions,
    warn_once,
)
from weir.flower.model import Model
from weir.flower.project import Project
from weir.flower.replies import Arrays, Reply, Task
from weir.flower.schedule import Schedule, refuse_feedback, refuse_selection
from weir.trainer import Client, Report, Round, Run, Trainer

_MAX_REPORTED_METRICS = 32
_STATE_KEY = "flower"  # context.state, in Flower's own encoding


class AppTrainer(Trainer):
    """Trains and evaluates with the Flower app in the working directory."""

    def __init__(self) -> None:
        self._sizes: dict[int, int] = {}
        self._is_on_cluster = False

    def setup(self, run: Run) -> None:
        self._is_on_cluster = run.kind == "cluster"
        self.open(Project(run.args, run.clients, run.seed, run.hosted[0]))
        settings, strategy = self._project.settings, self.server.strategy
        if settings["rounds"] not in (None, strategy.rounds):
            raise UnsupportedError(
                f"the app has {strategy.rounds} rounds, but this config was derived for "
                f"{settings['rounds']}: start the run from the app's folder"
            )
        for note in self.server.notes:
            warn_once("app_note", note, note)
        self._columns = settings["metrics"] or self.find_metrics()
        self.metrics = rank_directions([*self._columns["central"], *self._columns["clients"]])
        self.prepare(self._project, strategy.is_weighted_mean())

    def prepare(self, project: Project, is_weighted_mean: bool) -> None:
        """Sets what does not depend on where the ServerApp runs.

        Args:
            project: The app.
            is_weighted_mean: Whether its strategy aggregates as FedAvg does.

        """
        self._project, self._has_open_metrics = project, project.settings["live"]
        self._has_ending = project.has_client_scripts()
        self.dtype = "float64" if self.model_format.is_float64 else "float32"
        # Flower's other strategies treat statistics like parameters, and weir would not.
        if is_weighted_mean or not project.settings["exact"]:
            self.statistics = self.model_format.find_statistics()
        if not project.has_client_scripts():
            project.open_client(0)  # the import comes before any round's seed
        self._has_secret_noise = self._is_on_cluster and any(
            type(mod).__name__ == "LocalDpMod" for mod in gc.get_objects()
        )

    def open(self, project: Project) -> None:
        """Loads the app.

        Args:
            project: The app.

        """
        self._project = project
        self.server = HeldServerApp(project)
        self.model_format = Model(self.server.strategy.initial)
        self.schedule = Schedule(self.server.strategy, project.seed)

    def find_metrics(self) -> dict[str, dict[str, str]]:
        """Evaluates the initial model, since Flower's metrics are known only from their values.

        Returns:
            For `central` and `clients`, the metric that each column of the record holds.

        """
        strategy = self.server.strategy
        central = self._evaluate_centrally(0, strategy.initial)
        central = central or self._evaluate_centrally(strategy.rounds, strategy.initial)
        columns = {CENTRAL_PREFIX * (n in RESERVED_COLUMNS) + n: n for n in central}
        taken = RESERVED_COLUMNS | columns.keys()
        return {
            "central": columns,
            "clients": {CLIENT_PREFIX * (n in taken) + n: n for n in self._find_client_metrics()},
        }

    def _find_client_metrics(self) -> list[str]:
        strategy = self.server.strategy
        handlers = self._project.open_client(self._project.local_client)._registered_funcs
        if handlers and not any(name.startswith("evaluate.") for name in handlers):
            return []
        sampled = self.schedule.instructions("evaluate", 1, strategy.initial)
        round = 1 if sampled else strategy.rounds
        sampled = self.schedule.instructions("evaluate", round, strategy.initial)
        if not sampled:
            return []
        client = Client(self._project.local_client)
        instruction = sampled.get(client.id) or next(iter(sampled.values()))
        try:
            return list(self._call("evaluate", round, client, instruction).metrics)
        except KeyError:  # the handler needs the state that training leaves
            training = self.schedule.instructions("train", 1, strategy.initial)[client.id]
            self._call("train", 1, client, training)
            return list(self._call("evaluate", round, client, instruction).metrics)

    def start(self) -> Arrays:
        return self.model_format.to_weir(self.model_format.initial, "the ServerApp")

    def samples(self, client: int) -> int | None:
        return self._sizes.get(int(client))

    def work(self, client: Client, model: Arrays, round: Round) -> tuple[Arrays, Report]:
        number = self._project.server_round(round.version + 1)
        instructions = self.schedule.instructions(
            "train", number, self.model_format.to_flower(model)
        )
        if client.id not in instructions:
            refuse_selection(self.server.strategy)
        if self._project.has_client_scripts():
            self._project.open_client(client.id)
            seed_everything(round.seed)
        self.reseed_secret_noise()
        reply = self._call("train", number, client, instructions[client.id])
        trained = self.model_format.to_weir(reply.arrays or {}, "a client's reply")
        return trained, self.make_report(reply)

    def reseed_secret_noise(self) -> None:
        """Gives LocalDpMod, which draws from numpy, another seed than the run's public one."""
        if self._has_secret_noise:
            np.random.seed()

    def make_report(self, reply: Reply) -> Report:
        """Returns the report of a round, and notes the client's size.

        Args:
            reply: The client's reply.

        """
        self._sizes[reply.client] = max(1, reply.examples)
        metrics = {name: value for name, value in reply.metrics.items() if math.isfinite(value)}
        rms, ess = metrics.pop("weir_rms", 0.0), metrics.pop("weir_ess", 0.0)
        if len(metrics) > _MAX_REPORTED_METRICS:
            warn_once(
                "too_many_metrics",
                f"metrics: only the first {_MAX_REPORTED_METRICS} of a reply are recorded",
            )
            metrics = dict(list(metrics.items())[:_MAX_REPORTED_METRICS])
        losses = [n for n in ("train_loss", "loss", *metrics) if n in metrics and "loss" in n]
        loss = metrics[losses[0]] if losses else None
        return Report(loss, reply.examples, rms=rms, ess=ess, metrics=metrics)

    def evaluate(self, model: Arrays, version: int) -> dict[str, float | None]:
        round = self._project.server_round(version)
        values = self._evaluate_centrally(round, self.model_format.to_flower(model))
        return dict.fromkeys(self.metrics) | self._to_record("central", values, round)

    def validate(
        self, client: Client, model: Arrays, version: int
    ) -> tuple[dict[str, float | None], int]:
        # weir evaluates either centrally or on the clients. For both, client 0 adds the central
        # metrics: a metric is averaged over the clients that report it.
        metrics = self.evaluate(model, version) if client.id == 0 else dict.fromkeys(self.metrics)
        examples = int(any(value is not None for value in metrics.values()))
        round = self._project.server_round(version)
        if round == 0 or not self._columns["clients"]:
            return metrics, examples
        sampled = self.schedule.instructions("evaluate", round, self.model_format.to_flower(model))
        if client.id not in sampled:
            return metrics, examples
        before = client.state.get(_STATE_KEY, np.empty(0, np.uint8))
        reply = self._call("evaluate", round, client, sampled[client.id])
        if not np.array_equal(before, client.state.get(_STATE_KEY, before)):
            warn_once(
                "state_not_kept", "context.state: changes made during evaluation are not kept"
            )
        if not reply.examples:
            return metrics, examples
        return metrics | self._to_record("clients", reply.metrics, round), reply.examples

    def _call(self, task: Task, round: int, client: Client, instruction: Any) -> Reply:
        strategy = self.server.strategy
        message = strategy.make_message(task, round, client.id, instruction)
        content, state = self._project.call_client(client.id, message, read_state(client))
        write_state(client, state)
        return strategy.reader._replace(warns=True).read_reply(task, client.id, content)

    def _end_program(self) -> None:
        if self._project.scripts is not None:
            self._project.scripts.release_clients()

    def _evaluate_centrally(self, round: int, model: Arrays) -> dict[str, float]:
        if not self._project.settings["central_evaluation"]:
            return {}
        strategy = self.server.strategy
        before = self.schedule.configure(strategy.fork(), "train", 1, model).get(0)
        metrics = strategy.evaluate(round, model)
        if self.schedule.configure(strategy.fork(), "train", 1, model).get(0) != before:
            refuse_feedback(strategy)
        return metrics

    def _to_record(self, source: str, values: Any, round: int) -> dict[str, float | None]:
        columns = self._columns[source]
        for name in values.keys() - columns.values():
            print(f"round {round}: {name} = {values[name]}")
        return {column: values.get(name) for column, name in columns.items()}


def read_state(client: Client) -> bytes:
    """Returns a client's encoded `context.state`.

    Args:
        client: The client.

    """
    return bytes(client.state.get(_STATE_KEY, b""))


def write_state(client: Client, state: bytes) -> None:
    """Stores a client's encoded `context.state`.

    Args:
        client: The client.
        state: The state.

    """
    if state or client.state:
        client.state[_STATE_KEY] = np.frombuffer(state, np.uint8)
