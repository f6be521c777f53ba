"""A script that stops early, three epochs after its best checkpoint."""

import json
from pathlib import Path

import torch
import transformers

import weir.hf


class Mean(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.w = torch.nn.Parameter(torch.zeros(1))

    def forward(self, labels):
        return {"loss": (self.w - labels).square().mean(), "logits": self.w.expand(len(labels))}


class Recorder(transformers.TrainerCallback):
    def on_step_end(self, *_, **__):
        weights.append(model.w.item())


run, model, weights = weir.join(), Mean(), []
arguments = transformers.TrainingArguments(
    "out",
    num_train_epochs=50,
    per_device_train_batch_size=1,
    learning_rate=0.02,
    eval_strategy="epoch",
    save_strategy="epoch",
    metric_for_best_model="loss",
    load_best_model_at_end=True,
    report_to=[],
    use_cpu=True,
)
transformers.Trainer(
    model,
    arguments,
    train_dataset=[{"labels": 10.0}] * 9,
    eval_dataset=[{"labels": 0.2}] * 4,
    callbacks=[transformers.EarlyStoppingCallback(3), Recorder(), weir.hf.Callback(run)],
).train()
Path("weights.json").write_text(json.dumps(weights))
