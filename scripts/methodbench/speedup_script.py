"""The training of speedup.py as a script that joins a run, and so can overlap its transfers."""

import torch
from tasks import follow_cosine, shuffle_batches

import weir

run = weir.join()
torch.set_flush_denormal(True)
task, steps = torch.load(run.args["task"], weights_only=False, mmap=True), run.args["steps"]
weights = [p for p in task.model.parameters() if p.requires_grad]
optimizer = torch.optim.AdamW(weights, lr=run.args["lr"], fused=True)
scheduler = torch.optim.lr_scheduler.LambdaLR(optimizer, lambda k: follow_cosine((k + 0.5) / steps))
batches = shuffle_batches(task.training, task.batch, run.seed, run.client)
run.attach(
    task.model,
    optimizer,
    evaluate=lambda: {"loss": task.model(task.test).item()},
    follow_budget={scheduler: steps},
)
while not run.over:
    loss = task.model(next(batches))
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()
    scheduler.step()
