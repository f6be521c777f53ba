"""Trains alone with `python train.py`, and on several machines with `weir run`."""

import torch
from torch.nn.functional import cross_entropy
from torch.utils.data import DataLoader, TensorDataset

import weir

EPOCHS, PATIENCE = 4, 2

torch.manual_seed(0)
y = torch.arange(50_000) % 10  # your data: here points around ten centres
x = torch.randn(10, 64)[y] + 3 * torch.randn(50_000, 64)
loader = DataLoader(TensorDataset(x[:40_000], y[:40_000]), batch_size=128, shuffle=True)
model = torch.nn.Sequential(torch.nn.Linear(64, 64), torch.nn.ReLU(), torch.nn.Linear(64, 10))
optimizer = torch.optim.AdamW(model.parameters(), lr=1e-3)
scheduler = torch.optim.lr_scheduler.OneCycleLR(optimizer, 1e-3, EPOCHS * len(loader))

loader = weir.prepare(model, optimizer, loader, scheduler)
best_loss, bad_epochs = float("inf"), 0
for epoch in loader.epochs(EPOCHS):
    for inputs, labels in loader:
        loss = cross_entropy(model(inputs), labels)
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        scheduler.step()
    # In a run, the model is now the global one, on every machine.
    with torch.no_grad():
        val_loss = cross_entropy(model(x[40_000:]), y[40_000:]).item()
    loader.report(val_loss=val_loss)
    print(f"epoch {epoch}: validation loss {val_loss:.4f}")
    if val_loss < best_loss:
        best_loss, bad_epochs = val_loss, 0
        torch.save(model.state_dict(), "best.pt")
    elif (bad_epochs := bad_epochs + 1) == PATIENCE:
        break

print(f"best.pt has the validation loss {best_loss:.4f}")
