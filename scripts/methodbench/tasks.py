"""The tiny models of speedup.py, each with the data on which it is trained."""

import functools
import gzip
import math
import os
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from pydoc_data.topics import topics

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional

SYMBOLS, WARMUP_RATIO, PRETRAINING_STEPS = 96, 0.05, 4000
ADAMW = {
    "beta1": 0.9,
    "beta2": 0.999,
    "weight_decay": 0.01,
    "eps": 1e-8,
    "amsgrad": False,
    "maximize": False,
}


def follow_cosine(share: float) -> float:
    """Returns the factor of the learning rate when a share of the steps is taken."""
    decayed = min(1, max(0, share - WARMUP_RATIO) / (1 - WARMUP_RATIO))
    return min(share / WARMUP_RATIO, (1 + math.cos(math.pi * decayed)) / 2)


@dataclass(frozen=True)
class Task:
    """A model whose forward pass returns the loss of some rows."""

    model: nn.Module
    training: Tensor
    validation: Tensor
    test: Tensor
    batch: int


def shuffle_batches(rows: Tensor, batch: int, *seed: int) -> Iterator[Tensor]:
    """Passes through the rows again and again, each time in a new order."""
    rng = np.random.default_rng(seed)
    while True:
        order = torch.from_numpy(rng.permutation(len(rows)))
        for start in range(0, len(rows) - batch + 1, batch):
            yield rows[order[start : start + batch]]


class Training:
    """One machine's batches and AdamW state.

    It calls the kernel of torch.optim.AdamW with that class's defaults, since the class takes as
    long for a step as these models do.
    """

    def __init__(self, model: nn.Module, batches: Iterator[Tensor]) -> None:
        self.model, self.batches = model, batches
        self.weights = [p for p in model.parameters() if p.requires_grad]
        self.means = [torch.zeros_like(p) for p in self.weights]
        self.squares = [torch.zeros_like(p) for p in self.weights]
        self.steps = torch.zeros(())

    def take_steps(self, rates: Iterable[float]) -> float:
        """Takes a step at each rate, and returns the last loss."""
        for lr in rates:
            loss = self.model(next(self.batches))
            gradients = torch.autograd.grad(loss, self.weights)
            self.steps += 1
            counts = [self.steps] * len(self.weights)
            state: list[list[Tensor]] = [self.means, self.squares, [], counts]
            with torch.no_grad():
                torch._fused_adamw_(self.weights, gradients, *state, lr=lr, **ADAMW)
        return float(loss.item())


def train_alone(
    model: nn.Module, rows: Tensor, batch: int, lr: float, steps: int, seed: int = 0
) -> None:
    rates = (lr * follow_cosine((step + 0.5) / steps) for step in range(steps))
    Training(model, shuffle_batches(rows, batch, seed)).take_steps(rates)


class Classifier(nn.Sequential):
    """Predicts the last column of a row from the others."""

    def forward(self, rows: Tensor) -> Tensor:
        return functional.cross_entropy(super().forward(rows[:, :-1]), rows[:, -1].long())


class Transformer(nn.Module):
    """One layer predicts every character of a row from those before it."""

    def __init__(self, context: int = 16, width: int = 32) -> None:
        super().__init__()
        linear = functools.partial(nn.Linear, bias=False)
        self.symbol = nn.Parameter(torch.randn(SYMBOLS, width) / SYMBOLS**0.5)
        self.position = nn.Parameter(torch.randn(context, width) / context**0.5)
        self.qkv, self.projection = linear(width, 3 * width), linear(width, width)
        self.mlp = nn.Sequential(linear(width, 4 * width), nn.ReLU(), linear(4 * width, width))
        self.head, self.norm = linear(width, SYMBOLS), nn.LayerNorm(width, elementwise_affine=False)

    def forward(self, rows: Tensor) -> Tensor:
        x = functional.embedding(rows[:, :-1], self.symbol) + self.position
        q, k, v = self.qkv(self.norm(x)).view(*x.shape[:2], 3, 2, -1).permute(2, 0, 3, 1, 4)
        attended = functional.scaled_dot_product_attention(q, k, v, is_causal=True)
        x = x + self.projection(attended.transpose(1, 2).flatten(2))
        logits = self.head(self.norm(x + self.mlp(self.norm(x))))
        return functional.cross_entropy(logits.flatten(0, 1), rows[:, 1:].flatten())


def cut_passages(text: bytes, width: int) -> Tensor:
    codes = np.frombuffer(b" ".join(text.split()), np.uint8).clip(32, 127) - 32
    return torch.tensor(codes).long().unfold(0, width, 1)


def make_language_task(data: str, model: nn.Module, width: int, batch: int, held_out: int) -> Task:
    """Pretrains on Python's source, for fine-tuning on plays and on Python's manual."""
    source = b"".join(p.read_bytes() for p in sorted(Path(os.__file__).parent.glob("[a-d]*.py")))
    train_alone(model, cut_passages(source, width), batch, 0.005, PRETRAINING_STEPS)
    plays = gzip.decompress(Path(data, "shakespeare/input.txt.gz").read_bytes())
    texts = [plays, "".join(topics.values()).encode()]
    rows = torch.cat([cut_passages(text[:300_000], width) for text in texts])
    block, order = torch.arange(len(rows)) // 1000 % 16, torch.randperm(len(rows))
    rows, block = rows[order], block[order]
    validation, test = rows[block == 0][:held_out], rows[block == 8][:held_out]
    return Task(model, rows[block % 8 != 0][:200_000], validation, test, batch)


def make_text_task(data: str) -> Task:
    symbol = nn.Embedding(SYMBOLS, 12)
    nn.init.normal_(symbol.weight, std=SYMBOLS**-0.5)
    layers = symbol, nn.Flatten(), nn.Linear(72, 96), nn.ReLU(), nn.Linear(96, SYMBOLS)
    return make_language_task(data, Classifier(*layers), 7, 32, 5000)


def make_transformer_task(data: str) -> Task:
    return make_language_task(data, Transformer(), 17, 8, 400)


def make_images_task(data: str) -> Task:
    """An MLP learns Fashion-MNIST, at half the resolution, from random weights."""

    def read_items(file: str, header: int) -> Tensor:
        with gzip.open(Path(data, f"fashion-mnist/train-{file}-ubyte.gz")) as items:
            return torch.tensor(np.frombuffer(items.read()[header:], np.uint8))

    images = read_items("images-idx3", 16).view(-1, 1, 28, 28) / 90 - 0.8
    labels = read_items("labels-idx1", 8)[:, None]
    rows = torch.cat([functional.avg_pool2d(images, 2).flatten(1), labels], 1)
    model = Classifier(
        nn.Linear(196, 64), nn.ReLU(), nn.Linear(64, 64), nn.ReLU(), nn.Linear(64, 10)
    )
    return Task(model, rows[:50_000], rows[50_000:55_000], rows[55_000:], 16)
