"""Trains the GPT at one site of a run: in one process, or in all ranks that torchrun starts."""

import os

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

import weir

from gpt import GPT, Batches, compute_loss, estimate_loss, load_plays

run = weir.join()
rank = int(os.environ.get("RANK", 0))
if torch.cuda.is_available():
    torch.cuda.set_device(int(os.environ.get("LOCAL_RANK", 0)))
    torch.set_default_device("cuda")
torch.manual_seed(run.seed)
train, validation = load_plays()
train = train.chunk(run.clients)[run.client]
batches = Batches(train, run.args["batch"], f"{run.seed} {run.client} {rank}")
gpt = GPT(run.args["width"], run.args["layers"])
model: torch.nn.Module = gpt
if "RANK" in os.environ:
    dist.init_process_group("nccl" if torch.cuda.is_available() else "gloo")
    model = DistributedDataParallel(gpt)
optimizer = torch.optim.AdamW(model.parameters(), run.local["lr"], (0.9, 0.99), fused=True)
run.attach(
    model, optimizer, keep=[batches], evaluate=lambda: {"loss": estimate_loss(gpt, validation)}
)
while not run.over:
    loss = compute_loss(model, train, next(batches))
    run.log(loss, samples=batches.size)
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()
    run.step()
