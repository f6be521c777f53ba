"""torchvision's ResNet-18 on the images of data.py, with SGD, random crops and flips."""

import argparse

import numpy as np
import torch
import torchvision  # type: ignore[import-not-found, import-untyped, unused-ignore]
from steps import StepLog
from torch.nn import functional

import weir

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("data", help="the folder of data.py, as an absolute path")
parser.add_argument("--epochs", type=int, default=10)
parser.add_argument("--step", type=float, default=0, help="seconds")
args = parser.parse_args()
DEVICE, BATCH, SIDE, MARGIN = "cuda", 128, 32, 4


def load_images(part: str) -> tuple[torch.Tensor, torch.Tensor]:
    stored = np.load(f"{args.data}/cifar-{part}.npz")
    images, labels = (torch.from_numpy(stored[name]).to(DEVICE) for name in ("images", "labels"))
    return (images.bfloat16() - 120) / 64, labels


def crop_and_flip(index: torch.Tensor) -> torch.Tensor:
    top, left, flip = torch.randint(2 * MARGIN + 1, (3, BATCH, 1), device=DEVICE)
    side = torch.arange(SIDE, device=DEVICE)
    rows, columns = top + side, left + torch.where(flip % 2 == 0, side, SIDE - 1 - side)
    return padded[index[:, None, None], rows[:, :, None], columns[:, None, :]]


def classify(images: torch.Tensor) -> torch.Tensor:
    with torch.autocast(DEVICE, torch.bfloat16):
        return model(images.permute(0, 3, 1, 2)).float()


torch.manual_seed(1)
(images, labels), (test_images, test_labels) = load_images("train"), load_images("test")
padded = functional.pad(images, (0, 0, *[MARGIN] * 4))
model = torchvision.models.resnet18(num_classes=10)
model.conv1, model.maxpool = torch.nn.Conv2d(3, 64, 3, padding=1, bias=False), torch.nn.Identity()
model.to(DEVICE, memory_format=torch.channels_last)
batches = torch.utils.data.DataLoader(range(len(images)), BATCH, shuffle=True, drop_last=True)
optimizer = torch.optim.SGD(model.parameters(), 0.1, momentum=0.9, weight_decay=5e-4)
scheduler = torch.optim.lr_scheduler.OneCycleLR(
    optimizer, 0.1, total_steps=args.epochs * len(batches), pct_start=0.1, cycle_momentum=False
)
loader = weir.prepare(model, optimizer, batches, scheduler)
log = StepLog(loader.machine, args.step)
for _ in loader.epochs(args.epochs):
    model.train()
    for batch in loader:
        with log.time_step():
            index = batch.to(DEVICE)
            loss = functional.cross_entropy(classify(crop_and_flip(index)), labels[index])
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
            scheduler.step()
            loss.item()  # waits for the GPU
    model.eval()
    with torch.no_grad():
        logits = torch.cat([classify(part) for part in test_images.split(1000)])
    metrics = {
        "val_loss": functional.cross_entropy(logits, test_labels).item(),
        "val_acc": (logits.argmax(1) == test_labels).float().mean().item(),
    }
    loader.report(**metrics)
log.write_result(**metrics)
