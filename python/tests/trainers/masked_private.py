"""Softmax regression with record-level privacy on the table in $TABLES."""

import csv
import os

import torch
from torch.nn.functional import cross_entropy
from torch.utils.data import TensorDataset

import weir


class Private(weir.Trainer):
    def setup(self, run):
        with open(f"{os.environ['TABLES']}/train.csv") as file:
            rows = list(csv.DictReader(file))
        x = torch.tensor([[float(row["age"]), float(row["pulse"])] for row in rows])
        y = torch.tensor([row["outcome"] == "none" for row in rows]).long()
        self.patients = TensorDataset(x, y)
        torch.manual_seed(run.seed)
        self.model = torch.nn.Linear(2, 2)

    def samples(self, client):
        return len(self.patients)

    def losses(self, batch):
        return cross_entropy(self.model(batch[0]), batch[1], reduction="none")

    def work(self, client, round):
        optimizer = torch.optim.SGD(self.model.parameters(), lr=round.local["lr"])
        return weir.train_private(self.model, optimizer, self.patients, round, self.losses)


weir.serve(Private)
