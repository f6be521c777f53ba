"""Runs a library's own validation between rounds, without a trace in the training around it."""

from __future__ import annotations

import copy
import functools
import importlib
import sys
from collections import ChainMap
from collections.abc import Collection, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

import torch

from weir._join.snapshot import undo_changes
from weir._protocol.notices import warn
from weir._round.metric_names import name_columns, name_metric, select_model_metrics
from weir._round.written_files import watch_files
from weir._torch.ranks import Ranks

LIGHTNING_PACKAGES = ("lightning.pytorch", "pytorch_lightning")
"""The two names of one library. Each refuses the other's classes."""

# These count as libraries also in an editable installation.
_TRAINER_LIBRARIES = ("transformers", "trl", "sentence_transformers")
# weir restores the model itself, and the rest is data, or a cache that owns processes.
_UNRESTORED = ("model", "model_wrapped", "train_dataset", "eval_dataset", "_eval_dataloaders")


@contextmanager
def _undo_unless_saved(ranks: Ranks, *roots: Any) -> Iterator[ExitStack]:
    """Undoes a validation's changes to the script's objects, unless it has written a file.

    A file cannot be undone, and attributes such as the best loss so far must agree with it. All
    ranks decide alike, since usually only one of them writes. The stack takes further undo steps.
    """
    with undo_changes(*roots) as keep_changes, ExitStack() as undo, watch_files() as has_written:
        yield undo
        if any(ranks.gather(has_written())):
            keep_changes()
            undo.pop_all()


def validate_transformers(
    trainer: Any, ranks: Ranks, *, needed: Collection[str] = ()
) -> tuple[dict[str, Any], int]:
    """Returns the metrics of `trainer.evaluate()` without their prefix, and the number of samples.

    Args:
        trainer: The `transformers.Trainer`. It logs nothing, and calls none of its callbacks.
        ranks: The client's ranks.
        needed: The metrics that the script declares, or that the config names.

    """
    run_loop, samples = trainer.evaluation_loop, 0
    own_log, library_log = trainer.log, _find_library_log(trainer)
    logged: dict[str, Any] = {}
    calls_of_log: list[tuple[dict[str, Any], Any, Any]] = []

    def skip_callbacks(*_: Any, logs: dict[str, Any] | None = None, **__: Any) -> Any:
        logged.update({name: x for name, x in (logs or {}).items() if name.startswith("eval_")})
        return trainer.control

    def log_copy(logs: dict[str, Any], *args: Any, **named: Any) -> None:
        if library_log is not None:  # TRL adds its metrics there
            library_log(trainer, edited := dict(logs), *args, **named)
            logged.update(edited)
        calls_of_log.append((dict(logs), args, named))

    def run_counted_loop(*args: Any, **named: Any) -> Any:
        nonlocal samples
        output = run_loop(*args, **named)
        samples += output.num_samples or 0
        return output

    own = [value for name, value in vars(trainer).items() if name not in _UNRESTORED]
    with (
        undo_changes(trainer.state, trainer.control, trainer.args),
        _undo_unless_saved(ranks, *own) as undo,
        replace_attributes(trainer, evaluation_loop=run_counted_loop, log=log_copy),
        replace_attributes(trainer.callback_handler, call_event=skip_callbacks),
    ):
        undo.callback(vars(trainer).update, _list_scalars(trainer))
        measured = trainer.evaluate() or {}
        # The script's own log may write files or change globals, which cannot be undone. It runs
        # only for a metric that the user has asked for, and that nothing else has measured.
        if set(needed) - {name_metric(name.removeprefix("eval_")) for name in logged | measured}:
            for logs, args, named in calls_of_log:
                own_log(logs, *args, **named)
                logged.update(logs)
        elif calls_of_log and getattr(own_log, "__func__", own_log) is not library_log:
            _warn_of_skipped_log()
    metrics = select_model_metrics(logged | measured)
    return metrics, samples or int(bool(metrics))  # a subclass may have a loop of its own


@functools.cache  # once is enough for the trainer's log
def _warn_of_skipped_log() -> None:
    warn(
        "own_log_skipped",
        "weir's evaluations do not call the script's own Trainer.log, so the run lacks what that "
        "adds or saves: to have it called, name a metric that it adds in the callback's metrics",
    )


def _find_library_log(trainer: Any) -> Any:
    """Returns the trainer's most derived function `log` that is not the script's own, or None."""
    own_package = (getattr(sys.modules["__main__"], "__package__", None) or "").partition(".")[0]
    for base in type(trainer).__mro__:
        log = vars(base).get("log")
        package = (getattr(log, "__module__", None) or "").partition(".")[0]
        path = getattr(sys.modules.get(package), "__file__", None) or ""
        is_installed = "site-packages" in path or "dist-packages" in path
        if package in _TRAINER_LIBRARIES or (
            is_installed and package not in ("__main__", own_package)
        ):
            return log
    return None


def _list_scalars(owner: Any) -> dict[str, Any]:
    return {name: x for name, x in vars(owner).items() if isinstance(x, int | float | None)}


def import_lightning(trainer: Any, module: str) -> Any:
    """Returns a module of the Lightning package to which a trainer belongs.

    Args:
        trainer: The Lightning trainer.
        module: The module's name within the package.

    """
    origins = [base.__module__ for base in type(trainer).__mro__]
    package = next(p for p in LIGHTNING_PACKAGES if f"{p}.trainer.trainer" in origins)
    return importlib.import_module(f"{package}.{module}")


def find_validation_data(trainer: Any) -> Any:
    """Returns the validation loaders that `fit` was given, or None if it does not validate.

    Args:
        trainer: The Lightning trainer.

    """
    source = trainer.fit_loop.epoch_loop.val_loop._data_source
    is_overridden = import_lightning(trainer, "utilities.model_helpers").is_overridden
    validates = trainer.limit_val_batches and is_overridden(
        "validation_step", trainer.lightning_module
    )
    return source.dataloader() if validates and source.is_defined() else None


def validate_lightning(trainer: Any, loaders: Any, ranks: Ranks) -> tuple[dict[str, Any], int]:
    """Returns what the module logs in a validation epoch, and the number of samples.

    `Trainer.validate` would tear down the running `fit`, so this runs a second instance of the loop
    with which `fit` validates. It calls all hooks of the module, and no callback.

    Args:
        trainer: The Lightning trainer.
        loaders: A data loader, or several.
        ranks: The client's ranks.

    """
    epoch_loop = trainer.fit_loop.epoch_loop
    fit_loop = epoch_loop.val_loop
    loop = type(fit_loop)(
        trainer, fit_loop._trainer_fn, fit_loop._stage, verbose=False, inference_mode=False
    )
    loop._data_source.instance = loaders
    logged: dict[str, Any] = {}
    connector = type(trainer._logger_connector)(trainer)
    connector._callback_metrics = ChainMap(logged, trainer._logger_connector._callback_metrics)
    connector._logged_metrics.update(trainer._logger_connector._logged_metrics)
    connector._progress_bar_metrics.update(trainer._logger_connector._progress_bar_metrics)
    connector.log_metrics = _do_nothing
    state = copy.copy(trainer.state)
    state.stage = fit_loop._stage
    batch_sizes: list[int] = []
    calls = import_lightning(trainer, "trainer.call")
    call_callbacks = calls._call_callback_hooks

    def count_batch(caller: Any, hook: str, *args: Any, **named: Any) -> None:
        if caller is not trainer:  # a hook may run a trainer of its own
            call_callbacks(caller, hook, *args, **named)
        elif hook == "on_validation_batch_start":
            batch_sizes.append(count_samples(args[0]) or 1)

    schedulers = [config.scheduler for config in trainer.lr_scheduler_configs]
    with (
        _undo_unless_saved(ranks, trainer.lightning_module, *trainer.optimizers, *schedulers),
        replace_attributes(trainer, **_list_scalars(trainer)),  # such as should_stop
        replace_attributes(
            trainer,
            state=state,
            profiler=import_lightning(trainer, "profilers").PassThroughProfiler(),
            _logger_connector=connector,
        ),
        # The callbacks stay in place, since a hook may read trainer.checkpoint_callback.
        replace_attributes(calls, _call_callback_hooks=count_batch),
        replace_attributes(epoch_loop, val_loop=loop),
        # Every rank measures all samples, so that no metric depends on the number of ranks.
        replace_attributes(trainer._accelerator_connector, use_distributed_sampler=False),
    ):
        loop.run()
    return name_columns(logged), sum(batch_sizes)


def _do_nothing(*_: Any, **__: Any) -> None:
    pass


@contextmanager
def replace_attributes(owner: Any, /, **values: Any) -> Iterator[None]:
    """Gives an object other attributes or methods for a while.

    Args:
        owner: The object.
        **values: The replacements, by name. A function is called without the object.

    """
    attributes = vars(owner)
    own = {name: attributes[name] for name in values if name in attributes}
    attributes.update(values)
    try:
        yield
    finally:
        for name in values:
            attributes.pop(name, None)
        attributes.update(own)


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
