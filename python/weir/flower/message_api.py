"""The strategies of Flower's Message API."""

from __future__ import annotations

import copy
from collections.abc import Callable, Mapping
from typing import Any

from flwr.app import ConfigRecord, Message, RecordDict
from flwr.serverapp.strategy import FedAvg, Result

from weir._protocol.notices import UnsupportedError
from weir.flower.metrics import RecordedMetrics, from_columns, to_columns
from weir.flower.project import FIRST_NODE
from weir.flower.replies import (
    FLAG_PREFIX,
    NUMBER_PREFIX,
    Arrays,
    Reply,
    ReplyReader,
    RoundMetrics,
    Task,
    from_record,
    to_record,
)
from weir.flower.strategies import ServerStrategy


class MessageStrategy(ServerStrategy):
    """A strategy of the Message API."""

    task_name = "train"

    def __init__(self, start: Mapping[str, Any], make_grid: Callable[[], Any]) -> None:
        """Wraps a call of `Strategy.start`.

        Args:
            start: The arguments of the call, by name.
            make_grid: Returns a grid with the run's clients.

        """
        self.strategy, self.rounds = start["self"], start["num_rounds"]
        if self.name.startswith("FedXgb"):
            raise UnsupportedError(f"tree models ({self.name}) are not supported: use Flower")
        self.initial = from_record(start["initial_arrays"])
        self.train_config = start["train_config"] or ConfigRecord()
        self.evaluate_config = start["evaluate_config"] or ConfigRecord()
        self._evaluate_fn, self._make_grid = start["evaluate_fn"], make_grid
        self._innermost = list(self.layers())[-1]
        self._weight_key = getattr(self._innermost, "weighted_by_key", "num-examples")
        self.reader = ReplyReader(self._weight_key, isinstance(self._innermost, FedAvg))

    def is_weighted_mean(self) -> bool:
        return type(self.strategy).aggregate_train is FedAvg.aggregate_train

    def configure(self, task: Task, round: int, model: Arrays) -> dict[int, Any]:
        method = getattr(self.strategy, f"configure_{task}")
        config = self.train_config if task == "train" else self.evaluate_config
        instructions = {}
        for message in method(round, to_record(model), config, self._make_grid()):
            client = message.metadata.dst_node_id - FIRST_NODE
            if client in instructions:
                raise UnsupportedError(f"{self.name} sends a client several messages in a round")
            instructions[client] = (message.metadata.message_type, message.content)
        return instructions

    def make_message(self, task: Task, round: int, client: int, instruction: Any) -> Any:
        message_type, content = instruction
        return Message(copy.deepcopy(content), FIRST_NODE + client, message_type)

    def _list_configure_arguments(self) -> list[Any]:
        return [ConfigRecord(dict(self.train_config)), self._make_grid()]

    def pack(self, model: Arrays) -> Any:
        return to_record(model)

    def unpack(self, model: Any) -> Arrays:
        return from_record(model)

    def list_arrays(self, model: Any) -> list[Any]:
        return list(model.values())

    def no_metrics(self) -> Any:
        return None

    def split_replies(self, replies: list[Any]) -> list[Any]:
        return [replies]

    def aggregate(self, round: int, replies: list[Reply]) -> Arrays | None:
        arrays, _ = self.strategy.aggregate_train(round, self._rebuild_replies("train", replies))
        return None if arrays is None else from_record(arrays)

    def evaluate(self, round: int, model: Arrays) -> dict[str, float]:
        metrics = self._evaluate_fn and self._evaluate_fn(round, to_record(model))
        return to_columns(metrics or {}, warns=True)

    def make_result(self, model: Arrays, rounds: dict[int, RoundMetrics], seconds: float) -> Any:
        result = Result(arrays=to_record(model))
        aggregate_metrics = getattr(self._innermost, "train_metrics_aggr_fn", None)
        for round, (trained, evaluated, central) in rounds.items():
            if aggregate_metrics and any(reply.examples for reply in trained):
                contents = [message.content for message in self._rebuild_replies("train", trained)]
                metrics = aggregate_metrics(contents, self._weight_key)
                result.train_metrics_clientapp[round] = RecordedMetrics(dict(metrics))
            if evaluated:
                metrics = self.strategy.aggregate_evaluate(
                    round, self._rebuild_replies("evaluate", evaluated)
                )
                if metrics is not None:
                    result.evaluate_metrics_clientapp[round] = RecordedMetrics(dict(metrics))
            if central:
                result.evaluate_metrics_serverapp[round] = RecordedMetrics(from_columns(central))
        return result

    def _rebuild_replies(self, task: Task, replies: list[Reply]) -> list[Any]:
        messages = []
        for reply in replies:
            metrics, config = RecordedMetrics({self._weight_key: reply.examples}), ConfigRecord()
            for name, value in from_columns(reply.metrics).items():
                if name.startswith(FLAG_PREFIX):
                    config[name.removeprefix(FLAG_PREFIX)] = bool(value)
                elif name.startswith(NUMBER_PREFIX):
                    config[name.removeprefix(NUMBER_PREFIX)] = value
                else:
                    metrics[name] = value
            content = RecordDict({"metrics": metrics} | ({"config": config} if config else {}))
            if reply.arrays is not None:
                key = getattr(self._innermost, "arrayrecord_key", "arrays")
                content[key] = to_record(reply.arrays)
            request = Message(RecordDict(), FIRST_NODE + reply.client, task)
            messages.append(Message(content, reply_to=request))
        return messages
