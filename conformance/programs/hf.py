"""A transformers.Trainer with weir's callback."""

from __future__ import annotations

from typing import Any

import torch
import transformers

import weir
import weir.hf
from conformance import data
from conformance.models.with_torch import StepCounter, TorchLearner


class Habit(transformers.TrainerCallback):
    """Applies the habit when a round begins."""

    def __init__(self, learner: TorchLearner, optimizer: Any) -> None:
        self.learner, self.optimizer, self.steps = learner, optimizer, StepCounter(optimizer)

    def on_step_begin(self, *_: Any, **__: Any) -> None:
        if self.steps.count % data.STEPS == 0:
            self.learner.apply_habit(self.steps.round, [self.optimizer])


class OrderedTrainer(transformers.Trainer):
    """Takes the batches in the order of the hand-written loop."""

    def _get_train_sampler(self, *_: Any) -> Any:
        return torch.utils.data.SequentialSampler(self.train_dataset)


def main() -> None:
    """Trains until the run is over, and saves the model."""
    run = weir.join()
    learner = TorchLearner(run.args["model"], run.args["habit"])
    (optimizer,) = learner.make_optimizers()
    x, y = map(torch.from_numpy, learner.client_data(run.client))
    arguments = transformers.TrainingArguments(
        max_steps=10_000,
        per_device_train_batch_size=data.BATCH_SIZE,
        lr_scheduler_type="constant",
        max_grad_norm=0,
        save_strategy="no",
        report_to=[],
        disable_tqdm=True,
        use_cpu=True,
    )
    trainer = OrderedTrainer(
        learner.model,
        arguments,
        train_dataset=[{"x": a, "y": b} for a, b in zip(x, y, strict=True)],
        optimizers=(optimizer, None),
        callbacks=[
            Habit(learner, optimizer),
            weir.hf.Callback(run, evaluate=lambda: {"loss": learner.measure()}),
        ],
    )
    trainer.train()
    if learner.name == "transformer":  # save_model refuses the tied weights of a plain module
        torch.save(learner.model.state_dict(), f"site-{run.client}.pt")
    else:
        trainer.save_model(f"site-{run.client}")


if __name__ == "__main__":
    main()
