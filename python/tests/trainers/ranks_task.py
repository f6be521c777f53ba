"""The task of the scripts with several ranks, and what they record for the tests."""

import os
import signal
from pathlib import Path

import torch
from torch import nn

SAMPLES, BATCH = 40, 8  # of a site


def make_model():
    """The shards of two ranks are uneven in the first layer, and empty in the last."""
    torch.manual_seed(1)
    return nn.Sequential(nn.Linear(4, 5), nn.Tanh(), nn.Linear(5, 1))


def make_data(client):
    x = torch.randn(SAMPLES, 4, generator=torch.Generator().manual_seed(client)) + client
    return [{"x": x[i], "y": x[i].sin().sum(), "index": i} for i in range(SAMPLES)]


def compute_loss(model, batch):
    device = next(model.parameters()).device
    return (model(batch["x"].to(device))[:, 0] - batch["y"].to(device)).square().mean()


def make_optimizer(parameters, is_sharded=False):
    if is_sharded:
        from torch.distributed.optim import ZeroRedundancyOptimizer

        optimizer = ZeroRedundancyOptimizer(parameters, torch.optim.AdamW, lr=0.01)
    else:
        optimizer = torch.optim.AdamW(parameters, 0.01)
    return optimizer, torch.optim.lr_scheduler.LambdaLR(optimizer, lambda step: 0.95**step)


def make_loader(client, rank, ranks):
    data = make_data(client)
    sampler = torch.utils.data.DistributedSampler(data, ranks, rank)
    return torch.utils.data.DataLoader(data, BATCH // ranks, sampler=sampler)


def evaluate(model):
    return {"loss": compute_loss(model, torch.utils.data.default_collate(make_data(0)))}


def record_step(run, step, batch):
    """Logs a step's samples, and kills the last rank of client 0 once, at `problem.args.crash`."""
    rank, ranks = 0, 1
    if torch.distributed.is_initialized():
        rank, ranks = torch.distributed.get_rank(), torch.distributed.get_world_size()
    with open(f"batches-{run.client}-{rank}", "a") as log:
        print(step, *batch["index"].tolist(), file=log)
    is_victim = (run.client, rank, step) == (0, ranks - 1, run.args.get("crash"))
    if is_victim and not Path("crashed").exists():
        Path("crashed").touch()
        os.kill(os.getpid(), signal.SIGKILL)


def require_equal_ranks(model):
    if torch.distributed.is_initialized():
        mine = torch.nn.utils.parameters_to_vector(model.parameters()).detach()
        first = mine.clone()
        torch.distributed.broadcast(first, 0)
        assert torch.equal(first, mine), "the ranks of DDP differ"
