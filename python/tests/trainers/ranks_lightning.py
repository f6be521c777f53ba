"""A lightning.Trainer with two ranks, which it starts itself unless a launcher has."""

import os

import lightning
import ranks_task as task

import weir
import weir.lightning

run = weir.join()


class Model(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layers = task.make_model()

    def train_dataloader(self):
        return task.make_loader(run.client, self.global_rank, self.trainer.world_size)

    def training_step(self, batch, index):
        assert divmod(self.global_step, task.SAMPLES // task.BATCH) == (self.current_epoch, index)
        task.require_equal_ranks(self)
        task.record_step(run, self.global_step, batch)
        return task.compute_loss(self.layers, batch)

    def configure_optimizers(self):
        optimizer, scheduler = task.make_optimizer(self.parameters())
        return [optimizer], [{"scheduler": scheduler, "interval": "step"}]


model = Model()
devices = int(os.environ.get("LOCAL_WORLD_SIZE", os.environ.get("DEVICES", 1)))
nodes = int(os.environ.get("GROUP_WORLD_SIZE", 1))
options = {"keep": []} if devices * nodes == 1 else {}
lightning.Trainer(
    max_steps=1000,
    accelerator="cpu",
    devices=devices,
    num_nodes=nodes,
    strategy="auto" if devices * nodes == 1 else "ddp",
    logger=False,
    enable_checkpointing=False,
    enable_progress_bar=False,
    callbacks=[
        weir.lightning.Callback(run, evaluate=lambda: task.evaluate(model.layers), **options)
    ],
).fit(model)
