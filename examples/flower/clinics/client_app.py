"""What a clinic does."""

from flwr.app import Array, ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp

from clinics import task

app = ClientApp()


@app.train()
def train(message, context):
    """Trains the model on the clinic's patients."""
    (x, y), _ = task.load_clinic(context.node_config["partition-id"])
    weights = message.content["arrays"]["weights"].numpy()
    lr, steps = message.content["config"]["lr"], context.run_config["local-steps"]
    weights = task.train(weights, x, y, lr, steps)
    metrics = MetricRecord({"train_loss": task.measure(weights, x, y)[0], "num-examples": len(y)})
    arrays = ArrayRecord({"weights": Array(weights)})
    return Message(RecordDict({"arrays": arrays, "metrics": metrics}), reply_to=message)


@app.evaluate()
def evaluate(message, context):
    """Evaluates the model on the patients that the clinic holds out."""
    _, (x, y) = task.load_clinic(context.node_config["partition-id"])
    _, accuracy = task.measure(message.content["arrays"]["weights"].numpy(), x, y)
    metrics = MetricRecord({"accuracy": accuracy, "num-examples": len(y)})
    return Message(RecordDict({"metrics": metrics}), reply_to=message)
