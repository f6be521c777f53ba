"""A transformers.Trainer, for any number of ranks."""

import ranks_task as task
import torch
import transformers

import weir
import weir.hf

run = weir.join()


class Model(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.layers = task.make_model()

    def forward(self, x, y, index):
        task.require_equal_ranks(self)
        task.record_step(run, trainer.state.global_step, {"index": index})
        return {"loss": task.compute_loss(self.layers, {"x": x, "y": y})}


model = Model()
arguments = transformers.TrainingArguments(
    max_steps=1000, max_grad_norm=0, data_seed=0, save_strategy="no", report_to=[], use_cpu=True
)
arguments.per_device_train_batch_size = task.BATCH // arguments.world_size
options = {"keep": []} if arguments.world_size == 1 else {}
trainer = transformers.Trainer(
    model,
    arguments,
    train_dataset=task.make_data(run.client),
    optimizers=task.make_optimizer(model.parameters()),
    callbacks=[weir.hf.Callback(run, evaluate=lambda: task.evaluate(model.layers), **options)],
)
trainer.train()
