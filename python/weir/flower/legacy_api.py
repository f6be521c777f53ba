"""The strategies of Flower's older API, whose clients are `NumPyClient` or `Client`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from flwr.app import Message
from flwr.common import (
    Code,
    EvaluateRes,
    FitRes,
    GetParametersIns,
    Status,
)
from flwr.server import History, SimpleClientManager
from flwr.server.compat.grid_client_proxy import GridClientProxy, compat
from flwr.server.strategy import FedAvg as LegacyFedAvg

from weir._protocol.notices import UnsupportedError
from weir._protocol.seeds import seed_everything
from weir.flower.metrics import RecordedDict, from_columns, to_columns
from weir.flower.project import FIRST_NODE, RUN_ID, Project
from weir.flower.replies import (
    Arrays,
    Reply,
    ReplyReader,
    RoundMetrics,
    Task,
    from_parameters,
    to_parameters,
)
from weir.flower.scripts import keep_process_state
from weir.flower.strategies import ServerStrategy

_OK = Status(Code.OK, "Success")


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
            with keep_process_state():
                project.open_client(project.local_client)  # the import comes before the seed
                seed_everything(project.seed)
                content, _ = project.call_client(project.local_client, message, b"")
            parameters = compat.recorddict_to_getparametersres(content, True).parameters
        self.initial = from_parameters(parameters)

    def is_weighted_mean(self) -> bool:
        return type(self.strategy).aggregate_fit is LegacyFedAvg.aggregate_fit

    def configure(self, task: Task, round: int, model: Arrays) -> dict[int, Any]:
        method = (
            self.strategy.configure_fit if task == "train" else self.strategy.configure_evaluate
        )
        pairs = method(round, to_parameters(model), self._make_manager()) or []
        return {proxy.node_id - FIRST_NODE: instruction for proxy, instruction in pairs}

    def make_message(self, task: Task, round: int, client: int, instruction: Any) -> Any:
        convert = (
            compat.fitins_to_recorddict if task == "train" else compat.evaluateins_to_recorddict
        )
        return Message(convert(instruction, True), FIRST_NODE + client, task, group_id=str(round))

    def _list_configure_arguments(self) -> list[Any]:
        return [self._make_manager()]

    def pack(self, model: Arrays) -> Any:
        return to_parameters(model)

    def unpack(self, model: Any) -> Arrays:
        return from_parameters(model)

    def list_arrays(self, model: Any) -> list[Any]:
        return list(compat.parameters_to_arrayrecord(model, True).values())

    def no_metrics(self) -> Any:
        return {}

    def split_replies(self, replies: list[Any]) -> list[Any]:
        proxies = {
            r.metadata.src_node_id: self.make_proxy(r.metadata.src_node_id - FIRST_NODE)
            for r in replies
        }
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
            (
                self.make_proxy(r.client),
                FitRes(_OK, to_parameters(r.arrays or {}), *_count_examples(r)),
            )
            for r in replies
        ]
        parameters, _ = self.strategy.aggregate_fit(round, results, [])
        return from_parameters(parameters) if parameters else None

    def evaluate(self, round: int, model: Arrays) -> dict[str, float]:
        result = self.strategy.evaluate(round, to_parameters(model))
        return to_columns({**result[1], "loss": result[0]}, warns=True) if result else {}

    def make_result(self, model: Arrays, rounds: dict[int, RoundMetrics], seconds: float) -> Any:
        history = History()
        innermost = list(self.layers())[-1]
        aggregate_metrics = getattr(innermost, "fit_metrics_aggregation_fn", None)
        for round, (trained, evaluated, central) in rounds.items():
            if trained and aggregate_metrics:
                metrics = aggregate_metrics([_count_examples(reply) for reply in trained])
                history.add_metrics_distributed_fit(round, metrics)
            if central:
                metrics = from_columns(central)
                history.add_loss_centralized(round, metrics.pop("loss", None))
                history.add_metrics_centralized(round, metrics)
            if evaluated:
                results = [
                    (
                        self.make_proxy(r.client),
                        EvaluateRes(_OK, r.metrics["loss"], *_count_examples(r)),
                    )
                    for r in evaluated
                ]
                loss, metrics = self.strategy.aggregate_evaluate(round, results, [])
                if loss is not None:
                    history.add_loss_distributed(round, loss)
                    history.add_metrics_distributed(round, metrics)
        return history, seconds, to_parameters(model)

    def _make_manager(self) -> Any:
        manager = SimpleClientManager()
        for client in range(self._project.clients):
            manager.register(self.make_proxy(client))
        manager.wait_for = lambda *_, **__: True  # no other client will ever connect
        return manager


def read_legacy_replies(
    task: Task, replies: list[Any], proxies: Mapping[int, Any]
) -> tuple[list[Any], list[Any]]:
    """Returns replies as the results and the failures that the API of `NumPyClient` has.

    Args:
        task: What the clients have done.
        replies: Flower's messages.
        proxies: The clients, by node ID.

    """
    results, failures = list[Any](), list[Any]()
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


def _count_examples(reply: Reply) -> tuple[int, dict[str, Any]]:
    return reply.examples, RecordedDict(from_columns(reply.metrics))
