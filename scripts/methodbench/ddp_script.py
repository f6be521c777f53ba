"""The scripts that ddp_loss.py measures.

    python -m ddp_script TASKS NAME SEED SHARE RANKS RATE RESULT

A script takes a share of its usual steps, at a multiple of its usual rate. Without a process group,
one process stands for the given number of DDP's ranks: its batch is that many times as large.
"""

from __future__ import annotations

import json
import os
import sys
from pathlib import Path
from typing import Any

import torch
from gain_script import SCRIPTS as PREPARED_SCRIPTS
from gain_script import Script, measure_loss
from tasks import Task, follow_cosine

SCRIPTS = {name: PREPARED_SCRIPTS[name] for name in ("SGD, BatchNorm", "pretrained", "large batch")}
SCRIPTS |= {
    "images": Script("images", 1200, 16, 0.003),
    "text": Script("text", 1200, 32, 0.005),
    "short": PREPARED_SCRIPTS["short"],
}


def main() -> None:
    tasks, name, seed, share, ranks, rate, result = sys.argv[1:]
    script, rank = SCRIPTS[name], int(os.environ.get("RANK", "0"))
    task: Task = torch.load(Path(tasks, f"{script.task}.pt"), weights_only=False, mmap=True)
    model = task.model
    if "WEIR_JOB" in os.environ:
        from weir._ddp.patches import install_patches

        install_patches()  # the fork server has imported torch before weir has started this rank
        torch.distributed.init_process_group("gloo")
        model = torch.nn.parallel.DistributedDataParallel(model)
    torch.manual_seed(int(seed) * 100 + rank)
    weights, lr = [p for p in model.parameters() if p.requires_grad], script.lr * float(rate)
    optimizer: Any = torch.optim.AdamW(weights, lr, fused=True)
    if script.task == "cnn":
        optimizer = torch.optim.SGD(weights, lr, 0.9, fused=True)
    steps, batch = round(script.steps * float(share)), script.batch * int(ranks)
    scheduler = torch.optim.lr_scheduler.LambdaLR(
        optimizer, lambda step: follow_cosine((step + 0.5) / steps)
    )
    for _ in range(steps):
        optimizer.zero_grad()
        model(task.training[torch.randint(len(task.training), (batch,))]).backward()
        optimizer.step()
        scheduler.step()
    if rank == 0:
        losses = [measure_loss(task.model, rows) for rows in (task.validation[:2000], task.test)]
        Path(result).write_text(json.dumps(losses))


if __name__ == "__main__":
    main()
