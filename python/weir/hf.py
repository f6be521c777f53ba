"""Joins a run with the Trainer of Hugging Face's transformers."""

from __future__ import annotations

import sys
from typing import Any

import transformers
from transformers.trainer_pt_utils import find_batch_size

from weir.joined import Joined, size


class Callback(transformers.TrainerCallback):
    """Exchanges the model of a `transformers.Trainer` with weir every few steps.

    By default a client's weight is the size of its training set. The trainer must be configured for
    more steps than the run needs.
    """

    def __init__(self, run: Joined, **options: Any) -> None:
        """Creates the callback.

        Args:
            run: The result of `weir.join()`.
            **options: Keyword arguments for `Joined.attach`.

        """
        self._run = run
        self._options = options
        self._trainer: Any = None
        self._reset_loss()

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
        """Loads the newest version.

        `auto_find_batch_size` calls this method again, with a new optimiser.

        Args:
            args: The `TrainingArguments`.
            state: The `TrainerState`.
            control: The trainer's control flags.
            model: The torch module.
            optimizer: The torch optimiser.
            train_dataloader: The training data, whose size is the client's default weight.
            **_: Further arguments, which are ignored.

        """
        self._run._require_single_process(args.world_size)
        inner = getattr(optimizer, "optimizer", optimizer)  # accelerate wraps it
        if (trainer := _trainer()) is not self._trainer:
            self._trainer = trainer
            self._wrap_training_step(trainer)
        inner.register_step_pre_hook(self._log_step_loss)  # before the step that ends the round
        self._options.setdefault("samples", size(train_dataloader))
        self._run.attach(model, inner, **self._options)

    def _wrap_training_step(self, trainer: transformers.Trainer) -> None:
        """Wraps `training_step` to sum the loss of every batch.

        The trainer's own log is no use: it comes only every `logging_steps`, after the optimiser's
        step.
        """
        train = trainer.training_step

        def training_step(model: Any, inputs: Any, *more: Any, **named: Any) -> Any:
            samples = find_batch_size(inputs) or 1
            loss = train(model, inputs, *more, **named)  # this batch's part of the step's loss
            self._loss += self._run._detach_loss(loss)
            self._samples += samples
            return loss

        trainer.training_step = training_step

    def _log_step_loss(self, *_: Any) -> None:
        if self._samples:
            self._run.log(self._loss, self._samples)
        self._reset_loss()

    def _reset_loss(self) -> None:
        self._loss: Any = 0.0
        self._samples = 0

    def on_step_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        """Discards the loss of a step that mixed precision has skipped.

        Args:
            args: The `TrainingArguments`.
            state: The `TrainerState`.
            control: The trainer's control flags.
            **_: Further arguments, which are ignored.

        """
        self._reset_loss()

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        """Stops training when the run has finished.

        Args:
            args: The `TrainingArguments`.
            state: The `TrainerState`.
            control: The trainer's control flags.
            **_: Further arguments, which are ignored.

        """
        control.should_training_stop |= self._run.over


def _trainer() -> transformers.Trainer:
    """Finds the calling trainer on the stack, as transformers does not pass it to callbacks."""
    frame = sys._getframe()
    while frame:
        trainer = frame.f_locals.get("self")
        if isinstance(trainer, transformers.Trainer):
            return trainer
        frame = frame.f_back  # type: ignore[assignment]
    raise RuntimeError("weir.hf.Callback must be called by a transformers.Trainer")
