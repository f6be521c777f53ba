"""The trainer, which passes the strategy's messages to the ClientApp."""

from __future__ import annotations

import gc
import math
from typing import Any

import numpy as np
from flwr.app import RecordDict
from flwr.common.serde import recorddict_from_proto, recorddict_to_proto
from flwr.proto.recorddict_pb2 import RecordDict as ProtoRecordDict

from weir.flower.capture import HeldServerApp
from weir.flower.metrics import rank_directions, warn_once
from weir.flower.model import Model
from weir.flower.project import Project
from weir.flower.schedule import Schedule, refuse_feedback, refuse_selection
from weir.flower.strategies import Arrays, Reply, Task
from weir.notices import UnsupportedError
from weir.trainer import Client, Report, Round, Run, Trainer

CLIENT_PREFIX, CENTRAL_PREFIX = "client_", "central_"

_MAX_REPORTED_METRICS = 32
_STATE_KEY = "flower"  # context.state, in Flower's own encoding
# The columns that versions.csv and clients.csv have besides the metrics.
_RESERVED_COLUMNS = frozenset(
    "version time wall updates weight staleness_mean staleness_max window_loss bytes_up bytes_down "
    "contraction error_norm samples step_cosine outer_rate in_flight client site".split()
)


class AppTrainer(Trainer):
    """Trains and evaluates with the Flower app in the working directory."""

    def setup(self, run: Run) -> None:
        self.open(Project(run.args, run.clients, run.seed, run.hosted[0]))
        settings, strategy = self._project.settings, self.server.strategy
        if settings["rounds"] not in (None, strategy.rounds):
            raise UnsupportedError(
                f"the app has {strategy.rounds} rounds, but this config was derived for "
                f"{settings['rounds']}: start the run from the app's folder"
            )
        for note in self.server.notes:
            warn_once(note)
        self._columns = settings["metrics"] or self.find_metrics()
        self.metrics = rank_directions([*self._columns["central"], *self._columns["clients"]])
        self.dtype = "float64" if self.model_format.is_float64 else "float32"
        # Flower's other strategies treat statistics like parameters, and weir would not.
        if strategy.is_weighted_mean() or not settings["exact"]:
            self.statistics = self.model_format.find_statistics()
        self._has_secret_noise = run.kind == "cluster" and any(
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
        self._sizes: dict[int, int] = {}
        project.client_app  # noqa: B018 - import it before any round is seeded

    def find_metrics(self) -> dict[str, dict[str, str]]:
        """Evaluates the initial model, since Flower's metrics are known only from their values.

        Returns:
            For `central` and `clients`, the metric that each column of the record holds.

        """
        strategy = self.server.strategy
        central = self._evaluate_centrally(0, strategy.initial)
        central = central or self._evaluate_centrally(strategy.rounds, strategy.initial)
        columns = {CENTRAL_PREFIX * (n in _RESERVED_COLUMNS) + n: n for n in central}
        taken = _RESERVED_COLUMNS | columns.keys()
        return {
            "central": columns,
            "clients": {CLIENT_PREFIX * (n in taken) + n: n for n in self._find_client_metrics()},
        }

    def _find_client_metrics(self) -> list[str]:
        strategy = self.server.strategy
        handlers = self._project.client_app._registered_funcs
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
        return self.model_format.to_weir(self.server.strategy.initial, "the ServerApp")

    def samples(self, client: int) -> int | None:
        return self._sizes.get(int(client))

    def work(self, client: Client, model: Arrays, round: Round) -> tuple[Arrays, Report]:
        number = self._project.server_round(round.version + 1)
        instructions = self.schedule.instructions(
            "train", number, self.model_format.to_flower(model)
        )
        if client.id not in instructions:
            refuse_selection(self.server.strategy)
        if self._has_secret_noise:  # the mod draws from numpy, and the run's seed is public
            np.random.seed()
        reply = self._call("train", number, client, instructions[client.id])
        self._sizes[client.id] = max(1, reply.examples)
        metrics = {name: value for name, value in reply.metrics.items() if math.isfinite(value)}
        rms, ess = metrics.pop("weir_rms", 0.0), metrics.pop("weir_ess", 0.0)
        if len(metrics) > _MAX_REPORTED_METRICS:
            warn_once(f"metrics: only the first {_MAX_REPORTED_METRICS} of a reply are recorded")
            metrics = dict(list(metrics.items())[:_MAX_REPORTED_METRICS])
        losses = [n for n in ("train_loss", "loss", *metrics) if n in metrics and "loss" in n]
        loss = metrics[losses[0]] if losses else None
        report = Report(loss, reply.examples, rms=rms, ess=ess, metrics=metrics)
        return self.model_format.to_weir(reply.arrays or {}, "a client's reply"), report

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
            warn_once("context.state: changes made during evaluation are not kept")
        if not reply.examples:
            return metrics, examples
        return metrics | self._to_record("clients", reply.metrics, round), reply.examples

    def _call(self, task: Task, round: int, client: Client, instruction: Any) -> Reply:
        strategy, state = self.server.strategy, RecordDict()
        if _STATE_KEY in client.state:
            state = recorddict_from_proto(
                ProtoRecordDict.FromString(bytes(client.state[_STATE_KEY]))
            )
        message = strategy.make_message(task, round, client.id, instruction)
        content, state = self._project.call_client(client.id, message, state)
        if state or client.state:
            encoded = recorddict_to_proto(state).SerializeToString(deterministic=True)
            client.state[_STATE_KEY] = np.frombuffer(encoded, np.uint8)
        return strategy.read_reply(task, client.id, content)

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
            warn_once(
                f"{name} is only in the trainer's log: the first evaluation lacked this metric"
            )
        return {column: values.get(name) for column, name in columns.items()}
