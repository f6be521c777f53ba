"""A Flower app with a strategy for each case of test_flower.py. It does not import weir."""

import json
import os
import time
from contextlib import suppress
from pathlib import Path

import numpy as np
from flwr.app import Array, ArrayRecord, ConfigRecord, Message, MetricRecord, RecordDict
from flwr.client import NumPyClient
from flwr.clientapp import ClientApp
from flwr.common import parameters_to_ndarrays
from flwr.server import (
    LegacyContext,
    Server,
    ServerAppComponents,
    ServerConfig,
    SimpleClientManager,
)
from flwr.server import strategy as legacy
from flwr.server.workflow import DefaultWorkflow, SecAggPlusWorkflow
from flwr.serverapp import ServerApp
from flwr.serverapp import strategy as strategies

ROUNDS = 3
INITIAL = {
    "bn.running_var": np.ones(3, np.float32),
    "weight": np.linspace(-1, 1, 6, dtype=np.float32).reshape(2, 3),
    "bn.num_batches_tracked": np.array(0),
}


def crash_once(context, name):
    """Ends the process as kill -9 would, the first time that any process comes here."""
    if context.run_config["crash"]:
        with suppress(FileExistsError):
            Path(name).touch(exist_ok=False)
            os._exit(9)


def fit(arrays, lr, context):
    """Returns new arrays and a weight. Both depend on the client and on its earlier rounds."""
    client = context.node_config["partition-id"]
    own = context.state.config_records.setdefault("own", ConfigRecord({"rounds": 0}))
    own["rounds"] += 1
    while own["rounds"] == 3 and Path("hold").exists():
        Path("held").touch()
        time.sleep(0.05)
    if (client, own["rounds"]) == (1, 2):
        crash_once(context, "client-crashed")
    optimum = np.random.default_rng(client).normal(size=(2, 3)).astype(np.float32)
    variance, weight, batches = arrays
    weight = weight + lr * own["rounds"] * (optimum - weight)
    new = [0.9 * variance + 0.1 * optimum[0] ** 2, weight, np.asarray(batches + 1 + client)]
    return new, 10 * (client + 1) + 7 * own["rounds"] ** 2


def measure(arrays, client=0):
    return float(np.mean((arrays[1] - client) ** 2))


def save(arrays, **metrics):
    result = {"arrays": [a.tolist() for a in arrays], "metrics": metrics}
    Path("result.json").write_text(json.dumps(result))


def halve_lr(message, context, call_next):
    if "lr" in message.content["config"]:
        message.content["config"]["lr"] /= 2
    return call_next(message, context)


client_app = ClientApp(mods=[halve_lr])


@client_app.train()
def train(message, context):
    config = message.content["config"]
    lr = config["lr"] / (1 + config.get("proximal-mu", 0)) / config["server-round"]
    arrays, examples = fit(message.content["arrays"].to_numpy_ndarrays(), lr, context)
    content = {
        "arrays": ArrayRecord({k: Array(v) for k, v in zip(INITIAL, arrays, strict=True)}),
        "metrics": MetricRecord({"train-loss": measure(arrays), "num-examples": examples}),
        "config": ConfigRecord({"trusted": context.node_config["partition-id"] != 2}),
    }
    return Message(RecordDict(content), reply_to=message)


@client_app.evaluate()
def evaluate(message, context):
    client = context.node_config["partition-id"]
    loss = measure(message.content["arrays"].to_numpy_ndarrays(), client)
    metrics = MetricRecord({"loss": loss, "num-examples": client + 1})
    return Message(RecordDict({"metrics": metrics}), reply_to=message)


class Custom(strategies.FedAdam):
    """Has state in both halves: a decaying learning rate, and Adam's moments."""

    def configure_train(self, server_round, arrays, config, grid):
        config["lr"] *= 0.8
        return super().configure_train(server_round, arrays, config, grid)

    def aggregate_train(self, server_round, replies):
        if server_round == 3:
            crash_once(self.context, "server-crashed")
        trusted = [r for r in replies if r.content["config"]["trusted"] is True]
        assert all(r.content["metrics"]["train-loss"] > 0 for r in trusted)
        return super().aggregate_train(server_round, trusted)


class Feedback(strategies.FedAvg):
    loss = 1.0

    def configure_train(self, server_round, arrays, config, grid):
        config["lr"] = 0.1 * self.loss
        return super().configure_train(server_round, arrays, config, grid)

    def aggregate_train(self, server_round, replies):
        arrays, metrics = super().aggregate_train(server_round, replies)
        self.loss = next(iter(metrics.values()))
        return arrays, metrics


class Choosy(strategies.FedAvg):
    def configure_train(self, server_round, *args):
        messages = super().configure_train(server_round, *args)
        return sorted(messages, key=lambda m: m.metadata.dst_node_id)[server_round:][:2]


class Best(strategies.FedAvg):
    """Keeps the best model in one method and saves it in another. Its loss is the maximum."""

    def __init__(self, **options):
        super().__init__(**options)
        self.history = []

    def aggregate_train(self, server_round, replies):
        self.newest, metrics = super().aggregate_train(server_round, replies)
        return self.newest, metrics

    def aggregate_evaluate(self, server_round, replies):
        self.history.append(max(reply.content["metrics"]["loss"] for reply in replies))
        if self.history[-1] == min(self.history):
            arrays = [array.tolist() for array in self.newest.to_numpy_ndarrays()]
            Path("best.json").write_text(json.dumps([server_round, arrays]))
        Path("history.json").write_text(json.dumps(self.history))
        return MetricRecord({"loss": self.history[-1]})


class Patient(strategies.FedAvg):
    """Has its own loop, which stops early."""

    def start(self, grid, initial_arrays, num_rounds, train_config, evaluate_fn):
        result = strategies.Result(arrays=initial_arrays)
        for n in range(1, num_rounds + 1):
            messages = self.configure_train(n, result.arrays, train_config, grid)
            result.arrays, metrics = self.aggregate_train(n, grid.send_and_receive(messages))
            result.train_metrics_clientapp[n] = metrics
            result.evaluate_metrics_serverapp[n] = evaluate_fn(n, result.arrays)
            if n == 2:
                break
        return result


class Twice(strategies.FedAvg):
    """Trains in two phases."""

    def start(self, grid, initial_arrays, *args, **named):
        first = super().start(grid, initial_arrays, *args, **named)
        return super().start(grid, first.arrays, *args, **named)


OPTIONS = {
    "FedProx": {"proximal_mu": 0.5},
    "FedAvgM": {"server_momentum": 0.9, "server_learning_rate": 0.5},
    "FedTrimmedAvg": {"beta": 0.2},
    "Krum": {"num_malicious_nodes": 1},
}

server_app = ServerApp()


def should_stop(round, result):
    Path(f"seen-{round}.json").write_text(str(measure(result.arrays.to_numpy_ndarrays())))
    return round == 2


@server_app.main()
def main(grid, context):
    name = context.run_config["strategy"]
    if name in ("query", "train"):
        grid.send_and_receive([Message(RecordDict(), n, name) for n in grid.get_node_ids()])
    if name == "secure":
        workflow = DefaultWorkflow(fit_workflow=SecAggPlusWorkflow(3, 2))
        workflow(grid, LegacyContext(context, ServerConfig(1)))
    stopping = {}
    if name == "stopping":
        name, stopping = "FedAvg", {"should_stop": should_stop}
    kind = globals().get(name) or getattr(strategies, name)
    strategy = kind(fraction_train=context.run_config["fraction"], **OPTIONS.get(name, {}))
    strategy.context = context
    result = strategy.start(
        grid,
        ArrayRecord({name: Array(array) for name, array in INITIAL.items()}),
        ROUNDS,
        train_config=ConfigRecord({"lr": context.run_config["optimizer.lr"]}),
        evaluate_fn=lambda r, a: MetricRecord({"loss": r + measure(a.to_numpy_ndarrays())}),
        **stopping,
    )
    save(
        result.arrays.to_numpy_ndarrays(),
        central=[m["loss"] for m in result.evaluate_metrics_serverapp.values()],
        clients=[m["loss"] for m in result.evaluate_metrics_clientapp.values()],
        train=[m["train-loss"] for m in result.train_metrics_clientapp.values()],
    )


class LegacyClient(NumPyClient):
    def __init__(self, context):
        self.own_context = context

    def get_parameters(self, config):
        return [array.astype(np.float32) for array in INITIAL.values()]

    def fit(self, parameters, config):
        lr = config["lr"] / (1 + config.get("proximal_mu", 0))
        arrays, examples = fit(parameters, lr, self.own_context)
        return arrays, examples, {"train-loss": measure(arrays)}

    def evaluate(self, parameters, config):
        client = self.own_context.node_config["partition-id"]
        return measure(parameters, client), client + 1, {}


class SavingServer(Server):
    def fit(self, num_rounds, timeout):
        history, seconds = super().fit(num_rounds, timeout)
        save(
            parameters_to_ndarrays(self.parameters),
            central=[loss for _, loss in history.losses_centralized],
            clients=[loss for _, loss in history.losses_distributed],
            train=[loss for _, loss in history.metrics_distributed_fit["worst"]],
        )
        return history, seconds


def make_server(context):
    name = context.run_config["strategy"]
    options = {k.replace("nodes", "clients"): v for k, v in OPTIONS.get(name, {}).items()}
    if name != "FedAvg":  # which asks a client
        initial = LegacyClient(context).get_parameters({})
        options["initial_parameters"] = legacy.fedavg.ndarrays_to_parameters(initial)
    strategy = getattr(legacy, name)(
        on_fit_config_fn=lambda r: {"lr": context.run_config["optimizer.lr"] / r},
        evaluate_fn=lambda r, arrays, _: (r + measure(arrays), {}),
        fit_metrics_aggregation_fn=lambda all: {"worst": max(m["train-loss"] for _, m in all)},
        **options,
    )
    server = SavingServer(client_manager=SimpleClientManager(), strategy=strategy)
    return ServerAppComponents(server=server, config=ServerConfig(ROUNDS))


legacy_client_app = ClientApp(client_fn=lambda context: LegacyClient(context).to_client())
legacy_server_app = ServerApp(server_fn=make_server)
