"""An MLP on Fashion-MNIST in PyTorch: what configs/fashion-fedavg.yaml trains without Python."""

import gzip
import os
from pathlib import Path

import numpy as np
import torch
from torch import nn
from torch.nn.functional import cross_entropy

import weir

DATA = Path(os.environ.get("WEIR_DATA", "../../data")) / "fashion-mnist"


def load(name, header):
    """Returns the numbers in a file that weir data get has downloaded."""
    data = gzip.decompress((DATA / f"{name}-ubyte.gz").read_bytes())
    return torch.from_numpy(np.frombuffer(data, np.uint8, offset=header).astype(np.float32))


class Fashion(weir.Trainer):
    metrics = {"test_accuracy": "up", "loss": "down"}

    def setup(self, run):
        x, test = (load(f"{p}-images-idx3", 16).reshape(-1, 784) for p in ("train", "t10k"))
        self.x, self.test_x = (x - x.mean()) / x.std(), (test - x.mean()) / x.std()
        self.y, self.test_y = (load(f"{p}-labels-idx1", 8).long() for p in ("train", "t10k"))
        self.parts = weir.split(self.y, run.clients, seed=run.seed, **run.args["partition"])
        self.model = nn.Sequential(nn.Linear(784, 128), nn.ReLU(), nn.Linear(128, 10))
        for layer, gain in (self.model[0], 2), (self.model[2], 1):  # as the built-in MLP begins
            nn.init.normal_(layer.weight, std=(gain / layer.in_features) ** 0.5)
            nn.init.zeros_(layer.bias)

    def samples(self, client):
        return len(self.parts[client])

    def work(self, client, round):
        batches, losses = list(round.batches(self.parts[client.id])), []
        optimizer = torch.optim.SGD(self.model.parameters(), lr=round.local["lr"])
        for batch in batches:
            loss = cross_entropy(self.model(self.x[batch]), self.y[batch])
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
            losses.append(loss.item())
        return weir.Report(sum(losses) / len(losses), sum(map(len, batches)), len(losses))

    def evaluate(self):
        out = self.model(self.test_x)
        accuracy = (out.argmax(1) == self.test_y).float().mean().item()
        return {"test_accuracy": accuracy, "loss": cross_entropy(out, self.test_y).item()}


if __name__ == "__main__":
    weir.serve(Fashion)
