"""A torch trainer with BatchNorm statistics, constant buffers and a frozen layer."""

import copy
import sys

import torch
from torch.nn.functional import cross_entropy

import weir


class Network(torch.nn.Module):
    """Has each sort of tensor that is not a trained parameter."""

    def __init__(self) -> None:
        super().__init__()
        has_statistics = "plain" not in sys.argv
        self.register_buffer("scale", torch.linspace(0.3, 1.7, 4), persistent=has_statistics)
        self.register_buffer("order", torch.tensor([2, 0, 3, 1]))
        self.frozen = torch.nn.Linear(4, 4).requires_grad_(False)
        self.first = torch.nn.Linear(4, 8)
        self.norm = torch.nn.BatchNorm1d(8) if has_statistics else torch.nn.LayerNorm(8)
        self.last = torch.nn.Linear(8, 2)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        x = self.frozen(x[:, self.order] * self.scale)
        return self.last(self.norm(self.first(x)).relu())


def make_data() -> tuple[torch.Tensor, torch.Tensor]:
    """Returns the same samples in every process."""
    torch.manual_seed(1)
    y = torch.arange(96) % 2
    return torch.randn(96, 4) + y[:, None] + torch.arange(96)[:, None] // 16, y


class Points(weir.Trainer):
    """Client i has samples 16i to 16i+15."""

    buffers = "local" if "local" in sys.argv else "mean"

    def setup(self, run: weir.Run) -> None:
        self.x, self.y = make_data()
        self.model = Network()
        if "target" in sys.argv:
            self.model.target = copy.deepcopy(self.model.last).requires_grad_(False)

    def samples(self, client: int) -> int:
        return 16

    def work(self, client: weir.Client, round: weir.Round) -> weir.Report:
        own = slice(16 * client.id, 16 * client.id + 16)
        loss = cross_entropy(self.model(self.x[own]), self.y[own])
        if "target" in sys.argv:
            self.model.target.load_state_dict(self.model.last.state_dict())
        self.model.zero_grad()
        loss.backward()
        with torch.no_grad():
            for parameter in self.model.parameters():
                if parameter.grad is not None:
                    parameter -= round.local["lr"] * parameter.grad
        return weir.Report(loss=loss.item(), samples=16, steps=1)

    def evaluate(self) -> dict[str, float]:
        return {"loss": cross_entropy(self.model(self.x), self.y).item()}


def run_own_loop() -> None:
    """Trains the same network through weir.join."""
    run = weir.join()
    x, y = make_data()
    model = Network()
    optimizer = torch.optim.SGD([p for p in model.parameters() if p.requires_grad], lr=0.05)
    run.attach(model, optimizer, evaluate=lambda: {"loss": cross_entropy(model(x), y).item()})
    own = slice(16 * run.client, 16 * run.client + 16)
    while not run.over:
        loss = cross_entropy(model(x[own]), y[own])
        run.log(loss, samples=16)
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()


if "join" in sys.argv:
    run_own_loop()
else:
    weir.serve(Points)
