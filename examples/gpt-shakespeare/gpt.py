"""A small GPT for Shakespeare's plays, character by character, and its data."""

import gzip
import os
import random
from pathlib import Path

import torch
from torch import nn
from torch.nn.functional import cross_entropy, scaled_dot_product_attention

CONTEXT, HEADS, SYMBOLS = 64, 4, 65


class Block(nn.Module):
    """Attention to earlier characters, and a small network for each character."""

    def __init__(self, width: int) -> None:
        super().__init__()
        self.before, self.between = nn.LayerNorm(width), nn.LayerNorm(width)
        self.attention = nn.Linear(width, 3 * width)
        self.out = nn.Linear(width, width)
        self.network = nn.Sequential(
            nn.Linear(width, 4 * width), nn.GELU(), nn.Linear(4 * width, width)
        )

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        heads = self.attention(self.before(x)).unflatten(2, (3, HEADS, -1)).permute(2, 0, 3, 1, 4)
        query, key, value = heads
        mixed = scaled_dot_product_attention(query, key, value, is_causal=True)
        x = x + self.out(mixed.transpose(1, 2).flatten(2))
        return x + self.network(self.between(x))


class GPT(nn.Module):
    """Predicts each next character of a text."""

    def __init__(self, width: int = 128, layers: int = 4) -> None:
        super().__init__()
        self.symbol, self.place = nn.Embedding(SYMBOLS, width), nn.Embedding(CONTEXT, width)
        self.blocks = nn.Sequential(*[Block(width) for _ in range(layers)], nn.LayerNorm(width))
        self.head = nn.Linear(width, SYMBOLS)
        for name, weights in self.named_parameters():
            if weights.dim() > 1:
                last = name.endswith(("out.weight", "network.2.weight"))
                nn.init.normal_(weights, std=0.02 / (2 * layers) ** 0.5 if last else 0.02)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        return self.head(self.blocks(self.symbol(x) + self.place.weight[: x.shape[1]]))


def load_plays() -> tuple[torch.Tensor, torch.Tensor]:
    """Returns the training text and the validation text: weir data get shakespeare."""
    file = Path(os.environ.get("WEIR_DATA", "data"), "shakespeare/input.txt")
    characters = file.read_bytes() if file.exists() else gzip.open(f"{file}.gz").read()
    text = torch.tensor(list(characters)).unique(return_inverse=True)[1]  # each character's number
    return text[: len(text) * 9 // 10], text[len(text) * 9 // 10 :]


class Batches:
    """An endless sequence of random places in a text, whose position can be saved."""

    def __init__(self, text: torch.Tensor, size: int, seed: str) -> None:
        self.places, self.size, self.seed = range(len(text) - CONTEXT), size, seed
        self.position = 0

    def __next__(self) -> torch.Tensor:
        self.position += 1
        draw = random.Random(f"{self.seed} {self.position}")
        return torch.tensor(draw.sample(self.places, self.size))

    def state_dict(self) -> dict[str, int]:
        return {"position": self.position}

    def load_state_dict(self, state: dict[str, int]) -> None:
        self.position = state["position"]


def compute_loss(model: nn.Module, text: torch.Tensor, places: torch.Tensor) -> torch.Tensor:
    """Returns the loss on the pieces of text that begin at these places."""
    pieces = text[places[:, None] + torch.arange(CONTEXT + 1)]
    return cross_entropy(model(pieces[:, :-1]).flatten(0, 1), pieces[:, 1:].flatten())


@torch.no_grad()
def estimate_loss(model: nn.Module, text: torch.Tensor) -> float:
    """Returns the mean loss on every fourth piece of the text."""
    places = torch.arange(0, len(text) - CONTEXT, 4 * CONTEXT)
    total: float = sum(compute_loss(model, text, p).item() * len(p) for p in places.split(64))
    return total / len(places)
