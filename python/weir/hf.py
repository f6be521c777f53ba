"""Joins a run with the Trainer of Hugging Face's transformers."""

from __future__ import annotations

import sys
from typing import Any

import transformers
from transformers.trainer_pt_utils import find_batch_size

from weir.joined import Joined, size


class Callback(transformers.TrainerCallback):
    """Exchanges the model of a `transformers.Trainer` every few steps.

    `options` are those of `Joined.attach`. By default a client's weight is the size of its
    training set. The trainer must have more steps than the run needs.
    """

    def __init__(self, run: Joined, **options: Any) -> None:
        self._run = run
        self._options = options
        self._trainer: Any = None
        self._forget()

    def on_train_begin(
        self,
        args: Any,
        state: Any,
        control: Any,
        model: Any,
        optimizer: Any,
        train_dataloader: Any = None,
        **_: Any,
    ) -> None:
        """Loads the newest version. `auto_find_batch_size` calls it again, with a new optimiser."""
        self._run._refuse_processes(args.world_size)
        inner = getattr(optimizer, "optimizer", optimizer)  # accelerate wraps it
        if (trainer := _trainer()) is not self._trainer:
            self._trainer = trainer
            self._listen(trainer)
        inner.register_step_pre_hook(self._note)  # before the step that ends the round
        self._options.setdefault("samples", size(train_dataloader))
        self._run.attach(model, inner, **self._options)

    def _listen(self, trainer: transformers.Trainer) -> None:
        """Adds up the loss of every batch, as the trainer itself does for its log.

        That log comes only every `logging_steps`, and after the optimiser's step.
        """
        train = trainer.training_step

        def training_step(model: Any, inputs: Any, *more: Any, **named: Any) -> Any:
            samples = find_batch_size(inputs) or 1
            loss = train(model, inputs, *more, **named)  # this batch's part of the step's loss
            self._loss += self._run._widen(loss)
            self._samples += samples
            return loss

        trainer.training_step = training_step

    def _note(self, *_: Any) -> None:
        if self._samples:
            self._run.log(self._loss, self._samples)
        self._forget()

    def _forget(self) -> None:
        self._loss: Any = 0.0
        self._samples = 0

    def on_step_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        """Forgets a step that mixed precision has skipped."""
        self._forget()

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        """Ends the training with the run."""
        control.should_training_stop |= self._run.over


def _trainer() -> transformers.Trainer:
    """Returns the trainer that calls a callback: transformers does not hand it over."""
    frame = sys._getframe()
    while frame:
        trainer = frame.f_locals.get("self")
        if isinstance(trainer, transformers.Trainer):
            return trainer
        frame = frame.f_back  # type: ignore[assignment]
    raise RuntimeError("weir.hf.Callback is for a transformers.Trainer")
