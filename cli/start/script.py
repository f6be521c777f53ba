"""Trains alone with `python train.py`, and at four sites with `weir sim train.yaml`."""

import math

import torch
from torch.nn.functional import cross_entropy
from torch.utils.data import DataLoader, TensorDataset

import weir

STEPS, WARM_UP_STEPS = 1200, 60

run = weir.join(standalone=True)

torch.manual_seed(0)  # the same data and initial model at every site
y = torch.arange(50_000) % 10  # your data: here points around ten centres
x = torch.randn(10, 64)[y] + 3 * torch.randn(50_000, 64)
data = TensorDataset(x[:40_000], y[:40_000])
shuffler = torch.Generator().manual_seed(run.client)  # every site has all data, in its own order
batches = weir.Cycle(DataLoader(data, batch_size=32, shuffle=True, generator=shuffler))
model = torch.nn.Sequential(torch.nn.Linear(64, 64), torch.nn.ReLU(), torch.nn.Linear(64, 10))


def scale_rate(step):  # a linear warm-up, and then a cosine decay
    if step < WARM_UP_STEPS:
        return (step + 1) / WARM_UP_STEPS
    return (1 + math.cos(math.pi * (step - WARM_UP_STEPS) / (STEPS - WARM_UP_STEPS))) / 2


def evaluate():
    return {"loss": cross_entropy(model(x[40_000:]), y[40_000:]).item()}


optimizer = torch.optim.AdamW(model.parameters(), lr=1e-3)
scheduler = torch.optim.lr_scheduler.LambdaLR(optimizer, scale_rate)
run.attach(
    model,
    optimizer,
    samples=len(data),
    evaluate=evaluate,  # other results than the loss need metrics={"accuracy": "up", ...}
    keep=[scheduler, batches],  # these and the optimiser survive a restart
    follow_budget={scheduler: STEPS},  # in a run, the schedule spans stop.steps
)
while not run.over:
    inputs, labels = next(batches)
    loss = cross_entropy(model(inputs), labels)
    run.log(loss, samples=len(labels))
    loss.backward()
    optimizer.step()
    optimizer.zero_grad()
    scheduler.step()
    run.step()

torch.save(model.state_dict(), run.folder / "model.pt")  # in a run, the final global model
print(f"loss {evaluate()['loss']:.4f}; the model is in {run.folder}")
