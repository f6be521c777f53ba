"""Runs the validation of a LightningModule between rounds, while `fit` owns Lightning's loops."""

from __future__ import annotations

import inspect
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

import torch
from lightning.pytorch.utilities.combined_loader import CombinedLoader
from lightning.pytorch.utilities.model_helpers import is_overridden


def find_validation_data(trainer: Any) -> Any:
    """Returns the validation loaders that `fit` was given, or None if it does not validate.

    Args:
        trainer: The Lightning trainer.

    """
    source = trainer.fit_loop.epoch_loop.val_loop._data_source
    validates = trainer.limit_val_batches and is_overridden(
        "validation_step", trainer.lightning_module
    )
    return source.dataloader() if validates and source.is_defined() else None


def run_validation(trainer: Any, loaders: Any) -> tuple[dict[str, float], int]:
    """Returns what the module logs in a validation epoch, and the number of samples.

    Args:
        trainer: The Lightning trainer.
        loaders: A data loader, or several.

    """
    module, log, samples = trainer.lightning_module, _Log(), 0
    combined = loaders if isinstance(loaders, CombinedLoader) else CombinedLoader(loaders)
    step_arguments = len(inspect.signature(module.validation_step).parameters)
    with replace_method(module, "log", log.add):
        module.on_validation_epoch_start()
        for number, loader in enumerate(combined.flattened):
            log.suffix = f"_{number}" if len(combined.flattened) > 1 else ""
            limit = trainer.limit_val_batches
            if isinstance(limit, float):
                limit = max(1, int(limit * len(loader))) if limit < 1 else None
            for index, batch in enumerate(loader):
                if index == limit:
                    break
                batch = trainer.precision_plugin.convert_input(batch)
                batch = module._on_before_batch_transfer(batch, number)
                batch = module._apply_batch_transfer_handler(batch, dataloader_idx=number)
                log.batch_size = count_samples(batch) or 1
                samples += log.batch_size
                with trainer.precision_plugin.val_step_context():
                    module.validation_step(*(batch, index, number)[:step_arguments])
        log.suffix, log.batch_size = "", 1
        module.on_validation_epoch_end()
    return log.summarize(), samples


class _Log:
    """Replaces `LightningModule.log`, so that the trainer's own metrics stay as they are."""

    def __init__(self) -> None:
        self.suffix, self.batch_size = "", 1
        self._values: dict[str, list[tuple[Any, int]]] = defaultdict(list)
        self._reductions: dict[str, str] = {}
        self._objects: dict[str, Any] = {}  # of torchmetrics

    def add(self, name: str, value: Any, *_: Any, **options: Any) -> None:
        name += self.suffix
        if isinstance(value, torch.nn.Module):
            self._objects[name] = value
            return
        self._values[name].append((value, options.get("batch_size") or self.batch_size))
        reduction = options.get("reduce_fx", "mean")
        self._reductions[name] = getattr(reduction, "__name__", reduction)

    def summarize(self) -> dict[str, float]:
        metrics = {name: float(metric.compute()) for name, metric in self._objects.items()}
        for metric in self._objects.values():
            metric.reset()
        others: Mapping[str, Callable[..., float]] = {"sum": sum, "max": max, "min": min}
        for name, pairs in self._values.items():
            if reduce := others.get(self._reductions[name]):
                metrics[name] = reduce(float(x) for x, _ in pairs)
            else:
                metrics[name] = sum(float(x) * n for x, n in pairs) / sum(n for _, n in pairs)
        return metrics


@contextmanager
def replace_method(owner: Any, name: str, function: Callable[..., Any]) -> Iterator[None]:
    """Gives an object another method for a while.

    Args:
        owner: The object.
        name: The name of the method.
        function: What is called in its place, without the object.

    """
    vars(owner)[name] = function
    try:
        yield
    finally:
        del vars(owner)[name]


def count_samples(batch: Any) -> int:
    """Returns the length of a batch's first tensor, 0 if it has none.

    Args:
        batch: A tensor, or nested containers of tensors.

    """
    if isinstance(batch, torch.Tensor):
        return len(batch) if batch.ndim else 1
    parts = batch.values() if isinstance(batch, dict) else batch
    if isinstance(parts, str) or not hasattr(parts, "__iter__"):
        return 0
    return next((n for n in map(count_samples, parts) if n), 0)
