"""The problem of effects.py as a Flower app, which knows nothing of the section local."""

import numpy as np
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

client_app, server_app = ClientApp(), ServerApp()


@client_app.train()
def train(message, context):
    client = context.node_config["partition-id"]
    random = np.random.default_rng(client)
    x = random.normal(size=((90, 70, 50, 40)[client], 40))
    y = x[:, client] + (0.1, 0.2, 0.3, 10)[client] * random.normal(size=len(x))
    (w,) = message.content["arrays"].to_numpy_ndarrays()
    errors = x @ w - y
    metrics = {"num-examples": len(y), "train_loss": float((errors**2).mean())}
    content = {
        "arrays": ArrayRecord([w - 0.05 * x.T @ errors / len(y)]),
        "metrics": MetricRecord(metrics | {"weir_ess": len(y) / 2}),
    }
    return Message(RecordDict(content), reply_to=message)


@server_app.main()
def main(grid, context):
    FedAvg(fraction_evaluate=0).start(grid, ArrayRecord([np.full(40, 0.1)]), num_rounds=16)
