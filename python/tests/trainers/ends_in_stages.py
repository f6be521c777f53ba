"""Trains with pytorch_lightning in two functions, and then in a way that its source hides."""

import torch

import weir.lightning

# isort: split
import pytorch_lightning as pl


class Mean(pl.LightningModule):
    def __init__(self):
        super().__init__()
        self.w = torch.nn.Parameter(torch.zeros(1))

    def training_step(self, batch):
        return (self.w - batch).square().mean()

    def validation_step(self, batch):
        self.log("val_loss", (self.w - batch).square().mean())

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.1)


def make_trainer(epochs):
    callbacks = [pl.callbacks.ModelCheckpoint(monitor="val_loss"), weir.lightning.Callback(run)]
    return pl.Trainer(max_epochs=epochs, accelerator="cpu", logger=False, callbacks=callbacks)


def warm_up():
    make_trainer(1).fit(model, data, data)


def fine_tune():
    make_trainer(2).fit(model, data, data)


run, model, data = weir.join(), Mean(), torch.utils.data.DataLoader(torch.ones(3))
warm_up()
fine_tune()
globals()["fine_" + "tune"]()
