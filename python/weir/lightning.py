"""Joins a run with the Trainer of Lightning."""

from __future__ import annotations

import importlib
import importlib.util
import math
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import Any

import torch

from weir._join.callbacks import add_default_evaluation, should_finish
from weir._join.local_decisions import refuse_early_stopping
from weir._join.schedulers import StepCalls, count_scheduler_calls
from weir._join.shared_files import claim_folder
from weir._join.validation import (
    LIGHTNING_PACKAGES,
    count_samples,
    find_validation_data,
    import_lightning,
    replace_attributes,
    validate_lightning,
)
from weir._prepare.alone import AloneRecord
from weir._prepare.site import Site
from weir._protocol.checks import check
from weir._protocol.launch import is_in_run
from weir._protocol.notices import UnsupportedError, warn
from weir._torch.parallel import DEEPSPEED
from weir.cycle import Cycle
from weir.joined import Joined, size


def _choose_package() -> str:
    """Returns the name under which the script has imported Lightning, or else an installed one."""
    imported = [name for name in LIGHTNING_PACKAGES if name in sys.modules]
    installed = (p for p in LIGHTNING_PACKAGES if importlib.util.find_spec(p.partition(".")[0]))
    return imported[0] if imported else next(installed, LIGHTNING_PACKAGES[0])


_LightningCallback: Any = importlib.import_module(_choose_package()).Callback


def prepare(trainer: Any, *, keep: Sequence[Any] = ()) -> Any:
    """Prepares a trainer for `weir run`. Without that command, the script trains as before.

    The trainer keeps its own length and schedule. It validates and saves the global model, so
    `EarlyStopping` and `ModelCheckpoint` work. Each machine has a folder for its checkpoints.

    Args:
        trainer: The `lightning.Trainer`, before `fit`.
        keep: Dicts and objects that survive a restart, besides the callbacks' states.

    Returns:
        The same trainer.

    """
    from weir._prepare import lightning as prepared  # the callback works with older libraries

    base = import_lightning(trainer, "callbacks").Callback
    if is_in_run():
        trainer.callbacks.insert(0, _add_base(prepared.TimelineHooks, base)(Site(), trainer, keep))
    elif (record := AloneRecord()).is_wanted:
        trainer.callbacks.insert(0, _add_base(prepared.AloneHooks, base)(record))
    return trainer


class Callback(_LightningCallback):
    """Exchanges the model of a `lightning.Trainer` with weir every few steps.

    It works with both `lightning` and `pytorch_lightning`.

    By default a client's weight is the size of its training set, and the global model is evaluated
    by the module's `validation_step`, on the validation data of `fit`. Training ends with the run
    or at the trainer's last step. Either way `fit` returns with the final global model.

    With `keep=[]`, which is the default with several devices or a launcher, the optimisers, the
    schedulers, the GradScaler, the step and the data position survive restarts.

    With `follow_budget=True` the module's schedulers follow the run's budget, `stop.steps`, and
    training continues beyond the trainer's `max_epochs` or `max_steps` until the run ends.
    """

    def __init__(self, run: Joined, *, finish: bool | None = None, **options: Any) -> None:
        """Creates the callback.

        Args:
            run: The result of `weir.join()`.
            finish: Whether the end of `fit` ends this client's part, as `Joined.finish` does. By
                default it does, unless the script reads `run.over`, or visibly trains again.
            **options: Keyword arguments for `Joined.attach`.

        """
        self._run = run
        self._finishes = finish
        self._options = options
        self._samples = 1
        self._is_last_checkpoint_own = self._follows_budget = False
        self._own_limits = ExitStack()  # restores the trainer's length
        for name in LIGHTNING_PACKAGES:  # the script may have imported it after this module
            if name in sys.modules and not isinstance(self, base := sys.modules[name].Callback):
                self.__class__ = _add_base(type(self), base)

    def on_train_start(self, trainer: Any, pl_module: Any) -> None:
        """Loads the newest version.

        Args:
            trainer: The Lightning trainer.
            pl_module: The LightningModule being trained.

        """
        if self._run._is_standalone:
            return
        if isinstance(trainer.strategy, import_lightning(trainer, "strategies").DeepSpeedStrategy):
            raise UnsupportedError(DEEPSPEED)
        self._run._job.expect_ranks(trainer.world_size)
        self._options.setdefault("samples", size(trainer.train_dataloader))
        options = dict(self._options)
        if (keep := options.get("keep", self._run._job.default_keep)) is not None:
            schedulers = [config.scheduler for config in trainer.lr_scheduler_configs]
            options["keep"] = [*schedulers, trainer.precision_plugin, _Progress(trainer), *keep]
        if options.get("follow_budget") is True:
            options["follow_budget"] = _measure_schedules(trainer)
            intervals = [config.interval for config in trainer.lr_scheduler_configs]
            self._run._is_length_from_data = trainer.max_steps == -1 and "step" in intervals
        self._follows_budget = options.get("follow_budget") not in (None, False)
        if self._follows_budget:
            self._own_limits.enter_context(_lift_stop_tests(trainer.fit_loop))
        refuse_early_stopping(
            trainer.callbacks, self._run.clients, is_over=self._run._ending.is_over
        )
        if self._run.clients > 1 and any(map(_selects_best, trainer.checkpoint_callbacks)):
            _warn_of_own_checkpoint()
        loaders = find_validation_data(trainer)

        def validate(loaders: Any) -> tuple[dict[str, Any], int]:
            return validate_lightning(trainer, loaders, self._run._job.ranks)

        if evaluate := options.get("evaluate"):
            options["evaluate"] = partial(_evaluate_within_fit, trainer, validate, evaluate)
        default = None if loaders is None else partial(validate, loaders)
        add_default_evaluation(self._run, options, default)
        self._run.attach(pl_module, trainer.optimizers, **options)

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
        self._samples = count_samples(batch) or 1

    def on_before_backward(self, trainer: Any, pl_module: Any, loss: Any) -> None:
        """Records the training loss, without gradient accumulation and loss scaling.

        Args:
            trainer: The Lightning trainer.
            pl_module: The LightningModule being trained.
            loss: The loss, divided by the batches per step and multiplied by the GradScaler's
                scale.

        """
        if self._run._is_standalone:
            return
        loss = self._run._report.detach_loss(loss)
        if pl_module.automatic_optimization:
            loss = loss * trainer.accumulate_grad_batches
        scaler = getattr(trainer.precision_plugin, "scaler", None)
        if scaler is not None:  # keep the scale on the device, to avoid a GPU synchronisation
            loss = loss / scaler.scale(torch.ones((), device=loss.device))
        self._run.log(loss, self._samples)

    def on_train_batch_end(self, trainer: Any, *_: Any) -> None:
        """Ends an iteration, and stops training when the run has finished.

        Args:
            trainer: The Lightning trainer.
            *_: Further arguments, which are ignored.

        """
        if self._run._is_standalone:
            return
        self._run.step()
        is_last_epoch = trainer.current_epoch + 1 == trainer.max_epochs
        is_last_step = trainer.global_step == trainer.max_steps
        is_at_end = is_last_step or (is_last_epoch and trainer.is_last_batch)
        if is_at_end and not self._follows_budget and self._should_finish(trainer):
            self._run._finish_training()  # before the trainer's last validation and checkpoint
        trainer.should_stop |= self._run._ending.is_over

    def on_train_end(self, trainer: Any, pl_module: Any) -> None:
        """Leaves the final global model in the module.

        Args:
            trainer: The Lightning trainer.
            pl_module: The LightningModule being trained.

        """
        if self._run._is_standalone:
            return
        self._own_limits.close()
        if self._run._ending.is_over or self._should_finish(trainer):
            if any(map(self._has_own_checkpoint, trainer.checkpoint_callbacks)):
                _warn_of_own_checkpoint()
            self._run._end_part()

    def on_save_checkpoint(self, trainer: Any, pl_module: Any, checkpoint: Any) -> None:
        """Notes whether a checkpoint holds the final global model, and warns of a shared folder.

        Args:
            trainer: The Lightning trainer.
            pl_module: The LightningModule being trained.
            checkpoint: What Lightning is about to save.

        """
        self._is_last_checkpoint_own = not self._run._ending.is_over
        if self._is_last_checkpoint_own and self._run.clients > 1 and trainer.is_global_zero:
            for saver in trainer.checkpoint_callbacks:
                if folder := getattr(saver, "dirpath", None):
                    claim_folder(folder, "dirpath")

    def _should_finish(self, trainer: Any) -> bool:
        return should_finish(self._run, trainer, self._finishes)

    @check
    def _has_own_checkpoint(self, saver: Any) -> bool:
        has_saved = bool(getattr(saver, "best_model_path", ""))
        return has_saved and (_selects_best(saver) or self._is_last_checkpoint_own)


@check
def _selects_best(saver: Any) -> bool:
    return getattr(saver, "monitor", None) is not None


def _warn_of_own_checkpoint() -> None:
    warn(
        "local_best_checkpoint",
        'ModelCheckpoint: best_model_path and ckpt_path="best" may give this '
        "client's own model, not the global one. Test and save the module as fit "
        "leaves it, and set checkpoint.best for the best global model",
    )


@contextmanager
def _lift_limits(loop: Any) -> Iterator[None]:
    """Takes the trainer's length away from its loop, and from all code that reads it."""
    with (
        replace_attributes(loop, max_epochs=-1, min_epochs=None),
        replace_attributes(loop.epoch_loop, max_steps=-1, min_steps=None),
    ):
        yield


@contextmanager
def _lift_stop_tests(loop: Any) -> Iterator[None]:
    """Takes the trainer's length away only while its loops decide whether to stop."""

    def without_limits(test: property) -> property:
        def decide(owner: Any) -> Any:
            with _lift_limits(loop):
                return test.__get__(owner)

        return property(decide)

    classes = {loop: type(loop), loop.epoch_loop: type(loop.epoch_loop)}
    for owner, kind in classes.items():
        names = (n for n in ("done", "_can_stop_early", "_is_training_done") if hasattr(kind, n))
        tests = {name: without_limits(getattr(kind, name)) for name in names}
        owner.__class__ = type(kind.__name__, (kind,), tests)
    try:
        yield
    finally:
        for owner, kind in classes.items():
            owner.__class__ = kind


def _measure_schedules(trainer: Any) -> dict[Any, Any]:
    """Returns each scheduler with the times at which Lightning would step it."""
    if not (configs := trainer.lr_scheduler_configs):
        return {}
    if not trainer.lightning_module.automatic_optimization:
        raise UnsupportedError(
            "follow_budget cannot tell how often manual optimisation steps a scheduler: "
            "pass follow_budget={}, and set the rates from run.progress"
        )
    steps = trainer.estimated_stepping_batches
    per_epoch = -(-trainer.num_training_batches // trainer.accumulate_grad_batches)
    totals = {"step": steps, "epoch": steps / per_epoch if per_epoch > 0 else trainer.max_epochs}
    if not all(0 < totals[config.interval] < math.inf for config in configs):
        raise UnsupportedError(
            "follow_budget needs the length of the schedule: set the trainer's max_steps, or "
            "max_epochs for a scheduler that steps once an epoch"
        )
    if not 0 < per_epoch * steps < math.inf:
        return {c.scheduler: math.ceil(totals[c.interval] / c.frequency) for c in configs}
    by_step_first = sorted(configs, key=lambda config: config.interval != "step")
    return {c.scheduler: StepCalls(steps, count_scheduler_calls(trainer, c)) for c in by_step_first}


def _add_base(kind: type, base: type) -> Any:
    return type(kind.__name__, (kind, base), {"__module__": kind.__module__})


def _evaluate_within_fit(
    trainer: Any, validate: Callable[[Any], Any], evaluate: Callable[[], Any]
) -> Any:
    """Calls a script's `evaluate`. Lightning's own `validate` would tear down the running `fit`."""

    def validate_data(model: Any = None, dataloaders: Any = None, *_: Any, **options: Any) -> Any:
        if (datamodule := options.get("datamodule")) is not None:
            dataloaders = datamodule
        if isinstance(dataloaders, import_lightning(trainer, "core").LightningDataModule):
            dataloaders = dataloaders.val_dataloader()
        loaders = find_validation_data(trainer) if dataloaders is None else dataloaders
        return [{name: float(value) for name, value in validate(loaders)[0].items()}]

    with replace_attributes(trainer, validate=validate_data):
        return evaluate()


class _Progress:
    """The trainer's step and data position. It takes the place of Lightning's data fetcher."""

    def __init__(self, trainer: Any) -> None:
        self._loop = loop = trainer.fit_loop
        if trainer.reload_dataloaders_every_n_epochs or hasattr(loop._data_fetcher, "_batch_idx"):
            raise UnsupportedError(
                "keep works with neither reload_dataloaders_every_n_epochs nor dataloader_iter: "
                "pass keep=None"
            )
        self._original = loop._data_fetcher
        self._batches = Cycle(loop._combined_loader)
        self._batches.epoch = trainer.current_epoch  # a later one if fit has a ckpt_path
        if math.isfinite(trainer.num_training_batches):
            self._batches._length = trainer.num_training_batches
        self.fetched, self.done = 0, False
        loop._data_fetcher = self

    def __iter__(self) -> _Progress:
        return self

    def __next__(self) -> tuple[Any, int, int]:
        """Returns the next batch, and sets Lightning's counters to its place in the data."""
        batch = next(self._batches)[0]
        index, epoch = self._batches.position - 1, self._batches.epoch
        batches = self._loop.epoch_loop.batch_progress
        _set_counters(batches.current, index, index)
        _set_counters(batches.total, batches.total.ready, batches.total.ready)
        for epochs in (self._loop.epoch_progress.current, self._loop.epoch_progress.total):
            _set_counters(epochs, epoch + 1, epoch)
        self.fetched, self.done = index + 1, self._batches._is_epoch_over()
        return batch, index, 0

    def teardown(self) -> None:
        self._original.teardown()

    def _trackers(self) -> list[Any]:
        loop = self._loop.epoch_loop
        return [
            loop.batch_progress.total,
            loop.scheduler_progress,
            loop.automatic_optimization.optim_progress,
            loop.manual_optimization.optim_step_progress,
        ]

    def state_dict(self) -> dict[str, Any]:
        return {
            "trackers": [tracker.state_dict() for tracker in self._trackers()],
            "logged_steps": self._loop.epoch_loop._batches_that_stepped,
            "batches": self._batches.state_dict(),
        }

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        for tracker, saved in zip(self._trackers(), state["trackers"], strict=True):
            tracker.load_state_dict(saved)
        self._batches.load_state_dict(state["batches"])
        # Lightning counts a step for its loggers after the hook in which the state was saved.
        is_new_process = not self.fetched
        self._loop.epoch_loop._batches_that_stepped = state["logged_steps"] + is_new_process
        if is_new_process:
            _set_counters(self._loop.epoch_progress.current, *[self._batches.epoch] * 2)


def _set_counters(tracker: Any, started: int, completed: int) -> None:
    tracker.ready = tracker.started = started
    tracker.processed = tracker.completed = completed
