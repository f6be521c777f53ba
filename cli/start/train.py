import torch
from torch.nn.functional import cross_entropy

import weir


class Points(weir.Trainer):
    metrics = {"test_accuracy": "up", "loss": "down"}

    def setup(self, run):  # once in a process
        torch.manual_seed(run.seed)
        y = torch.arange(6000) % 10  # your data: here points around ten centres
        x = torch.randn(10, 20)[y] + torch.randn(6000, 20)
        self.x, self.y, self.test = x[:5000], y[:5000], (x[5000:], y[5000:])
        self.model = torch.nn.Sequential(
            torch.nn.Linear(20, 64), torch.nn.ReLU(), torch.nn.Linear(64, 10)
        )
        self.parts = weir.split(self.y, run.clients, "dirichlet", alpha=0.1, seed=run.seed)

    def samples(self, client):
        return len(self.parts[client])

    def work(self, client, round):  # self.model holds the version to start from
        optimizer = torch.optim.SGD(self.model.parameters(), lr=round.local["lr"])
        losses = []
        for batch in round.batches(self.parts[client.id]):  # follows local.batch and local.epochs
            loss = cross_entropy(self.model(self.x[batch]), self.y[batch])
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
            losses.append(loss.item())
        return weir.TrainResult(
            loss=sum(losses) / len(losses), samples=self.samples(client.id), steps=len(losses)
        )

    def evaluate(self):  # in eval mode, without gradients
        x, y = self.test
        out = self.model(x)
        return {
            "loss": cross_entropy(out, y).item(),
            "test_accuracy": (out.argmax(1) == y).float().mean().item(),
        }


if __name__ == "__main__":
    weir.serve(Points)
