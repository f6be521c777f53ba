"""A script with the habit that `problem.args` names. `train` also runs without weir."""

import copy

import torch
from torch import nn

import weir

X = torch.randn(16, 4, generator=torch.Generator().manual_seed(0)) + 3


def train(run, habit):
    """Trains until the run is over, and returns the model."""
    torch.manual_seed(1)
    frozen = nn.Linear(4, 4).requires_grad_(False)
    model = nn.Sequential(frozen, nn.Linear(4, 4), nn.BatchNorm1d(4), nn.Linear(4, 1))

    def sgd(module):
        return torch.optim.SGD(module.parameters(), 0.1)

    def forward(module):
        return module(X.to(model[1].weight))

    optimizer, second = (sgd(model[3]), sgd(model[:3])) if habit == "gan" else (sgd(model), None)
    decay = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.9 if habit == "decays" else 1)
    run.attach(model, optimizer, evaluate=lambda: {"loss": forward(model).square().mean()})
    step = 0
    while not run.over:
        if step == 3:
            if habit == "casts":
                model.double()
            elif habit == "assigns":
                model.load_state_dict(copy.deepcopy(model.state_dict()), assign=True)
                optimizer = sgd(model)
            elif habit == "copies":
                model = copy.deepcopy(model)
                optimizer = sgd(model)
                run.attach(model, optimizer)
            elif habit == "unfreezes":
                frozen.requires_grad_(True)
        if habit == "sets its rate":
            optimizer.param_groups[0]["lr"] = run.local["lr"] / 2
        features = forward(model[:3])
        loss = model[3](features.detach() if second else features).sub(1).square().mean()
        run.log(loss, 16)
        model.zero_grad()
        loss.backward()
        optimizer.step()
        if second:  # with the graph from before the first optimiser's step
            model[3](features).square().mean().backward()
            second.step()
        decay.step()
        step += 1
    return model


if __name__ == "__main__":
    joined = weir.join()
    train(joined, joined.args["habit"])
