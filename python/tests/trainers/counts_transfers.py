"""A prepared script on a device, which notes for each step what has crossed to and from the host.

Every step adds 1 to every weight, so that the norm of an update counts its steps.
"""

import json
import sys
from pathlib import Path

import torch
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves

import weir

device = __import__("second_device").DEVICE if sys.argv[1] == "emulated" else sys.argv[1]
READS = ("_local_scalar_dense", "equal", "is_nonzero")


class Transfers(TorchDispatchMode):
    """Counts the elements that leave and enter the device. Whatever leaves makes the host wait."""

    out = into = 0

    def __torch_dispatch__(self, op, types, args=(), kwargs=None):
        result = op(*args, **(kwargs or {}))
        tensors = [x for x in tree_leaves(args) if isinstance(x, torch.Tensor)]
        name = op.overloadpacket.__name__
        if name in READS and not tensors[0].is_cpu:
            self.out += 1
        elif name in ("copy_", "_to_copy") and result.is_cpu != tensors[-1].is_cpu:
            self.out += result.numel() * result.is_cpu
            self.into += result.numel() * (not result.is_cpu)
        return result


class Climb(torch.optim.Optimizer):
    """Like a fused optimiser under GradScaler, it has its rate and its overflow on the device."""

    def step(self):
        self.found_inf = torch.zeros((), device=device)
        for weight in self.param_groups[0]["params"]:
            weight.data.add_(self.param_groups[0]["lr"])


model = torch.nn.Linear(256, 256, bias=False).to(device)
teacher = model.weight.detach().clone()  # weir watches whether this is a moving average
optimizer = Climb(model.parameters(), {"lr": torch.ones((), device=device)})
loader, steps = weir.prepare(model, optimizer), []
with Transfers() as transfers:
    for _ in loader.range(240):
        optimizer.step()
        steps.append((transfers.out, transfers.into))
        transfers.out = transfers.into = 0
Path(f"steps-{loader.machine}.json").write_text(json.dumps(steps))
