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

import weir

settings = json.loads(Path("settings.json").read_text())
rank, ranks = int(os.environ.get("RANK", "0")), int(os.environ.get("WORLD_SIZE", "1"))
steps = settings["steps"]

torch.set_flush_denormal(True)
torch.manual_seed(0)  # the same head everywhere
model = trained = transformers.AutoModelForSequenceClassification.from_pretrained(
    settings["model"], num_labels=settings["classes"]
).train()
if ranks > 1:
    torch.distributed.init_process_group("gloo")
    trained = torch.nn.parallel.DistributedDataParallel(
        model, init_sync=False, gradient_as_bucket_view=True
    )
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
