"""What the scripts of a Flower project in the older style share. They do not import weir."""

import json
from pathlib import Path

import flwr as fl
import numpy as np

CONFIG = fl.server.ServerConfig(num_rounds=3)


class Client(fl.client.NumPyClient):
    def __init__(self, number):
        self.number, self.optimum = number, np.random.default_rng(number).normal(size=4)

    def get_parameters(self, config):
        return [np.zeros(4)]

    def fit(self, parameters, config):
        weights = parameters[0] + config["lr"] * (self.optimum - parameters[0])
        return [weights], 10 + self.number, {"site": f"site {self.number}"}

    def evaluate(self, parameters, config):
        errors = np.abs(parameters[0] - self.optimum)
        return float(errors.mean()), 1 + self.number, {"errors": json.dumps(errors.tolist())}


def pool_errors(replies):
    errors = [error for _, metrics in replies for error in json.loads(metrics["errors"])]
    return {"median_error": float(np.median(errors))}


def make_strategy(models):
    return fl.server.strategy.FedAvg(
        min_available_clients=3,
        on_fit_config_fn=lambda round: {"lr": 0.5 / round},
        evaluate_fn=lambda round, arrays, config: models.append(arrays[0].tolist()),
        fit_metrics_aggregation_fn=lambda all: {"sites": str(sorted(m["site"] for _, m in all))},
        evaluate_metrics_aggregation_fn=pool_errors,
    )


def save(history, models):
    Path("result.json").write_text(json.dumps(vars(history) | {"models": models}))
