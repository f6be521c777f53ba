"""Joins a run with the Trainer of Lightning."""

from __future__ import annotations

from typing import Any

import lightning
import torch

from weir.joined import Joined, size


class Callback(lightning.Callback):
    """Exchanges the model of a `lightning.Trainer` with weir every few steps.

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
        self._samples = 1

    def on_train_start(self, trainer: Any, pl_module: Any) -> None:
        """Loads the newest version.

        Args:
            trainer: The Lightning trainer.
            pl_module: The LightningModule being trained.

        """
        self._run._require_single_process(trainer.world_size)
        self._options.setdefault("samples", size(trainer.train_dataloader))
        self._run.attach(pl_module, trainer.optimizers, **self._options)

    def on_train_batch_start(
        self, trainer: Any, pl_module: Any, batch: Any, batch_idx: int
    ) -> None:
        """Records the batch size.

        Args:
            trainer: The Lightning trainer.
            pl_module: The LightningModule being trained.
            batch: The current batch.
            batch_idx: The index of the batch.

        """
        self._samples = _batch_size(batch) or 1

    def on_before_backward(self, trainer: Any, pl_module: Any, loss: Any) -> None:
        """Records the training loss, without gradient accumulation and loss scaling.

        Args:
            trainer: The Lightning trainer.
            pl_module: The LightningModule being trained.
            loss: The loss, divided by the batches per step and multiplied by the GradScaler's
                scale.

        """
        loss = self._run._detach_loss(loss)
        if pl_module.automatic_optimization:
            loss = loss * trainer.accumulate_grad_batches
        scaler = getattr(trainer.precision_plugin, "scaler", None)
        if scaler is not None:  # keep the scale on the device, to avoid a GPU synchronisation
            loss = loss / scaler.scale(torch.ones((), device=loss.device))
        self._run.log(loss, self._samples)

    def on_train_batch_end(self, trainer: Any, *_: Any) -> None:
        """Stops training when the run has finished.

        Args:
            trainer: The Lightning trainer.
            *_: Further arguments, which are ignored.

        """
        trainer.should_stop |= self._run.over


def _batch_size(batch: Any) -> int:
    """Returns the length of a batch's first tensor, 0 if it has none."""
    if isinstance(batch, torch.Tensor):
        return len(batch) if batch.ndim else 1
    parts = batch.values() if isinstance(batch, dict) else batch
    if isinstance(parts, str) or not hasattr(parts, "__iter__"):
        return 0
    return next((n for n in map(_batch_size, parts) if n), 0)
