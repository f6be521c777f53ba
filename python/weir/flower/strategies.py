"""One interface to the strategies of Flower's two APIs."""

from __future__ import annotations

import copy
import inspect
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Literal, NamedTuple

import numpy as np
from flwr.app import Array, ArrayRecord, ConfigRecord, Message, RecordDict
from flwr.common import (
    Code,
    EvaluateRes,
    FitRes,
    GetParametersIns,
    Status,
    ndarrays_to_parameters,
    parameters_to_ndarrays,
)
from flwr.server import History, SimpleClientManager
from flwr.server.compat.grid_client_proxy import GridClientProxy, compat
from flwr.server.strategy import FedAvg as LegacyFedAvg
from flwr.serverapp.strategy import FedAvg, Result
from numpy.typing import NDArray

from weir.flower.metrics import RecordedDict, RecordedMetrics, from_columns, to_columns
from weir.flower.project import FIRST_NODE, RUN_ID, Project
from weir.notices import UnsupportedError
from weir.seeds import seed_everything

Arrays = dict[str, NDArray[Any]]
Task = Literal["train", "evaluate"]

# The values in a reply's ConfigRecord travel as metrics with these prefixes.
_NUMBER_PREFIX, _FLAG_PREFIX = "config__", "flag__"


class Reply(NamedTuple):
    """What weir keeps of a client's reply."""

    client: int
    examples: int
    metrics: Mapping[str, Any]
    """By column."""
    arrays: Arrays | None = None


class RoundMetrics(NamedTuple):
    """The recorded metrics of one of Flower's rounds."""

    trained: list[Reply]
    evaluated: list[Reply]
    central: dict[str, float]


class ReplyReader(NamedTuple):
    """Converts the content of a ClientApp's reply."""

    weight_key: str | None
    """The metric that holds a client's weight; None in the API of `NumPyClient`."""
    needs_weight: bool = False
    is_strict: bool = True
    """Whether the strategy gets only what weir keeps, so that anything else is refused."""
    warns: bool = False

    def read_reply(self, task: Task, client: int, content: Any) -> Reply:
        """Returns what weir keeps of a reply.

        Args:
            task: What the client has done.
            client: Index of the client.
            content: The reply's RecordDict.

        """
        if self.weight_key is None:
            return self._read_legacy(task, client, content)
        metrics = {k: v for record in content.metric_records.values() for k, v in record.items()}
        if self.weight_key not in metrics and self.needs_weight and self.is_strict:
            raise UnsupportedError(f"{self.weight_key} is missing in the reply to {task}")
        weight = metrics.pop(self.weight_key, 1)
        is_whole = not isinstance(weight, list) and weight >= 0 and weight == int(weight)
        if not is_whole and self.is_strict:
            raise UnsupportedError(
                f"{self.weight_key} is {weight}: a client's weight must be a whole number"
            )
        examples = int(weight) if is_whole else 1
        if task == "evaluate":
            return Reply(client, examples, to_columns(metrics, warns=self.warns))
        records = list(content.array_records.values())
        if len(records) != 1 and self.is_strict:
            raise UnsupportedError(
                f"ArrayRecords: a reply has {len(records)}, and weir sends only the model to the "
                "server. Run this app synchronously and without compression, in weir sim or weir up"
            )
        for record in content.config_records.values():
            for key, value in record.items():
                metrics[(_FLAG_PREFIX if isinstance(value, bool) else _NUMBER_PREFIX) + key] = value
        arrays = _from_record(records[0]) if records else {}
        return Reply(client, examples, to_columns(metrics, warns=self.warns), arrays)

    def _read_legacy(self, task: Task, client: int, content: Any) -> Reply:
        if task == "evaluate":
            result = compat.recorddict_to_evaluateres(content)
            if result.status.code != Code.OK:  # the client has no method evaluate
                return Reply(client, 0, {})
            metrics = {**result.metrics, "loss": result.loss}
            return Reply(client, result.num_examples, to_columns(metrics, warns=self.warns))
        result = compat.recorddict_to_fitres(content, True)
        if result.status.code != Code.OK:
            raise RuntimeError(f"fit failed: {result.status.message}")
        columns = to_columns(result.metrics, warns=self.warns)
        return Reply(client, result.num_examples, columns, _from_parameters(result.parameters))


class Loop(NamedTuple):
    """The loop of rounds that a ServerApp has called."""

    run: Callable[[Any, Any, int], Any]
    """Runs it with a `LiveLoop`, an initial model and a number of rounds."""
    is_flowers: bool
    selects_clients: bool
    """Whether the app's own code chooses the clients that train."""


class ServerStrategy(ABC):
    """A strategy, with the arguments that the ServerApp started it with."""

    strategy: Any
    rounds: int
    initial: Arrays
    reader: ReplyReader
    task_name: str
    """The API's word for training, as in `configure_fit`."""

    @property
    def name(self) -> str:
        """The name of the strategy's class."""
        return type(self.strategy).__name__

    def layers(self) -> Iterator[Any]:
        """Yields the strategy, and the strategies that it wraps, as those for privacy do."""
        layer = self.strategy
        while layer is not None:
            yield layer
            layer = getattr(layer, "strategy", None)

    def min_clients(self) -> int:
        """Returns the number of clients for which the strategy would wait."""
        return max(
            getattr(layer, f"min_{what}_{unit}", 0)
            for layer in self.layers()
            for what in ("available", "train", "fit", "evaluate")
            for unit in ("nodes", "clients")
        )

    def is_configured_by_flower(self) -> bool:
        """Returns whether the messages come from Flower's code, which ignores earlier rounds."""
        return all(
            getattr(layer, method).__module__.startswith("flwr.")
            for layer in self.layers()
            for method in ("configure_train", "configure_fit", "configure_evaluate")
            if hasattr(layer, method)
        )

    def has_own_selection(self) -> bool:
        """Returns whether the app's code writes the messages for training without Flower's help."""
        name = f"configure_{self.task_name}"
        methods = (inspect.unwrap(getattr(layer, name)) for layer in self.layers())
        return any(not _is_flowers(f) and name not in f.__code__.co_names for f in methods)

    def count_sampled(self, clients: int, task: Task) -> int:
        """Returns how many clients Flower's own code would sample in a round."""
        layer, name = list(self.layers())[-1], self.task_name if task == "train" else task
        fraction = getattr(layer, f"fraction_{name}", 1.0)
        least = max(getattr(layer, f"min_{name}_{unit}", 1) for unit in ("nodes", "clients"))
        is_off = fraction == 0 and (task == "evaluate" or name == "train")
        return 0 if is_off else min(clients, max(int(clients * fraction), least))

    def hides_replies(self) -> bool:
        """Returns whether no code of the app can see the arrays of a reply."""
        aggregate_metrics = getattr(self.strategy, "train_metrics_aggr_fn", None)
        return self.is_weighted_mean() and (not aggregate_metrics or _is_flowers(aggregate_metrics))

    def restart_from(self, model: Arrays) -> None:
        """Replaces the initial model in a strategy that has remembered it."""
        for layer in self.layers():
            if getattr(layer, "current_weights", None) is not None:
                layer.current_weights = list(model.values())
            if getattr(layer, "initial_parameters", None) is not None:
                layer.initial_parameters = _to_parameters(model)

    def remind_of_model(self, round: int, model: Any) -> None:
        """Shows a model to Flower's own `configure`, in which some strategies remember it."""
        name = f"configure_{self.task_name}"
        methods = (vars(c)[name] for c in type(self.strategy).__mro__ if name in vars(c))
        if configure := next(filter(_is_flowers, methods), None):
            configure(self.strategy, round, model, *self._list_configure_arguments())

    @abstractmethod
    def _list_configure_arguments(self) -> list[Any]:
        """Returns the arguments of `configure` after the round and the model."""

    @abstractmethod
    def pack(self, model: Arrays) -> Any:
        """Returns a model in the API's form."""

    @abstractmethod
    def unpack(self, model: Any) -> Arrays:
        """Reverses `pack`."""

    @abstractmethod
    def list_arrays(self, model: Any) -> list[Any]:
        """Returns the arrays of a packed model as in a message, without copying their bytes."""

    @abstractmethod
    def no_metrics(self) -> Any:
        """Returns the metrics of a round without replies."""

    @abstractmethod
    def split_replies(self, replies: list[Any]) -> list[Any]:
        """Returns replies to training as the arguments of `aggregate` after the round."""

    def fork(self) -> ServerStrategy:
        """Returns a copy whose attributes can change without affecting this strategy."""
        forked: ServerStrategy = _copy_with_containers(self)
        holder: Any = forked
        for layer in self.layers():
            holder.strategy = _copy_with_containers(layer)
            holder = holder.strategy
        return forked

    @abstractmethod
    def is_weighted_mean(self) -> bool:
        """Returns whether the strategy aggregates as FedAvg does."""

    @abstractmethod
    def configure(self, task: Task, round: int, model: Arrays) -> dict[int, Any]:
        """Returns the strategy's instructions for a round, by client."""

    @abstractmethod
    def make_message(self, task: Task, round: int, client: int, instruction: Any) -> Any:
        """Returns a message with an instruction. The ClientApp may modify it."""

    @abstractmethod
    def aggregate(self, round: int, replies: list[Reply]) -> Arrays | None:
        """Returns the next model, or None to keep the current one."""

    @abstractmethod
    def evaluate(self, round: int, model: Arrays) -> dict[str, float]:
        """Returns the metrics of the central evaluation, by column."""

    @abstractmethod
    def make_result(self, model: Arrays, rounds: dict[int, RoundMetrics], seconds: float) -> Any:
        """Returns what Flower would return to the ServerApp after training."""


def _copy_with_containers(value: Any) -> Any:
    copied = copy.copy(value)
    for name, attribute in vars(value).items():
        if isinstance(attribute, dict | list | set):
            setattr(copied, name, copy.copy(attribute))
        elif isinstance(attribute, ConfigRecord):
            setattr(copied, name, ConfigRecord(dict(attribute)))
    return copied


def _is_flowers(function: Any) -> bool:
    return str(getattr(function, "__module__", "")).startswith("flwr.")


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
        self.initial = _from_record(start["initial_arrays"])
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
        for message in method(round, _to_record(model), config, self._make_grid()):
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
        return _to_record(model)

    def unpack(self, model: Any) -> Arrays:
        return _from_record(model)

    def list_arrays(self, model: Any) -> list[Any]:
        return list(model.values())

    def no_metrics(self) -> Any:
        return None

    def split_replies(self, replies: list[Any]) -> list[Any]:
        return [replies]

    def aggregate(self, round: int, replies: list[Reply]) -> Arrays | None:
        arrays, _ = self.strategy.aggregate_train(round, self._rebuild("train", replies))
        return None if arrays is None else _from_record(arrays)

    def evaluate(self, round: int, model: Arrays) -> dict[str, float]:
        metrics = self._evaluate_fn and self._evaluate_fn(round, _to_record(model))
        return to_columns(metrics or {}, warns=True)

    def make_result(self, model: Arrays, rounds: dict[int, RoundMetrics], seconds: float) -> Any:
        result = Result(arrays=_to_record(model))
        aggregate_metrics = getattr(self._innermost, "train_metrics_aggr_fn", None)
        for round, (trained, evaluated, central) in rounds.items():
            if aggregate_metrics and any(reply.examples for reply in trained):
                contents = [message.content for message in self._rebuild("train", trained)]
                metrics = aggregate_metrics(contents, self._weight_key)
                result.train_metrics_clientapp[round] = RecordedMetrics(dict(metrics))
            if evaluated:
                metrics = self.strategy.aggregate_evaluate(
                    round, self._rebuild("evaluate", evaluated)
                )
                if metrics is not None:
                    result.evaluate_metrics_clientapp[round] = RecordedMetrics(dict(metrics))
            if central:
                result.evaluate_metrics_serverapp[round] = RecordedMetrics(from_columns(central))
        return result

    def _rebuild(self, task: Task, replies: list[Reply]) -> list[Any]:
        messages = []
        for reply in replies:
            metrics, config = RecordedMetrics({self._weight_key: reply.examples}), ConfigRecord()
            for name, value in from_columns(reply.metrics).items():
                if name.startswith(_FLAG_PREFIX):
                    config[name.removeprefix(_FLAG_PREFIX)] = bool(value)
                elif name.startswith(_NUMBER_PREFIX):
                    config[name.removeprefix(_NUMBER_PREFIX)] = value
                else:
                    metrics[name] = value
            content = RecordDict({"metrics": metrics} | ({"config": config} if config else {}))
            if reply.arrays is not None:
                key = getattr(self._innermost, "arrayrecord_key", "arrays")
                content[key] = _to_record(reply.arrays)
            request = Message(RecordDict(), FIRST_NODE + reply.client, task)
            messages.append(Message(content, reply_to=request))
        return messages


def _to_record(model: Arrays) -> Any:
    return ArrayRecord({name: Array(np.asarray(array)) for name, array in model.items()})


def _from_record(record: Any) -> Arrays:
    return {name: array.numpy() for name, array in record.items()}


class LegacyStrategy(ServerStrategy):
    """A strategy for `NumPyClient` and `Client`. Its arrays are named by their positions."""

    task_name = "fit"
    reader = ReplyReader(None)

    def __init__(self, strategy: Any, rounds: int, project: Project) -> None:
        """Wraps a call of `Server.fit`, and gets the initial model.

        Args:
            strategy: Flower's strategy.
            rounds: The number of rounds.
            project: The app.

        """
        self.strategy, self.rounds, self._project = strategy, rounds, project
        if self.name.startswith("FedXgb"):
            raise UnsupportedError(f"tree models ({self.name}) are not supported: use Flower")
        parameters = strategy.initialize_parameters(client_manager=self._make_manager())
        if parameters is None:
            request = compat.getparametersins_to_recorddict(GetParametersIns({}))
            message = Message(request, FIRST_NODE + project.local_client, "get_parameters")
            project.open_client(project.local_client)  # the import comes before the seed
            seed_everything(project.seed)
            content, _ = project.call_client(project.local_client, message, b"")
            parameters = compat.recorddict_to_getparametersres(content, True).parameters
        self.initial = _from_parameters(parameters)

    def is_weighted_mean(self) -> bool:
        return type(self.strategy).aggregate_fit is LegacyFedAvg.aggregate_fit

    def configure(self, task: Task, round: int, model: Arrays) -> dict[int, Any]:
        method = (
            self.strategy.configure_fit if task == "train" else self.strategy.configure_evaluate
        )
        pairs = method(round, _to_parameters(model), self._make_manager()) or []
        return {proxy.node_id - FIRST_NODE: instruction for proxy, instruction in pairs}

    def make_message(self, task: Task, round: int, client: int, instruction: Any) -> Any:
        convert = (
            compat.fitins_to_recorddict if task == "train" else compat.evaluateins_to_recorddict
        )
        return Message(convert(instruction, True), FIRST_NODE + client, task, group_id=str(round))

    def _list_configure_arguments(self) -> list[Any]:
        return [self._make_manager()]

    def pack(self, model: Arrays) -> Any:
        return _to_parameters(model)

    def unpack(self, model: Any) -> Arrays:
        return _from_parameters(model)

    def list_arrays(self, model: Any) -> list[Any]:
        return list(compat.parameters_to_arrayrecord(model, True).values())

    def no_metrics(self) -> Any:
        return {}

    def split_replies(self, replies: list[Any]) -> list[Any]:
        proxies = {r.metadata.src_node_id: self.make_proxy(r.metadata.src_node_id - FIRST_NODE) for r in replies}
        return list(read_legacy_replies("train", replies, proxies))

    def make_proxy(self, client: int, grid: Any = None) -> Any:
        """Returns a client as a strategy sees it.

        Args:
            client: Index of the client.
            grid: Delivers the proxy's own messages.

        """
        proxy = GridClientProxy(FIRST_NODE + client, grid, RUN_ID)
        proxy.partition_id = client
        if self._project.scripts is not None:  # such projects use it as an index
            proxy.cid = str(client)
        return proxy

    def aggregate(self, round: int, replies: list[Reply]) -> Arrays | None:
        results = [
            (self.make_proxy(r.client), FitRes(_OK, _to_parameters(r.arrays or {}), *_counted(r)))
            for r in replies
        ]
        parameters, _ = self.strategy.aggregate_fit(round, results, [])
        return _from_parameters(parameters) if parameters else None

    def evaluate(self, round: int, model: Arrays) -> dict[str, float]:
        result = self.strategy.evaluate(round, _to_parameters(model))
        return to_columns({**result[1], "loss": result[0]}, warns=True) if result else {}

    def make_result(self, model: Arrays, rounds: dict[int, RoundMetrics], seconds: float) -> Any:
        history = History()
        innermost = list(self.layers())[-1]
        aggregate_metrics = getattr(innermost, "fit_metrics_aggregation_fn", None)
        for round, (trained, evaluated, central) in rounds.items():
            if trained and aggregate_metrics:
                metrics = aggregate_metrics([_counted(reply) for reply in trained])
                history.add_metrics_distributed_fit(round, metrics)
            if central:
                metrics = from_columns(central)
                history.add_loss_centralized(round, metrics.pop("loss", None))
                history.add_metrics_centralized(round, metrics)
            if evaluated:
                results = [
                    (self.make_proxy(r.client), EvaluateRes(_OK, r.metrics["loss"], *_counted(r)))
                    for r in evaluated
                ]
                loss, metrics = self.strategy.aggregate_evaluate(round, results, [])
                if loss is not None:
                    history.add_loss_distributed(round, loss)
                    history.add_metrics_distributed(round, metrics)
        return history, seconds, _to_parameters(model)

    def _make_manager(self) -> Any:
        manager = SimpleClientManager()
        for client in range(self._project.clients):
            manager.register(self.make_proxy(client))
        manager.wait_for = lambda *_, **__: True  # no other client will ever connect
        return manager


_OK = Status(Code.OK, "Success")


def read_legacy_replies(
    task: Task, replies: list[Any], proxies: Mapping[int, Any]
) -> tuple[list[Any], list[Any]]:
    """Returns replies as the results and the failures that the API of `NumPyClient` has.

    Args:
        task: What the clients have done.
        replies: Flower's messages.
        proxies: The clients, by node ID.

    """
    results, failures = [], list[Any]()
    for reply in replies:
        if reply.has_error():
            failures.append(RuntimeError(reply.error.reason))
            continue
        if task == "train":
            result = compat.recorddict_to_fitres(reply.content, True)
        else:
            result = compat.recorddict_to_evaluateres(reply.content)
        pair = proxies[reply.metadata.src_node_id], result
        (results if result.status.code == Code.OK else failures).append(pair)
    return results, failures


def _counted(reply: Reply) -> tuple[int, dict[str, Any]]:
    return reply.examples, RecordedDict(from_columns(reply.metrics))


def _to_parameters(model: Arrays) -> Any:
    return ndarrays_to_parameters(list(model.values()))


def _from_parameters(parameters: Any) -> Arrays:
    return {str(i): array for i, array in enumerate(parameters_to_ndarrays(parameters))}
