"""A Flower app whose clients add a thousandth of their table's rows to the model in each round."""

import os
from pathlib import Path

import numpy as np
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

client_app, server_app = ClientApp(), ServerApp()


@client_app.train()
def train(message, context):
    rows = (Path(os.environ["TABLES"]) / "train.csv").read_text().count("\n") - 1
    (model,) = message.content["arrays"].to_numpy_ndarrays()
    arrays = ArrayRecord([model + np.float32(rows / 1000)])
    reply = RecordDict({"arrays": arrays, "metrics": MetricRecord({"num-examples": rows})})
    return Message(reply, reply_to=message)


@server_app.main()
def main(grid, context):
    FedAvg(fraction_evaluate=0).start(grid, ArrayRecord([np.zeros(1, np.float32)]), num_rounds=3)
