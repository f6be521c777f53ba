"""Federated CIFAR-10: a ResNet with BatchNorm, and clients with skewed classes."""

import torch
from torch.nn.functional import cross_entropy

import weir

from data import load
from resnet import resnet


def train(model, x, y, batches, lr):
    """Does a step of SGD for each batch, and returns the losses."""
    optimizer = torch.optim.SGD(model.parameters(), lr=lr, momentum=0.9)
    losses = []
    for batch in batches:
        loss = cross_entropy(model(scale(x[batch])), y[batch])
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        losses.append(loss.item())
    return losses


def measure(model, x, y):
    out = torch.cat([model(scale(part)) for part in x.split(500)])
    accuracy = (out.argmax(1) == y).float().mean().item()
    return {"test_accuracy": accuracy, "loss": cross_entropy(out, y).item()}


def scale(images):
    return images.float() / 64 - 2


class Cifar(weir.Trainer):
    metrics = {"test_accuracy": "up", "loss": "down"}

    def setup(self, run):
        self.model = resnet()
        every = run.args.get("every", 1)  # 10 takes a tenth of all images
        x, y, *test = (torch.from_numpy(a) for a in load())
        self.x, self.y = x[::every], y[::every]
        self.test = [a[:: run.args.get("test_every", every)] for a in test]
        self.parts = weir.split(self.y, run.clients, "dirichlet", alpha=0.1, seed=run.seed)

    def samples(self, client):
        return len(self.parts[client])

    def work(self, client, round):
        indices, local = self.parts[client.id], round.local
        batches = weir.batches(indices, local["batch"], round.rng)
        losses = train(self.model, self.x, self.y, batches, local["lr"])
        return weir.Report(sum(losses) / len(losses), samples=len(indices), steps=len(losses))

    def evaluate(self):
        return measure(self.model, *self.test)


if __name__ == "__main__":
    weir.serve(Cifar)
