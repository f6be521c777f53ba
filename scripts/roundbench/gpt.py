"""A GPT on the tokens of data.py, with AdamW and bfloat16 autocast."""

import argparse
import math

import numpy as np
import torch
from steps import StepLog
from torch import nn
from torch.nn import functional

import weir

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("data", help="the folder of data.py, as an absolute path")
parser.add_argument("--width", type=int, default=384)
parser.add_argument("--depth", type=int, default=6)
parser.add_argument("--vocabulary", type=int, default=8192)
parser.add_argument("--batch", type=int, default=32)
parser.add_argument("--steps", type=int, default=3000)
parser.add_argument("--lr", type=float, default=2e-3)
parser.add_argument("--step", type=float, default=0, help="seconds")
args = parser.parse_args()
DEVICE = "cuda" if torch.cuda.is_available() else "cpu"
LENGTH, HEAD_SIZE, WARM_UP, EVERY = 256, 64, 0.04, 1000
VALIDATED_WINDOWS = 256 if DEVICE == "cuda" else 4


class Block(nn.Module):
    def __init__(self, width: int) -> None:
        super().__init__()
        self.first_norm = nn.LayerNorm(width, bias=False)
        self.second_norm = nn.LayerNorm(width, bias=False)
        self.qkv = nn.Linear(width, 3 * width, bias=False)
        self.out = nn.Linear(width, width, bias=False)
        self.up = nn.Linear(width, 4 * width, bias=False)
        self.down = nn.Linear(4 * width, width, bias=False)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        heads = self.qkv(self.first_norm(x)).view(len(x), LENGTH, 3, -1, HEAD_SIZE)
        queries, keys, values = heads.permute(2, 0, 3, 1, 4)
        mixed = functional.scaled_dot_product_attention(queries, keys, values, is_causal=True)
        x = x + self.out(mixed.transpose(1, 2).flatten(2))
        return x + self.down(functional.gelu(self.up(self.second_norm(x))))


class GPT(nn.Module):
    def __init__(self, width: int) -> None:
        super().__init__()
        self.words, self.places = nn.Embedding(args.vocabulary, width), nn.Embedding(LENGTH, width)
        self.blocks = nn.Sequential(*(Block(width) for _ in range(args.depth)))
        self.norm = nn.LayerNorm(width, bias=False)
        for name, weights in self.named_parameters():
            if weights.ndim > 1:
                is_residual = name.endswith(("out.weight", "down.weight"))
                nn.init.normal_(weights, std=0.02 / math.sqrt(2 * args.depth if is_residual else 1))

    def forward(self, tokens: torch.Tensor) -> torch.Tensor:
        with torch.autocast(DEVICE, torch.bfloat16):
            x = self.norm(self.blocks(self.words(tokens[:, :-1]) + self.places.weight))
            logits = functional.linear(x, self.words.weight)
            return functional.cross_entropy(logits.flatten(0, 1), tokens[:, 1:].flatten())


def compute_rate(step: int) -> float:
    done = (step + 1) / args.steps
    cosine = 0.1 + 0.45 * (1 + math.cos(math.pi * (done - WARM_UP) / (1 - WARM_UP)))
    return float(args.lr * (done / WARM_UP if done < WARM_UP else cosine))


def compute_loss(tokens: torch.Tensor, starts: torch.Tensor) -> torch.Tensor:
    return model(tokens[starts[:, None] + torch.arange(LENGTH + 1, device=DEVICE)].long())


@torch.no_grad()
def validate() -> float:
    starts = torch.linspace(0, len(held_out) - LENGTH - 2, VALIDATED_WINDOWS, device=DEVICE).long()
    return float(np.mean([compute_loss(held_out, part).item() for part in starts.split(16)]))


torch.manual_seed(1)
stored = np.load(f"{args.data}/code.npz")
train, held_out = (torch.from_numpy(stored[part]).to(DEVICE) for part in ("train", "held_out"))
with torch.device(DEVICE):
    model = GPT(args.width)
groups = [
    {"params": [p for p in model.parameters() if p.ndim > 1], "weight_decay": 0.1},
    {"params": [p for p in model.parameters() if p.ndim == 1], "weight_decay": 0},
]
optimizer = torch.optim.AdamW(groups, args.lr, betas=(0.9, 0.95), fused=True)
loader = weir.prepare(model, optimizer)
log = StepLog(loader.machine, args.step)
for step in loader.range(args.steps, every=EVERY):
    with log.time_step():
        for group in optimizer.param_groups:
            group["lr"] = compute_rate(step)
        starts = torch.randint(len(train) - LENGTH - 1, (args.batch,), device=DEVICE)
        (loss := compute_loss(train, starts)).backward()
        nn.utils.clip_grad_norm_(model.parameters(), 1.0)
        optimizer.step()
        optimizer.zero_grad()
        loss.item()  # waits for the GPU
    if (step + 1) % EVERY == 0 or step + 1 == args.steps:
        loader.report(val_loss=(val_loss := validate()))
log.write_result(val_loss=val_loss, device_gigabytes=torch.cuda.max_memory_allocated() / 1e9)
