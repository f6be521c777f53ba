"""The script of beside_ddp.py. It fine-tunes all of MiniLM alone, under torchrun, or with weir run.

It reads settings.json and passages.pt from its folder. Every step is padded to a fixed time, so
that hosts which share a few cores behave like machines of their own.
"""

import json
import os
import time
from pathlib import Path

import torch
import transformers
from torch.distributed.algorithms.ddp_comm_hooks import post_localSGD_hook, powerSGD_hook
from torch.distributed.algorithms.model_averaging.averagers import PeriodicModelAverager

import weir

settings = json.loads(Path("settings.json").read_text())
rank, ranks = int(os.environ.get("RANK", "0")), int(os.environ.get("WORLD_SIZE", "1"))
steps, method = settings["steps"], settings["method"]

torch.set_flush_denormal(True)
torch.manual_seed(0)  # the same head everywhere
model = trained = transformers.AutoModelForSequenceClassification.from_pretrained(
    settings["model"], num_labels=settings["classes"]
).train()
if ranks > 1:
    torch.distributed.init_process_group("gloo")
    # With several buckets, PowerSGD's collectives reach gloo in no fixed order.
    bucket_megabytes = 1000 if method == "powersgd" else None
    trained = torch.nn.parallel.DistributedDataParallel(
        model, init_sync=False, gradient_as_bucket_view=True, bucket_cap_mb=bucket_megabytes
    )
if method == "powersgd":
    factors = powerSGD_hook.PowerSGDState(None, settings["matrix_rank"], start_powerSGD_iter=2)
    trained.register_comm_hook(factors, powerSGD_hook.powerSGD_hook)
if method == "post-local":
    local = post_localSGD_hook.PostLocalSGDState(None, None, 0, post_local_gradient_allreduce=False)
    trained.register_comm_hook(local, post_localSGD_hook.post_localSGD_hook)
torch.manual_seed(rank)
passages = torch.load("passages.pt")
sampler = torch.utils.data.DistributedSampler(passages, ranks, rank) if ranks > 1 else None
loader = torch.utils.data.DataLoader(passages, settings["batch"], ranks == 1, sampler)
optimizer = torch.optim.AdamW(model.parameters(), lr=settings["lr"], fused=True)
scheduler = transformers.get_cosine_schedule_with_warmup(optimizer, steps // 20, steps)
step_starts: list[float] = []


def pad_step(*_: object) -> None:
    time.sleep(max(0, step_starts[-1] + settings["step_seconds"] - time.monotonic()))


# The padding precedes weir's hook, so it hides none of weir's exchange, but does hide DDP's.
optimizer.register_step_post_hook(pad_step)
if method == "post-local":
    averager = PeriodicModelAverager(settings["period"], warmup_steps=settings["period"] - 1)
    optimizer.register_step_post_hook(lambda *_: averager.average_parameters(model.parameters()))
for _, rows in weir.prepare(model, optimizer, loader, scheduler).steps(steps):
    step_starts.append(time.monotonic())
    loss = trained(rows[:, :-1], labels=rows[:, -1]).loss
    loss.backward()
    optimizer.step()
    optimizer.zero_grad()
    scheduler.step()

if rank == 0:
    Path("times.json").write_text(json.dumps([*step_starts, time.monotonic()]))
    torch.save(model.state_dict(), "model.pt")
if ranks > 1:
    torch.distributed.destroy_process_group()
