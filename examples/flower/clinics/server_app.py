"""What the server does."""

import numpy as np
from flwr.app import Array, ArrayRecord, ConfigRecord, MetricRecord
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

from clinics import task

app = ServerApp()


@app.main()
def main(grid, context):
    """Trains with FedAvg, and saves the model."""
    result = FedAvg().start(
        grid=grid,
        initial_arrays=ArrayRecord({"weights": Array(np.zeros(task.FEATURES))}),
        num_rounds=context.run_config["num-server-rounds"],
        train_config=ConfigRecord({"lr": context.run_config["lr"]}),
        evaluate_fn=evaluate,
    )
    np.save("final_model.npy", result.arrays["weights"].numpy())
    print("saved final_model.npy")


def evaluate(server_round, arrays):
    """Evaluates the model on patients of no clinic."""
    loss, accuracy = task.measure(arrays["weights"].numpy(), *task.load_patients(2, 2000))
    return MetricRecord({"accuracy": accuracy, "loss": loss})
