"""A script for torchrun that knows nothing of weir. Its arguments are habits, which may be crossed.

Each rank writes what it has seen into rank-N.json.
"""

import contextlib
import copy
import hashlib
import json
import os
import sys
import time
from pathlib import Path

import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import fp16_compress_hook
from torch.distributed.algorithms.join import Join
from torch.nn.parallel import DistributedDataParallel

habits = set(sys.argv[1:])
EPOCHS, STEPS, BATCH = 4, 45, 16

if "no-group" not in habits:
    dist.init_process_group("gloo")
rank, size = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"])
is_last_rank = rank == size - 1
if "cuda" in habits:  # with gloo, the ranks can share a GPU
    torch.set_default_device("cuda")
torch.manual_seed(0)
inputs = torch.randn(4096, 8)
targets = (inputs @ torch.randn(8, 2)).tanh()
torch.manual_seed(rank)  # DDP spreads the weights of rank 0


class Net(nn.Module):
    def __init__(self):
        super().__init__()
        norm = nn.BatchNorm1d(32) if "batch-norm" in habits else nn.Identity()
        self.layers = nn.Sequential(nn.Linear(8, 32), norm, nn.Tanh(), nn.Linear(32, 2))
        if "unused" in habits:
            self.spare = nn.Linear(2, 2)

    def forward(self, x):
        return self.layers(x.to(self.layers[0].weight.dtype)).float()


def digest(tensors):
    floats = (t.detach().float().cpu().numpy().tobytes() for t in tensors if t.is_floating_point())
    return hashlib.sha256(b"".join(floats)).hexdigest()


net = Net().to(torch.bfloat16 if "bfloat16" in habits else torch.float32)
model = net
if not habits & {"no-ddp", "no-group"}:
    model = DistributedDataParallel(
        net, find_unused_parameters="unused" in habits, static_graph="static" in habits
    )
if "hook" in habits:
    model.register_comm_hook(None, fp16_compress_hook)
if "compile" in habits:
    model = torch.compile(model, backend="aot_eager")
weights = list(net.parameters())
trained = [p.detach().clone() for p in weights] if "master" in habits else weights
if "zero" in habits:
    from torch.distributed.optim import ZeroRedundancyOptimizer

    optimizers = [ZeroRedundancyOptimizer(trained, torch.optim.Adam, lr=0.01)]
elif "two-optimisers" in habits:
    optimizers = [torch.optim.Adam(trained[:1], 0.01), torch.optim.Adam(trained[1:], 0.01)]
elif "sgd" in habits:
    optimizers = [torch.optim.SGD(trained, 0.03, momentum=0.9)]
else:
    optimizers = [torch.optim.Adam(trained, 0.01)]
average = copy.deepcopy(net)
seen = {"steps": 0, "validated": {}, "losses": {}, "first_epoch": 0}
if "resume" in habits and Path("last.pt").exists():
    seen["first_epoch"], state = torch.load("last.pt")
    net.load_state_dict(state)


def run_backward():
    passes = 2 if "accumulate" in habits else 1
    for number in range(passes):
        chosen = torch.randint(len(inputs), (BATCH,))
        is_quiet = "no-sync" in habits and number < passes - 1
        with model.no_sync() if is_quiet else contextlib.nullcontext():
            loss = (model(inputs[chosen]) - targets[chosen]).square().mean() / passes
            if "eval-in-step" in habits and seen["steps"] % 20 == 19:
                net.eval()
                net.train()
            loss.backward()
    if "collective" in habits:
        dist.all_reduce(loss.detach())
    return loss


def take_step():
    net.zero_grad()
    if "closure" in habits:
        optimizers[0].step(run_backward)
    else:
        run_backward()
    if "master" in habits:
        for master, weight in zip(trained, weights, strict=True):
            master.grad = weight.grad
    if "no-ddp" in habits:
        for weight in weights:
            dist.all_reduce(weight.grad.div_(size))
    if not ("skip" in habits and is_last_rank and seen["steps"] == 2 * STEPS - 3):
        for optimizer in optimizers["closure" in habits :]:
            optimizer.step()
    with torch.no_grad():
        if "master" in habits:
            torch._foreach_copy_(weights, trained)
        if "decay" in habits:
            torch._foreach_mul_(weights, 0.9999)
    if "average" in habits:
        pairs = zip(average.state_dict().values(), net.state_dict().values(), strict=True)
        for mean, value in pairs:
            mean.copy_(0.9 * mean + 0.1 * value)
    seen["steps"] += 1
    time.sleep(0.01 * ("slow" in habits and is_last_rank) + 0.05 * ("long" in habits))


@contextlib.contextmanager
def swap_in_average():
    own = [p.detach().clone() for p in weights]
    torch._foreach_copy_([p.data for p in weights], [p.data for p in average.parameters()])
    yield
    torch._foreach_copy_([p.data for p in weights], own)


def validate(epoch):
    if "swap" in habits:
        with swap_in_average():
            net.eval()
            assert digest(weights) == digest(average.parameters())
    if "no-eval" not in habits:
        net.eval()
    with torch.no_grad():
        seen["losses"][epoch] = float((net(inputs) - targets).square().mean())
    seen["validated"][epoch] = digest(weights)
    net.train()


def save(epoch):
    if "whole-module" in habits:
        torch.save(net, f"epoch-{epoch}.module")
    torch.save(dict(net.named_parameters()), f"epoch-{epoch}.pt")
    torch.save((epoch + 1, net.state_dict()), "last.tmp")
    os.replace("last.tmp", "last.pt")


for epoch in range(seen["first_epoch"], EPOCHS):
    with Join([model]) if "join" in habits else contextlib.nullcontext():
        for _ in range(STEPS + rank * ("join" in habits)):
            take_step()
    if rank == 0 or "rank-0-validates" not in habits:
        validate(epoch)
    if rank == 0:
        save(epoch)
    if habits & {"barrier", "reload", "resume"}:
        dist.barrier()
    if "reload" in habits and epoch == 2:
        net.load_state_dict(torch.load("epoch-0.pt"), strict=False)
    if epoch == 1 and is_last_rank and "fail" in habits and not seen["first_epoch"]:
        raise ValueError("a mistake of the script")
if dist.is_initialized():
    dist.barrier()
    dist.destroy_process_group()
time.sleep(2 * ("late-file" in habits and is_last_rank))
Path(f"rank-{rank}.json").write_text(json.dumps(seen))
sys.exit(3 * ("late-failure" in habits and is_last_rank))
