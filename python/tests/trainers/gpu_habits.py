"""A prepared script with one habit of GPU users. It writes its losses and its validated model."""

import os
import sys

import torch
from torch import nn
from torch.nn.functional import cross_entropy
from torch.utils.data import DataLoader, TensorDataset

import weir

HABIT, DEVICE = sys.argv[1:]
WIDTH, EPOCHS = 512, 3
HALF = {"scaler": torch.float16, "autocast": torch.bfloat16, "conv": torch.bfloat16}.get(HABIT)
DTYPE = torch.bfloat16 if HABIT == "bf16-weights" else torch.float32


class Recurrent(nn.Module):
    def __init__(self):
        super().__init__()
        self.lstm, self.head = nn.LSTM(16, 128, 2, batch_first=True), nn.Linear(4 * 128, 10)

    def forward(self, x):
        return self.head(self.lstm(x.view(-1, 4, 16))[0].flatten(1))


def make_model():
    if HABIT == "lstm":
        return Recurrent()
    if HABIT == "conv":
        layers = nn.Conv2d(4, WIDTH, 3, padding=1), nn.BatchNorm2d(WIDTH), nn.ReLU(), nn.Flatten()
        model = nn.Sequential(nn.Unflatten(1, (4, 4, 4)), *layers, nn.Linear(16 * WIDTH, 10))
        return model.to(memory_format=torch.channels_last)
    hidden = nn.Linear(64, WIDTH), nn.GELU(), nn.Linear(WIDTH, WIDTH), nn.GELU()
    return nn.Sequential(*hidden, nn.Linear(WIDTH, 10))


def wrap(model):
    if HABIT.startswith("compile") and HABIT != "compiled-step":
        return torch.compile(model, mode="reduce-overhead" if HABIT == "compile-graphs" else None)
    if HABIT == "nccl":
        torch.distributed.init_process_group("nccl", "tcp://127.0.0.1:0", rank=0, world_size=1)
        return nn.parallel.DistributedDataParallel(model)
    return model


def make_data():
    x = torch.randn(20_000, 64)
    y = ((x @ torch.randn(64, 32)).tanh() @ torch.randn(32, 10)).argmax(1)
    if HABIT == "data-on-gpu":
        x, y = x.to(DEVICE), y.to(DEVICE)
    workers = {"num_workers": 2, "pin_memory": True} if HABIT == "workers" else {}
    train = DataLoader(TensorDataset(x[2000:], y[2000:]), 64, True, drop_last=True, **workers)
    return train, x[:2000].to(DEVICE, DTYPE), y[:2000].to(DEVICE)


def main():
    torch.manual_seed(0)
    batches, inputs, labels = make_data()
    plain = make_model().to(DEVICE, DTYPE)
    model, has_device_rate = wrap(plain), HABIT in ("compiled-step", "graph")
    optimizer = torch.optim.AdamW(
        model.parameters(),
        torch.tensor(1e-3, device=DEVICE) if has_device_rate else 1e-3,
        fused=HABIT in ("scaler", "autocast"),
        capturable=has_device_rate,
    )
    scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, EPOCHS * len(batches))
    scaler = torch.amp.GradScaler(DEVICE, 2.0**24, enabled=HABIT == "scaler")
    step = torch.compile(lambda: optimizer.step()) if HABIT == "compiled-step" else None
    loader = weir.prepare(model, optimizer, batches, scheduler, keep=[scaler])

    @torch.no_grad()
    def validate():
        return cross_entropy(plain.eval()(inputs).float(), labels).item()

    losses = [validate()]
    for _ in loader.epochs(EPOCHS):
        model.train()
        for x, y in loader:
            optimizer.zero_grad()
            with torch.autocast(DEVICE, HALF, enabled=HALF is not None):
                outputs = model(x.to(DEVICE, DTYPE, non_blocking=True))
                loss = cross_entropy(outputs, y.to(DEVICE, non_blocking=True))
            scaler.scale(loss).backward()
            if HABIT == "graph" and loader.step > 3:
                with torch.cuda.graph(torch.cuda.CUDAGraph()):
                    optimizer.step()
            step() if step else scaler.step(optimizer)
            scaler.update()
            scheduler.step()
        losses.append(validate())
        loader.report(val_loss=losses[-1])
    weights = {name: x.cpu() for name, x in plain.state_dict().items()}
    torch.save((losses, weights), "run.pt" if "WEIR_KEEP" in os.environ else "alone.pt")


if __name__ == "__main__":
    main()
