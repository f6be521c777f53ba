"""A Lightning module with the hooks that the environment names."""

import math
import os
from pathlib import Path

import lightning
import torch

import weir.lightning

VALUES = os.environ["CELL"].split("+")
called = set()


class Module(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(4, 1)
        self.best_loss, self.validations, self.losses = math.inf, 0, []
        self.automatic_optimization = "manual-optimisation" not in VALUES

    def measure_loss(self, batch):
        return (self.layer(batch) - 3).square().mean()

    def training_step(self, batch, index):
        loss = self.measure_loss(batch)
        if not self.automatic_optimization:
            self.optimizers().zero_grad()
            self.manual_backward(loss)
            self.optimizers().step()
        return loss

    def validation_step(self, batch, index):
        self.losses.append(float(self.measure_loss(batch)))
        self.log("loss", self.losses[-1])

    def configure_optimizers(self):
        optimizer = torch.optim.SGD(self.parameters(), 0.02, momentum=0.5)
        if "plateau-scheduler" not in VALUES:
            return optimizer
        scheduler = torch.optim.lr_scheduler.ReduceLROnPlateau(optimizer)
        return {"optimizer": optimizer, "lr_scheduler": {"scheduler": scheduler, "monitor": "loss"}}


def override(hook, value=None):
    """Makes a function a method of Module, if the cell has the value."""

    def install(function):
        def method(self, *args, **named):
            called.add(hook)
            return function(self, getattr(super(Module, self), hook), *args, **named)

        if (value or hook) in VALUES:
            setattr(Module, hook, method)

    return install


@override("on_validation_epoch_end", "epoch-end-logs")
def log_worst_loss(self, inherited):
    self.log("worst_loss", max(self.losses))
    self.losses.clear()


@override("on_validation_epoch_end", "epoch-end-saves")
def save_if_best(self, inherited):
    if self.losses[-1] < self.best_loss:
        self.best_loss = self.losses[-1]
        torch.save(self.state_dict(), f"own/best-{self.global_step}.pt")


@override("on_validation_start")
def count_validations(self, inherited):
    self.validations += 1


@override("on_train_epoch_end")
def save_epoch(self, inherited):
    self.trainer.save_checkpoint(f"own/epoch-{self.current_epoch}.ckpt")


@override("log")
def log_twice(self, inherited, name, value):
    inherited(name, value)
    inherited(f"{name}_copy", value)


for name in ("optimizer_step", "backward", "on_validation_model_eval", "transfer_batch_to_device"):
    override(name)(lambda self, inherited, *args, **named: inherited(*args, **named))

run = weir.join()
torch.manual_seed(0)
os.makedirs("own", exist_ok=True)
module, loader = Module(), torch.utils.data.DataLoader(torch.ones(8, 4), batch_size=2)
trainer = lightning.Trainer(
    max_epochs=3,
    accelerator="cpu",
    logger=False,
    enable_checkpointing=False,
    enable_progress_bar=False,
    num_sanity_val_steps=0,
    callbacks=[weir.lightning.Callback(run, **({"keep": []} if "keep" in VALUES else {}))],
)
trainer.fit(module, loader, loader)
Path("own-facts").write_text(f"called: {sorted(called)}\nown-validations: {module.validations}\n")
