"""Softmax regression on the tables in $TABLES, as each kind of trainer: hospital.py KIND."""

import csv
import os
import sys

import numpy as np

import weir

METRICS = {"test_accuracy": "up"}


def read(name):
    with open(f"{os.environ['TABLES']}/{name}.csv") as file:
        rows = list(csv.DictReader(file))
    x = [[row[column] for column in ("age", "pulse", "sugar", "weight")] for row in rows]
    y = [["mild", "none", "severe"].index(row["outcome"]) for row in rows]
    return np.array(x, np.float32), np.array(y)


x, y = read("train")
test_x, test_y = read("test")


def accuracy(weight, bias):
    return {"test_accuracy": np.mean((test_x @ weight.T + bias).argmax(1) == test_y)}, len(test_y)


class Hospital(weir.Trainer):
    metrics = METRICS

    def setup(self, run):
        self.hosted = run.hosted

    def samples(self, client):
        assert list(self.hosted) == [client], "a site knows only its own size"
        return len(y)

    def start(self):
        return {"weight": np.zeros((3, 4), np.float32), "bias": np.zeros(3, np.float32)}

    def work(self, client, model, round):
        for _ in range(round.steps):
            p = np.exp(x @ model["weight"].T + model["bias"])
            error = (p / p.sum(1, keepdims=True) - np.eye(3)[y]) / len(y)
            model["weight"] -= round.local["lr"] * error.T @ x
            model["bias"] -= round.local["lr"] * error.sum(0)
        return model, weir.Report(None, round.steps * len(y))

    def validate(self, client, model):
        return accuracy(**model)


class Stream(Hospital):
    """Learns its size in its first round, and has evaluate but no validate."""

    size = None
    validate = weir.Trainer.validate

    def samples(self, client):
        return self.size

    def work(self, client, model, round):
        self.size = len(y)
        return super().work(client, model, round)

    def evaluate(self, model):
        return accuracy(**model)[0]


def join(kind):
    import torch

    class Model(torch.nn.Linear):
        def forward(self, x, labels):
            return {"loss": torch.nn.functional.cross_entropy(super().forward(x), labels)}

    run, model = weir.join(), Model(4, 3)
    for parameter in model.parameters():
        torch.nn.init.zeros_(parameter)
    optimizer = torch.optim.SGD(model.parameters(), lr=run.local["lr"])
    inputs, labels = torch.from_numpy(x), torch.from_numpy(y)

    def evaluate():
        return accuracy(model.weight.detach().numpy(), model.bias.detach().numpy())

    if kind == "join":
        run.attach(model, optimizer, samples=len(y), evaluate=evaluate, metrics=METRICS)
        while not run.over:
            optimizer.zero_grad()
            model(inputs, labels)["loss"].backward()
            optimizer.step()
        return
    import transformers

    from weir.hf import Callback

    transformers.Trainer(
        model,
        transformers.TrainingArguments(
            max_steps=10**6,
            per_device_train_batch_size=len(y),
            lr_scheduler_type="constant",
            max_grad_norm=0,
            save_strategy="no",
            report_to=[],
            use_cpu=True,
            disable_tqdm=True,
        ),
        train_dataset=[{"x": a, "labels": b} for a, b in zip(inputs, labels, strict=True)],
        optimizers=(optimizer, None),
        callbacks=[Callback(run, evaluate=evaluate, metrics=METRICS)],
    ).train()


if trainer := {"trainer": Hospital, "stream": Stream}.get(sys.argv[1]):
    weir.serve(trainer)
else:
    join(sys.argv[1])
