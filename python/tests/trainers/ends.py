"""A script that saves its model after its loop. `problem.args` sets its length and habits."""

import itertools
import signal
import sys
import time
from pathlib import Path

import torch
from torch.distributed.algorithms._checkpoint.checkpoint_wrapper import checkpoint_wrapper

import weir

run = weir.join()
kind = run.args.get("kind")


class MasterSGD(torch.optim.Optimizer):
    """Steps a copy of the weights, as optimisers for mixed precision do."""

    def step(self):
        for p in self.param_groups[0]["params"]:
            master = self.state[p].setdefault("master", p.detach().clone())
            master -= self.param_groups[0]["lr"] * p.grad
            p.data.copy_(master)


class HiddenSGD(torch.optim.Optimizer):
    """Holds its copy where weir cannot find it."""

    def step(self):
        for p in self.param_groups[0]["params"]:
            master = self.state[p].setdefault("master", p.detach().numpy().copy())
            master -= self.param_groups[0]["lr"] * p.grad.numpy()
            p.data.copy_(torch.from_numpy(master))


torch.manual_seed(0)
frozen = torch.nn.Linear(3, 3).requires_grad_(False)
torch.manual_seed(1)
norm = torch.nn.BatchNorm1d(3)
model = torch.nn.Sequential(
    frozen, checkpoint_wrapper(norm) if kind == "wrapped" else norm, torch.nn.Linear(3, 2)
)
trained = [p for p in model.parameters() if p.requires_grad]
outside = torch.ones(2, requires_grad=kind in ("faulty", "personal"))
trained += [outside] * outside.requires_grad + [torch.ones(2, requires_grad=True)] * (
    kind == "unused"
)
if kind == "personal":
    weir.per_machine(outside)
optimizer = {"master": MasterSGD, "hidden": HiddenSGD}.get(kind)
if optimizer is None:
    optimizer = torch.optim.SGD(trained, lr=1e30 if kind == "explodes" else 0.02)
else:
    optimizer = optimizer(trained, {"lr": 0.02})
x = torch.randn(8, 3, generator=torch.Generator().manual_seed(run.client)) + run.client


def compute_loss():
    return (outside * model(x) - (2 * run.client - 1) * x[:, :2]).square().mean()


run.attach(model, optimizer, evaluate=lambda: {"loss": compute_loss()})
lengths, interruption = run.args.get("lengths"), run.args.get("interruption")
if interruption == "signal":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
for step in range(lengths[run.client]) if lengths else itertools.count():
    if step % 7 == 0 and run.args.get("watches", not lengths) and run.over:  # between epochs
        break
    if interruption and (run.client, step) == (1, 6) and not Path("interrupted").exists():
        Path("interrupted").touch()
        signal.raise_signal(signal.SIGTERM) if interruption == "signal" else sys.exit(0)
    loss = compute_loss()
    run.log(loss, len(x))
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()
if lengths and kind != "forgets":
    run.finish()
if kind == "stalls" and run.client == 1:
    time.sleep(3600)
if run.args.get("saves", True):
    torch.save(model.state_dict(), f"site-{run.client}.pt")
