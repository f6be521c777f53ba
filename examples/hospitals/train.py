"""Five hospitals train with record-level privacy. Fashion-MNIST stands in for their scans."""

import gzip
import os
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import torch
from torch.nn.functional import cross_entropy
from torch.utils.data import TensorDataset

import weir

DATA = Path(os.environ.get("WEIR_DATA", "../../data")) / "fashion-mnist"


def load_images(part: str) -> tuple[torch.Tensor, torch.Tensor]:
    """Returns images and labels. Shift and scale are constants: the data's mean is private too."""

    def read_file(name: str, header: int) -> torch.Tensor:
        data = gzip.decompress((DATA / f"{part}-{name}-ubyte.gz").read_bytes())
        return torch.from_numpy(np.frombuffer(data, np.uint8, offset=header).copy())

    images = read_file("images-idx3", 16).reshape(-1, 784) / 64 - 1
    return images, read_file("labels-idx1", 8).long()


class Hospital(weir.Trainer):
    metrics = {"test_accuracy": "up"}

    def setup(self, run: weir.Run) -> None:
        x, y = load_images("train")  # a real site reads only its own patients, one item for each
        parts = weir.split(y, run.clients, "dirichlet", alpha=0.5, seed=run.seed)
        self.patients = [TensorDataset(x[part], y[part]) for part in parts]
        self.public_x, self.public_y = load_images("t10k")
        self.model = torch.nn.Linear(784, 10)

    def samples(self, client: int) -> int:
        return len(self.patients[client])

    def compute_losses(self, batch: Sequence[torch.Tensor]) -> torch.Tensor:
        x, y = batch
        return cross_entropy(self.model(x), y, reduction="none")

    def work(self, client: weir.Client, round: weir.Round) -> weir.Report:
        optimizer = torch.optim.SGD(self.model.parameters(), lr=round.local["lr"])
        return weir.train_private(
            self.model, optimizer, self.patients[client], round, self.compute_losses
        )

    def evaluate(self) -> dict[str, float]:
        is_right = self.model(self.public_x).argmax(1) == self.public_y
        return {"test_accuracy": is_right.float().mean().item()}


if __name__ == "__main__":
    weir.serve(Hospital)
