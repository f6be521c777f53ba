"""A lightning.Trainer with weir's callback."""

from __future__ import annotations

from typing import Any

import lightning
import torch
from lightning.pytorch.plugins import MixedPrecision

import weir
import weir.lightning
from conformance import data
from conformance.models.networks import Gan
from conformance.models.with_torch import StepCounter, TorchLearner


class Module(lightning.LightningModule):
    """Trains a network. A GAN steps its optimisers itself."""

    def __init__(self, learner: TorchLearner) -> None:
        super().__init__()
        self.learner, self.network = learner, learner.model
        self.automatic_optimization = not isinstance(learner.model, Gan)

    def configure_optimizers(self) -> list[Any]:
        optimizers = self.learner.make_optimizers()
        self.steps = StepCounter(optimizers[-1])
        return optimizers

    def on_train_batch_start(self, *_: Any) -> None:
        if self.steps.count % data.STEPS == 0:
            self.learner.apply_habit(self.steps.round, self.trainer.optimizers)

    def training_step(self, batch: list[torch.Tensor], _: int) -> Any:
        x, y = batch
        if isinstance(self.network, Gan):
            return self.network.train_step(x, y, self.optimizers(), self.manual_backward)
        return self.network(x, y)["loss"]


def main() -> None:
    """Trains until the run is over, and saves the model."""
    run = weir.join()
    learner = TorchLearner(run.args["model"], run.args["habit"])
    samples = torch.utils.data.TensorDataset(
        *map(torch.from_numpy, learner.client_data(run.client))
    )
    scaler = learner.make_scaler()
    trainer = lightning.Trainer(
        max_epochs=-1,
        accelerator="cpu",
        # On a CPU, precision="16-mixed" would become bfloat16, without a scaler.
        plugins=[MixedPrecision("16-mixed", "cpu", scaler)] if scaler.is_enabled() else [],
        logger=False,
        enable_checkpointing=False,
        enable_progress_bar=False,
        enable_model_summary=False,
        callbacks=[weir.lightning.Callback(run, evaluate=lambda: {"loss": learner.measure()})],
    )
    trainer.fit(Module(learner), torch.utils.data.DataLoader(samples, data.BATCH_SIZE))
    trainer.save_checkpoint(f"site-{run.client}.ckpt")


if __name__ == "__main__":
    main()
