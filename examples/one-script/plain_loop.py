"""A loop over epochs: a convolutional network learns Fashion-MNIST, and keeps its best model."""

import argparse
import math

import torch
from torch.nn.functional import cross_entropy
from torch.utils.data import DataLoader

import weir

from convnet import build_convnet
from corpora import load_fashion

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--epochs", type=int, default=3)
args = parser.parse_args()

torch.manual_seed(0)
device = "cuda" if torch.cuda.is_available() else "cpu"
batches = DataLoader(load_fashion("train"), batch_size=32, shuffle=True)
validation = DataLoader(load_fashion("t10k"), batch_size=500)
model = build_convnet().to(device)
optimizer = torch.optim.SGD(model.parameters(), lr=0.01, momentum=0.9)
scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, args.epochs * len(batches))
best_loss = math.inf

loader = weir.prepare(model, optimizer, batches, scheduler)  # weir
for epoch in loader.epochs(args.epochs):  # weir, in place of range
    model.train()
    for images, labels in loader:
        optimizer.zero_grad()
        cross_entropy(model(images.to(device)), labels.to(device)).backward()
        optimizer.step()
        scheduler.step()
    model.eval()
    with torch.no_grad():
        losses = [cross_entropy(model(x.to(device)), y.to(device)).item() for x, y in validation]
    val_loss = sum(losses) / len(losses)
    print(f"epoch {epoch + 1}: validation loss {val_loss:.4f}")
    loader.report(val_loss=val_loss)  # weir
    if val_loss < best_loss:
        best_loss = val_loss
        torch.save(model.state_dict(), "best.pt")
