"""Trains a small GPT on Shakespeare's plays, character by character."""

import sys
from pathlib import Path

import torch

from gpt import CONTEXT, GPT, compute_loss, estimate_loss, load_plays

BATCH = 12


def report(step):
    """Prints the validation loss now and then, and saves an early model for train.py."""
    if step % 200 == 0:
        print(f"step {step}: validation loss {estimate_loss(model, validation):.4f}", flush=True)
    if step == 800:
        torch.save(model.state_dict(), Path(__file__).with_name("gpt.pt"))


torch.manual_seed(1)
if torch.cuda.is_available():
    torch.set_default_device("cuda")
train, validation = load_plays()
model = GPT()
if len(sys.argv) > 1:  # a model to begin with
    model.load_state_dict(torch.load(sys.argv[1]))
optimizer = torch.optim.AdamW(model.parameters(), lr=1e-3, betas=(0.9, 0.99), weight_decay=0.1)
for step in range(2001):
    report(step)
    loss = compute_loss(model, train, torch.randint(len(train) - CONTEXT, (BATCH,)))
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()
