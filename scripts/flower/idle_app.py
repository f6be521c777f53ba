"""A Flower app whose clients do almost nothing, so that a round is all overhead (overhead.py)."""

import numpy as np
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp, strategy

server = ServerApp()
client = ClientApp()


@client.train()
def train(message, _context):
    """Moves the model a little."""
    arrays = ArrayRecord([a + 0.01 for a in message.content["arrays"].to_numpy_ndarrays()])
    metrics = MetricRecord({"loss": 1.0, "num-examples": 1})
    return Message(RecordDict({"arrays": arrays, "metrics": metrics}), reply_to=message)


@client.evaluate()
def evaluate(message, _context):
    """Reads the model."""
    first = float(message.content["arrays"].to_numpy_ndarrays()[0][0])
    metrics = MetricRecord({"loss": first, "num-examples": 1})
    return Message(RecordDict({"metrics": metrics}), reply_to=message)


@server.main()
def main(grid, context):
    """Runs one of Flower's strategies on a model of ten arrays."""
    config = context.run_config
    model = ArrayRecord([np.zeros(config["size"] // 10, np.float32)] * 10)
    getattr(strategy, config["strategy"])().start(
        grid, model, config["rounds"], evaluate_fn=lambda *_: MetricRecord({"accuracy": 1.0})
    )
