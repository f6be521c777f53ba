"""A script of one process with two optimisers, dropout, a GradScaler and shuffled data."""

import os
import signal
import sys
from pathlib import Path

import torch
from torch import nn

import weir

run = weir.join()
torch.manual_seed(1)
model = nn.Sequential(
    nn.Linear(1, 4), nn.BatchNorm1d(4, momentum=None), nn.Dropout(), nn.Linear(4, 1)
)
first, second = torch.optim.Adam(model[0].parameters()), torch.optim.RMSprop(model[1:].parameters())
scheduler = torch.optim.lr_scheduler.ExponentialLR(second, 0.9)
scaler = torch.amp.GradScaler("cpu", init_scale=4, growth_interval=2)
batches = weir.Cycle(torch.utils.data.DataLoader(torch.arange(20.0)[:, None], 4, shuffle=True))
run.attach(model, [first, second], keep=[scheduler, scaler, batches])
while not run.over:
    step = scheduler.last_epoch
    if step == run.args.get("crash") and not Path("crashed").exists():
        Path("crashed").touch()
        os.kill(os.getppid(), signal.SIGKILL)  # weir
        signal.pause()
    x = next(batches)
    # One write for the line: print would write each piece separately, and the kill could cut it.
    samples = " ".join(map(str, x.int().flatten().tolist()))
    sys.stdout.write(f"step {step} {scaler.get_scale()} {samples}\n")
    model.zero_grad()
    scaler.scale((model(x) - x).square().mean()).backward()
    scaler.step(first)
    scaler.step(second)
    scaler.update()
    scheduler.step()
    run.step()
