"""A subclass of transformers.Trainer with the overrides that the environment names."""

import math
import os
from pathlib import Path

import torch
import transformers

import weir.hf

VALUES = os.environ["CELL"].split("+")
called = set()
best_logged_loss = math.inf


class Model(torch.nn.Linear):
    def forward(self, x, labels):
        logits = super().forward(x)
        return {"loss": (logits - labels).square().mean(), "logits": logits}


class Trainer(transformers.Trainer):
    """The overrides are added below."""


def override(hook, value=None):
    """Makes a function a method of Trainer, if the cell has the value."""

    def install(function):
        def method(self, *args, **named):
            called.add(hook)
            return function(self, getattr(super(Trainer, self), hook), *args, **named)

        if (value or hook) in VALUES:
            setattr(Trainer, hook, method)

    return install


@override("log", "log-renames")
def rename_loss(self, inherited, logs, *args):
    if "eval_loss" in logs:
        logs["val_loss"] = logs.pop("eval_loss")
    inherited(logs, *args)


@override("log", "log-keeps-best")
def save_if_best(self, inherited, logs, *args):
    global best_logged_loss
    if logs.get("eval_loss", math.inf) < best_logged_loss:
        best_logged_loss, self.control.should_save = logs["eval_loss"], True
    inherited(logs, *args)


@override("log", "log-adds-metric")
def add_perplexity(self, inherited, logs, *args):
    if "eval_loss" in logs:
        logs["eval_perplexity"] = math.exp(logs["eval_loss"])
    inherited(logs, *args)


@override("evaluate")
def count_evaluations(self, inherited, *args, **named):
    self.evaluations = getattr(self, "evaluations", 0) + 1
    return inherited(*args, **named) | {"eval_accuracy": 0.5}


@override("compute_loss")
def add_weight_decay(self, inherited, model, inputs, return_outputs=False, **named):
    loss, outputs = inherited(model, inputs, return_outputs=True, **named)
    loss = loss + 1e-3 * model.weight.square().sum()
    return (loss, outputs) if return_outputs else loss


@override("create_optimizer")
def create_sgd(self, inherited, *_):
    self.optimizer = torch.optim.SGD(self.model.parameters(), 0.02, momentum=0.5)
    return self.optimizer


@override("create_scheduler")
def create_step_decay(self, inherited, num_training_steps, optimizer=None):
    self.lr_scheduler = torch.optim.lr_scheduler.StepLR(optimizer or self.optimizer, 4, 0.5)
    return self.lr_scheduler


@override("get_train_dataloader")
def load_in_order(self, inherited):
    return torch.utils.data.DataLoader(self.train_dataset, batch_size=2)


@override("save_model")
def save_with_note(self, inherited, *args, **named):
    inherited(*args, **named)
    Path(f"own/note-{self.state.global_step}").touch()


for name in ("training_step", "prediction_step", "evaluation_loop", "get_eval_dataloader"):
    override(name)(lambda self, inherited, *args, **named: inherited(*args, **named))

run = weir.join()
torch.manual_seed(0)
data = [{"x": torch.ones(4), "labels": torch.ones(1) * 3} for _ in range(8)]
arguments = transformers.TrainingArguments(
    "own",
    num_train_epochs=3,
    per_device_train_batch_size=2,
    learning_rate=0.02,
    eval_strategy="epoch",
    save_strategy="no",
    report_to=[],
    use_cpu=True,
    disable_tqdm=True,
)
options = {"keep": []} if "keep" in VALUES else {}
if "log-adds-metric" in VALUES:
    options["metrics"] = {"loss": "down", "perplexity": "down"}
trainer = Trainer(
    Model(4, 1),
    arguments,
    train_dataset=data,
    eval_dataset=data,
    callbacks=[weir.hf.Callback(run, **options)],
)
trainer.train()
Path("own-facts").write_text(
    f"called: {sorted(called)}\nown-evaluations: {getattr(trainer, 'evaluations', None)}\n"
)
