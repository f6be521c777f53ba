"""A script whose result tests/test_overlap.py computes by hand. Every batch has its own target."""

import os
import signal
import time
from pathlib import Path

import torch
import torch.distributed as dist

import weir


class Counter:
    position = 0

    def state_dict(self):
        return {"position": self.position}

    def load_state_dict(self, state):
        self.position = state["position"]


run = weir.join()
model = torch.nn.Linear(1, 3, bias=False, dtype=torch.float64)
torch.nn.init.zeros_(model.weight)
if "RANK" in os.environ:
    dist.init_process_group("gloo")
    if run.client == 0:
        model = torch.nn.parallel.DistributedDataParallel(model)
    else:
        from torch.distributed.fsdp import fully_shard

        fully_shard(model)
optimizer = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.5)
batches, one = Counter(), torch.ones(1, dtype=torch.float64)
run.attach(
    model,
    optimizer,
    evaluate=lambda: {"loss": model(one).square().sum()},
    every=run.args.get("every"),
    keep=[batches] if run.args.get("keep") else None,
)
while not run.over:
    batches.position += 1
    mishap = run.args.get("mishaps", {}).get(f"batch{batches.position}") if run.client else None
    if mishap and os.environ.get("RANK") != "0" and not Path(mishap).exists():
        Path(mishap).touch()
        if mishap == "error":
            raise KeyError("no luck")
        os.kill(os.getpid(), signal.SIGKILL)
    target = torch.tensor([run.client, batches.position % 5, 1])
    loss = (model(one) - target).square().sum() / 2
    run.log(loss)
    optimizer.zero_grad()
    loss.backward()
    time.sleep(run.args.get("sleep", 0))
    optimizer.step()
    run.step()
print("the script has seen the end")
