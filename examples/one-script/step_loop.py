"""A loop over steps, as in nanoGPT: a transformer learns Shakespeare, character by character."""

import argparse
import math

import torch
from torch import nn
from torch.nn.functional import cross_entropy

import weir

from corpora import load_plays

BATCH, CONTEXT, WIDTH, PEAK_RATE = 8, 64, 96, 2e-3

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--steps", type=int, default=2000)
parser.add_argument("--validate-every", type=int, default=500)
args = parser.parse_args()


class Transformer(nn.Module):
    def __init__(self, symbols: int) -> None:
        super().__init__()
        self.symbol, self.place = nn.Embedding(symbols, WIDTH), nn.Embedding(CONTEXT, WIDTH)
        self.blocks = nn.ModuleList(
            nn.TransformerEncoderLayer(WIDTH, 4, 4 * WIDTH, 0, batch_first=True, norm_first=True)
            for _ in range(2)
        )
        self.head = nn.Sequential(nn.LayerNorm(WIDTH), nn.Linear(WIDTH, symbols))

    def forward(self, characters: torch.Tensor) -> torch.Tensor:
        x = self.symbol(characters) + self.place.weight
        mask = nn.Transformer.generate_square_subsequent_mask(CONTEXT, device=x.device)
        for block in self.blocks:
            x = block(x, mask, is_causal=True)
        return self.head(x)


def compute_loss(text: torch.Tensor, starts: torch.Tensor) -> torch.Tensor:
    pieces = text[starts[:, None] + torch.arange(CONTEXT + 1)].to(device)
    return cross_entropy(model(pieces[:, :-1]).flatten(0, 1), pieces[:, 1:].flatten())


def compute_rate(step: int) -> float:
    """A linear warm-up over a twentieth of the steps, within a cosine."""
    share: float = (step + 1) / (args.steps + 1)
    return PEAK_RATE * min(20 * share, (1 + math.cos(math.pi * share)) / 2)


torch.manual_seed(0)
device = "cuda" if torch.cuda.is_available() else "cpu"
symbols, plays = torch.tensor(list(load_plays().encode())).unique(return_inverse=True)
training, validation = plays.tensor_split([len(plays) * 9 // 10])
model = Transformer(len(symbols)).to(device)
optimizer = torch.optim.AdamW(model.parameters(), PEAK_RATE, betas=(0.9, 0.99))

loader = weir.prepare(model, optimizer)  # weir
for step in loader.range(args.steps, every=args.validate_every):  # weir, in place of range
    optimizer.param_groups[0]["lr"] = compute_rate(step)
    optimizer.zero_grad()
    compute_loss(training, torch.randint(len(training) - CONTEXT, (BATCH,))).backward()
    optimizer.step()
    if (step + 1) % args.validate_every == 0 or step + 1 == args.steps:
        with torch.no_grad():
            starts = torch.arange(0, len(validation) - CONTEXT, 8 * CONTEXT)
            val_loss = compute_loss(validation, starts).item()
        print(f"step {step + 1}: validation loss {val_loss:.4f}")
        loader.report(val_loss=val_loss)  # weir
torch.save(model.state_dict(), "final.pt")
