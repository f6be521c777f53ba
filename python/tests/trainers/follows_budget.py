"""A script whose schedule of ten steps follows the run's budget. It notes the rate of each step."""

import json
import os
import signal

import torch

import weir

run = weir.join()
model = torch.nn.Linear(1, 1, bias=False)
crashed = run.folder / "crashed"
rate = run.args.get("rate_after_crash", 1.0) if crashed.exists() else 1.0
optimizer = torch.optim.SGD(model.parameters(), rate)
scheduler = torch.optim.lr_scheduler.LinearLR(optimizer, 1, 0, 10)
counter = torch.nn.BatchNorm1d(1)  # an object with a state


def note_rate(*_):
    with (run.folder / "rates").open("a") as file:
        print(
            json.dumps([int(counter.num_batches_tracked), optimizer.param_groups[0]["lr"]]),
            file=file,
        )
    counter.num_batches_tracked += 1


optimizer.register_step_pre_hook(note_rate)
keep = [counter] if run.args.get("keep") else None
lengths = {scheduler: 10} if run.args.get("follow", True) else None
run.attach(model, optimizer, keep=keep, follow_budget=lengths)
while not run.over:
    if counter.num_batches_tracked == run.args.get("crash", -1) and not crashed.exists():
        crashed.touch()
        os.kill(os.getpid(), signal.SIGKILL)
    model.weight.grad = torch.ones(1, 1)
    optimizer.step()
    scheduler.step()
    if keep:
        run.step()
