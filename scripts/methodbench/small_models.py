"""The small trainers of compare.py.

Each reads `problem.args.data`, the folder of data sets, and evaluates on `problem.args.split`:
`validation` or `test`. No client trains on either.
"""

import functools
import gzip
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor, nn
from torch.nn import functional

import weir

SYMBOLS = 65
TRAINING_CHARACTERS = 1_000_000
TRAINING_IMAGES = 12_000
HELD_OUT_IMAGES = 2_000


@functools.cache
def load_plays(data: str) -> dict[str, Tensor]:
    """Returns the characters of Shakespeare's plays, by split."""
    raw = gzip.decompress(Path(data, "shakespeare/input.txt.gz").read_bytes())
    text = torch.tensor(np.unique(np.frombuffer(raw, np.uint8), return_inverse=True)[1])
    validation, test = text[TRAINING_CHARACTERS:].chunk(2)
    return {"train": text[:TRAINING_CHARACTERS], "validation": validation, "test": test}


@functools.cache
def load_images(data: str, name: str, split: str) -> tuple[Tensor, Tensor]:
    """Returns a split's images, reduced to 14 x 14 pixels, and their labels."""
    prefix = Path(data, name, "t10k" if split == "test" else "train")
    first = TRAINING_IMAGES if split == "validation" else 0
    count = TRAINING_IMAGES if split == "train" else HELD_OUT_IMAGES

    def read_items(file: str, header: int, size: int) -> Tensor:
        with gzip.open(f"{prefix}-{file}-ubyte.gz") as items:
            items.seek(header + first * size)
            return torch.tensor(np.frombuffer(items.read(count * size), np.uint8))

    images = read_items("images-idx3", 16, 28 * 28).view(-1, 1, 28, 28) / 90 - 0.8
    return functional.avg_pool2d(images, 2), read_items("labels-idx1", 8, 1).long()


class StepTrainer(weir.Trainer):
    """Takes `local.steps` steps, by default with a new AdamW in every round."""

    model: nn.Module
    parts: Sequence[NDArray[Any]]

    def compute_loss(self, batch: Tensor) -> Tensor:
        raise NotImplementedError

    def make_optimizer(self, client: int, lr: float) -> torch.optim.Optimizer:
        return torch.optim.AdamW(self.model.parameters(), lr, fused=True)

    def samples(self, client: int) -> int:
        return len(self.parts[client])

    def work(self, client: weir.Client, round: weir.Round) -> weir.Report:
        optimizer, total = self.make_optimizer(client.id, round.local["lr"]), 0.0
        batches = round.rng.choice(self.parts[client], (round.steps, round.local["batch"]))
        for batch in torch.tensor(batches):
            loss = self.compute_loss(batch)
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
            total += loss.item()
        return weir.TrainResult(total / round.steps, batches.size, round.steps)


class TransformerModel(nn.Module):
    def __init__(self, context: int, width: int = 32) -> None:
        super().__init__()
        self.symbol = nn.Embedding(SYMBOLS, width)
        self.position = nn.Parameter(0.1 * torch.randn(context, width))
        nn.init.normal_(self.symbol.weight, std=0.1)
        self.qkv = nn.Sequential(nn.LayerNorm(width), nn.Linear(width, 3 * width))
        self.projection = nn.Linear(width, width)
        self.mlp = nn.Sequential(
            nn.LayerNorm(width), nn.Linear(width, 4 * width), nn.ReLU(), nn.Linear(4 * width, width)
        )
        self.head = nn.Sequential(nn.LayerNorm(width), nn.Linear(width, SYMBOLS))

    def forward(self, text: Tensor) -> Tensor:
        x = self.symbol(text) + self.position
        q, k, v = self.qkv(x).view(*text.shape, 3, 2, -1).permute(2, 0, 3, 1, 4)
        attended = functional.scaled_dot_product_attention(q, k, v, is_causal=True)
        x = x + self.projection(attended.transpose(1, 2).flatten(2))
        return self.head(x + self.mlp(x))


class Transformer(StepTrainer):
    """A transformer of one layer predicts characters. Each client has a part of the plays."""

    metrics = {"loss": "down"}
    context, evaluation_stride = 16, 200

    def setup(self, run: weir.Run) -> None:
        torch.manual_seed(run.seed)
        plays = load_plays(run.args["data"])
        self.passages = plays["train"].unfold(0, self.context + 1, 1)
        self.held_out = plays[run.args["split"]].unfold(0, self.context + 1, self.evaluation_stride)
        self.parts = np.array_split(np.arange(len(self.passages)), run.clients)
        self.model = self.make_model()

    def make_model(self) -> nn.Module:
        return TransformerModel(self.context)

    def score_passages(self, text: Tensor) -> Tensor:
        logits = self.model(text[:, :-1])
        return functional.cross_entropy(logits.flatten(0, 1), text[:, 1:].flatten())

    def compute_loss(self, batch: Tensor) -> Tensor:
        return self.score_passages(self.passages[batch])

    def evaluate(self) -> dict[str, float]:
        return {"loss": self.score_passages(self.held_out).item()}


class CharacterMLP(Transformer):
    """An MLP predicts a character from eight. Each client keeps Adam's moments between rounds."""

    context, evaluation_stride = 8, 12

    def make_model(self) -> nn.Module:
        self.optimizers: dict[int, torch.optim.Optimizer] = {}  # one process trains all clients
        symbol, hidden, head = (
            nn.Embedding(SYMBOLS, 16),
            nn.Linear(128, 128),
            nn.Linear(128, SYMBOLS),
        )
        for layer, deviation in (symbol, 0.3), (hidden, 0.1), (head, 0.05):
            nn.init.normal_(layer.weight, std=deviation)
        return nn.Sequential(symbol, nn.Flatten(), hidden, nn.ReLU(), head)

    def make_optimizer(self, client: int, lr: float) -> torch.optim.Optimizer:
        if client not in self.optimizers:
            parameters = self.model.parameters()
            self.optimizers[client] = torch.optim.Adam(parameters, lr, (0.9, 0.99), fused=True)
        return self.optimizers[client]

    def score_passages(self, text: Tensor) -> Tensor:
        return functional.cross_entropy(self.model(text[:, :-1]), text[:, -1])


class DigitMLP(StepTrainer):
    """An MLP classifies MNIST with AdamW. Most clients have only a few of the digits."""

    metrics = {"test_accuracy": "up"}
    dataset, dirichlet_alpha = "mnist", 0.1

    def setup(self, run: weir.Run) -> None:
        torch.manual_seed(run.seed)
        self.x, self.y = load_images(run.args["data"], self.dataset, "train")
        self.held_out = load_images(run.args["data"], self.dataset, run.args["split"])
        self.parts = weir.split(
            self.y, run.clients, "dirichlet", alpha=self.dirichlet_alpha, seed=run.seed
        )
        self.model = self.make_model()

    def make_model(self) -> nn.Module:
        return nn.Sequential(nn.Flatten(), nn.Linear(196, 96), nn.ReLU(), nn.Linear(96, 10))

    def compute_loss(self, batch: Tensor) -> Tensor:
        return functional.cross_entropy(self.model(self.x[batch]), self.y[batch])

    def evaluate(self) -> dict[str, float]:
        x, y = self.held_out
        return {"test_accuracy": (self.model(x).argmax(1) == y).float().mean().item()}


class CNN(DigitMLP):
    """Two convolutions with BatchNorm classify Fashion-MNIST, with momentum SGD."""

    dataset, dirichlet_alpha = "fashion-mnist", 0.3

    def make_model(self) -> nn.Module:
        layers = []
        for inputs, outputs in (1, 16), (16, 32):
            layers += [nn.Conv2d(inputs, outputs, 3, 2, 1), nn.BatchNorm2d(outputs), nn.ReLU()]
        return nn.Sequential(*layers, nn.Flatten(), nn.Linear(512, 10))

    def make_optimizer(self, client: int, lr: float) -> torch.optim.Optimizer:
        return torch.optim.SGD(self.model.parameters(), lr, 0.9, fused=True)
