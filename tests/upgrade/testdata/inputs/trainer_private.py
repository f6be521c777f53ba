"""A trainer with record-level privacy."""

import torch

import weir


class Line(weir.Trainer):
    """Fits a line to 200 points."""

    def setup(self, run: weir.Run) -> None:
        x = torch.randn(200, 2)
        self.points = torch.utils.data.TensorDataset(x, x.sum(1))
        self.model = torch.nn.Linear(2, 1)

    def work(self, client: weir.Client, round: weir.Round) -> weir.Report:
        optimizer = torch.optim.SGD(self.model.parameters(), round.local["lr"])
        return weir.train_private(self.model, optimizer, self.points, round, self.compute_losses)

    def compute_losses(self, batch: list[torch.Tensor]) -> torch.Tensor:
        return (self.model(batch[0])[:, 0] - batch[1]).square()

    def evaluate(self) -> dict[str, float]:
        return {"loss": (self.model(torch.ones(2)) - 2).square().item()}


weir.serve(Line)
