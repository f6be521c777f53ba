"""The torch trainer of `weir bench trainer`. A round takes as many steps as it has epochs."""

import time
from itertools import pairwise

import torch
from torch import nn
from torch.nn.functional import cross_entropy

import weir


class Net(weir.Trainer):
    def setup(self, run):
        torch.set_num_threads(1)
        widths = run.args["widths"]
        layers = [nn.Linear(a, b) for a, b in pairwise(widths)]
        self.model = nn.Sequential(*[m for layer in layers for m in (layer, nn.ReLU())][:-1])
        self.x, self.y = torch.randn(20, widths[0]), torch.randint(widths[-1], (20,))

    def work(self, client, round):
        steps = int(round.epochs)
        for _ in range(steps):
            optimizer = torch.optim.SGD(self.model.parameters(), lr=0.001)
            loss = cross_entropy(self.model(self.x), self.y)
            loss.backward()
            optimizer.step()
            optimizer.zero_grad()
            loss.item()
        return weir.Report(loss=time.process_time(), samples=20 * steps, steps=steps)

    def evaluate(self):
        return {"loss": 1.0}


weir.serve(Net)
