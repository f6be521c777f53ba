"""A Lightning trainer: the network of plain_loop.py learns Fashion-MNIST with AdamW."""

import argparse
from typing import Any

import lightning
import torch
from lightning.pytorch.callbacks import ModelCheckpoint
from torch.nn.functional import cross_entropy
from torch.utils.data import DataLoader

import weir.lightning

from convnet import build_convnet
from corpora import load_fashion

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--epochs", type=int, default=3)
args = parser.parse_args()


class Classifier(lightning.LightningModule):
    def __init__(self) -> None:
        super().__init__()
        self.model = build_convnet()

    def training_step(self, batch: list[torch.Tensor]) -> torch.Tensor:
        return cross_entropy(self.model(batch[0]), batch[1])

    def validation_step(self, batch: list[torch.Tensor]) -> None:
        self.log("val_loss", cross_entropy(self.model(batch[0]), batch[1]))

    def configure_optimizers(self) -> Any:
        optimizer = torch.optim.AdamW(self.parameters(), lr=1e-3)
        steps = int(self.trainer.estimated_stepping_batches)
        scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, steps)
        return [optimizer], [{"scheduler": scheduler, "interval": "step"}]


lightning.seed_everything(0)
checkpoint = ModelCheckpoint("checkpoints", "best", monitor="val_loss")
trainer = lightning.Trainer(max_epochs=args.epochs, devices=1, logger=False, callbacks=[checkpoint])
weir.lightning.prepare(trainer)  # weir
trainer.fit(
    Classifier(),
    DataLoader(load_fashion("train"), batch_size=32, shuffle=True),
    DataLoader(load_fashion("t10k"), batch_size=500),
)
print(f"best validation loss {checkpoint.best_model_score:.4f}")
