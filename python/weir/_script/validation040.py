"""The callbacks' imitations of their libraries' validation, for runs that 0.4.0 began."""

from __future__ import annotations

import inspect
from collections import defaultdict
from collections.abc import Callable, Mapping
from typing import Any

import torch

from weir._script.validation import count_samples, import_lightning, replace_attributes


def validate_transformers(trainer: Any) -> tuple[dict[str, Any], int]:
    """Evaluates without `Trainer.evaluate`, which would log, and advance early stopping.

    Args:
        trainer: The `transformers.Trainer`.

    """
    names = list(trainer.eval_dataset) if isinstance(trainer.eval_dataset, dict) else [None]
    metrics, samples = {}, 0
    for name in names:
        output = trainer.evaluation_loop(
            trainer.get_eval_dataloader(name),
            description="Evaluation",
            prediction_loss_only=True if trainer.compute_metrics is None else None,
            metric_key_prefix="eval",
        )
        for key, value in output.metrics.items():
            if not key.endswith("_time"):
                metrics[(f"{name}_" if name else "") + key.removeprefix("eval_")] = value
        samples += output.num_samples or 0
    return metrics, samples


def validate_lightning(trainer: Any, loaders: Any) -> tuple[dict[str, float], int]:
    """Returns what the module logs in a validation epoch, and the number of samples.

    Args:
        trainer: The Lightning trainer.
        loaders: A data loader, or several.

    """
    module, log, samples = trainer.lightning_module, _Log(), 0
    combine = import_lightning(trainer, "utilities.combined_loader").CombinedLoader
    combined = loaders if isinstance(loaders, combine) else combine(loaders)
    step_arguments = len(inspect.signature(module.validation_step).parameters)
    with replace_attributes(module, log=log.add):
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
