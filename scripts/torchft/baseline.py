"""One site of torchft's DiLoCo: baseline.py SITE ADDRESS SEED SCHEDULE. compare.py starts it.

The ranks train with DDP. Only rank 0 uses torchft, and passes its results on: if every rank did,
the site would send the whole model twice.
"""

import json
import os
import socket
import sys
import time
from datetime import timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Any

import setting
import torch
import torch._dynamo  # optimisers import it, so the ranks share the cost by importing it first
import torch.distributed as dist
from probe import Probe
from torch.nn.parallel import DistributedDataParallel

from gpt import GPT, Batches, compute_loss, load_plays

if TYPE_CHECKING:  # only rank 0 imports torchft, after the fork
    from torchft import Manager
    from torchft.local_sgd import DiLoCo

site, address, seed = int(sys.argv[1]), sys.argv[2], int(sys.argv[3])
plan = setting.Schedule(**json.loads(sys.argv[4]))
interval = plan.scale_steps(
    plan.steps // plan.fragments, site
)  # steps from one exchange to the next
delay = plan.scale_steps(plan.delay, site)
socket.gethostname = lambda: address  # torchft advertises it, and the lab has no names

rank = 0 if os.fork() else 1
os.environ.update(MASTER_ADDR=address, MASTER_PORT="29500", GLOO_SOCKET_IFNAME="eth0")
dist.init_process_group("gloo", rank=rank, world_size=setting.RANKS)
probe = Probe(site, rank)
torch.manual_seed(seed)
train = load_plays()[0].chunk(len(setting.STEP_SECONDS))[site]
batches = Batches(train, setting.BATCH, f"{seed} {site} {rank}")
gpt = GPT(setting.WIDTH, setting.LAYERS)
model = DistributedDataParallel(gpt)
optimizer = torch.optim.AdamW(model.parameters(), setting.LR, (0.9, 0.99), fused=True)
healed = False


def heal_site(state: dict[str, Any]) -> None:
    """Takes the state of another site, as torchft asks of a site that has missed an exchange."""
    global healed
    gpt.load_state_dict(state["model"])
    optimizer.load_state_dict(state["optimizer"])
    healed = True


def start_diloco() -> tuple["Manager", "DiLoCo", list[torch.nn.Module]]:
    from torchft import Manager, ProcessGroupGloo
    from torchft.local_sgd import DiLoCo

    manager = Manager(
        ProcessGroupGloo(timedelta(seconds=10)),
        heal_site,
        lambda: {"model": gpt.state_dict(), "optimizer": optimizer.state_dict()},
        min_replica_size=2,
        use_async_quorum=False,
        rank=0,
        world_size=1,
        replica_id=f"site_{site}",
        hostname=address,
        init_sync=False,
        quorum_retries=100,  # so that a site outlives the lighthouse's restart
    )
    parts = setting.split_model(gpt, plan.fragments)
    outer = [
        torch.optim.SGD(p.parameters(), plan.outer_lr, plan.momentum, nesterov=True) for p in parts
    ]
    diloco = DiLoCo(
        manager,
        parts,
        optimizer,
        outer,
        sync_every=interval * plan.fragments,
        use_bucketization=True,
        fragment_sync_delay=delay,
        fragment_update_alpha=plan.alpha,
    )
    return manager, diloco.__enter__(), parts


def get_global_parameters() -> list[torch.Tensor]:
    """Returns the parameters of the outer optimiser, in the model's order."""
    by_id = {
        id(p): fragment.original_parameters[name]
        for part, fragment in zip(parts, diloco._fragments, strict=True)
        for name, p in part.named_parameters()
    }
    return [by_id[id(p)] for p in gpt.parameters()]


def share_with_other_rank(commits: int) -> None:
    """Passes on what an exchange, or healing, has changed in rank 0."""
    box: list[Any] = [gpt.state_dict(), optimizer.state_dict() if healed else None, commits]
    dist.broadcast_object_list(box)
    if rank > 0:
        gpt.load_state_dict(box[0])
        if box[1]:
            optimizer.load_state_dict(box[1])
    # torchft keeps no data position. Without this line a restarted site would repeat its batches.
    batches.position = max(batches.position, box[2] * interval)


if rank == 0:
    manager, diloco, parts = start_diloco()
    probe.record_event(event="ready")
while not Path(os.environ["PROBE"], "go").exists():
    time.sleep(0.02)
commits = 0
while True:
    for step in range(1, interval + 1):
        optimizer.zero_grad()
        compute_loss(model, train, next(batches)).backward()
        optimizer.step()
        if step == interval - delay and delay:
            share_with_other_rank(0)
    if rank == 0:
        committed = manager.current_step() == commits + 1
        probe.record_update(counted=committed and not healed)
        if manager.current_step() > commits:
            probe.record_model(get_global_parameters())
        commits = manager.current_step()
    share_with_other_rank(commits)
    healed = False
