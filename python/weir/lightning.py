"""Joins a run with the Trainer of Lightning."""

from __future__ import annotations

from typing import Any

import lightning
import torch

from weir.joined import Joined, size


class Callback(lightning.Callback):
    """Exchanges the model of a `lightning.Trainer` every few steps.

    `options` are those of `Joined.attach`. By default a client's weight is the size of its
    training set. The trainer must have more steps than the run needs.
    """

    def __init__(self, run: Joined, **options: Any) -> None:
        self._run = run
        self._options = options
        self._samples = 1

    def on_train_start(self, trainer: Any, pl_module: Any) -> None:
        """Loads the newest version."""
        self._run._refuse_processes(trainer.world_size)
        self._options.setdefault("samples", size(trainer.train_dataloader))
        self._run.attach(pl_module, trainer.optimizers, **self._options)

    def on_train_batch_start(
        self, trainer: Any, pl_module: Any, batch: Any, batch_idx: int
    ) -> None:
        """Notes the size of the batch."""
        self._samples = _length(batch) or 1

    def on_before_backward(self, trainer: Any, pl_module: Any, loss: Any) -> None:
        """Notes the training loss.

        Lightning has divided it by the number of batches that make a step, and mixed precision has
        multiplied it by its scale.
        """
        loss = self._run._widen(loss)
        if pl_module.automatic_optimization:
            loss = loss * trainer.accumulate_grad_batches
        scaler = getattr(trainer.precision_plugin, "scaler", None)
        if scaler is not None:  # the scale stays on the device, so that nobody waits for it
            loss = loss / scaler.scale(torch.ones((), device=loss.device))
        self._run.log(loss, self._samples)

    def on_train_batch_end(self, trainer: Any, *_: Any) -> None:
        """Ends the training with the run."""
        trainer.should_stop |= self._run.over


def _length(batch: Any) -> int:
    """Returns the length of a batch's first tensor, 0 if it has none."""
    if isinstance(batch, torch.Tensor):
        return len(batch) if batch.ndim else 1
    parts = batch.values() if isinstance(batch, dict) else batch
    if isinstance(parts, str) or not hasattr(parts, "__iter__"):
        return 0
    return next((n for n in map(_length, parts) if n), 0)
