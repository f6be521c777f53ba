"""Trainers for the tests of record-level privacy."""

import torch
from torch.nn.functional import cross_entropy
from torch.utils.data import TensorDataset

import weir


class ZeroGradients(weir.Trainer):
    """Starts at zero and has zero gradients, so that its model is its noise."""

    items = 100

    def setup(self, run):
        self.model = torch.nn.Linear(250, 200, bias=False)
        torch.nn.init.zeros_(self.model.weight)

    def work(self, client, round):
        optimizer = torch.optim.SGD(self.model.parameters(), lr=round.local["lr"])
        data = TensorDataset(torch.zeros(self.items, 250))
        return weir.train_private(
            self.model, optimizer, data, round, lambda batch: self.model(batch[0]).sum(1)
        )


class Memoriser(weir.Trainer):
    """Fits random labels, which it can only learn by heart."""

    members = 300

    @classmethod
    def draw_candidates(cls):
        """Returns the members, followed by as many other items of the same distribution."""
        generator = torch.Generator().manual_seed(1)
        x = torch.randn(2 * cls.members, 1000, generator=generator) / 1000**0.5
        return x, torch.randint(10, (len(x),), generator=generator)

    def setup(self, run):
        self.data = TensorDataset(*(t[: self.members] for t in self.draw_candidates()))
        self.model = torch.nn.Linear(1000, 10, bias=False)

    def losses(self, batch):
        return cross_entropy(self.model(batch[0]), batch[1], reduction="none")

    def work(self, client, round):
        optimizer = torch.optim.SGD(self.model.parameters(), lr=round.local["lr"])
        if round.privacy:
            return weir.train_private(self.model, optimizer, self.data, round, self.losses)
        for _ in range(round.steps):
            optimizer.zero_grad()
            self.losses(self.data.tensors).mean().backward()
            optimizer.step()
        return weir.Report(None, self.members)

    def evaluate(self):
        return {"loss": 0.0}


if __name__ == "__main__":
    weir.serve(ZeroGradients)
