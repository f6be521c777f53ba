"""A script whose steps are as quick as on a GPU: they add noise to a twentieth of the weights."""

import argparse
import random

import torch
from steps import StepLog

import weir

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--millions", type=int, default=25, help="of parameters")
parser.add_argument("--steps", type=int, default=2400)
parser.add_argument("--step", type=float, default=0.05, help="seconds")
args = parser.parse_args()
TENSORS = 20

torch.set_num_threads(1)
torch.manual_seed(0)
shape = args.millions * 1000 // TENSORS, 1000
model = torch.nn.ParameterList(0.02 * torch.randn(shape) for _ in range(TENSORS))
noise, places = 1e-4 * torch.randn(2 * model[0].numel()), random.SystemRandom()


class Wander(torch.optim.Optimizer):
    """It has two moments, as AdamW has."""

    @torch.no_grad()
    def step(self) -> None:
        group = self.param_groups[0]
        group["count"] += 1
        weights = group["params"][group["count"] % TENSORS]
        change = noise[places.randrange(weights.numel()) :][: weights.numel()].view_as(weights)
        weights.add_(change, alpha=group["lr"])
        state = self.state[weights]
        for moment in ("exp_avg", "exp_avg_sq"):
            state[moment] = state[moment].copy_(change) if moment in state else change.clone()


optimizer = Wander(model.parameters(), {"lr": 1.0, "count": 0})
batches = torch.utils.data.DataLoader(range(args.steps // 2), shuffle=True)
loader = weir.prepare(model, optimizer, batches)
log = StepLog(loader.machine, args.step)
for epoch in loader.epochs(2):
    for _ in loader:
        with log.time_step():
            optimizer.step()
    loader.report(val_loss=1 / (epoch + 1))
log.write_result()
