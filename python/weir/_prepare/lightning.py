"""Drives the timeline from a Lightning trainer.

It takes the place of the loop's data fetcher, and sets the loop's counters, which
python/tests/test_prepare_libraries.py pins.
"""

from __future__ import annotations

import math
import operator
from collections.abc import Mapping, Sequence
from typing import Any

from weir._prepare.alone import AloneRecord
from weir._prepare.average import MovingAverage, find_averages
from weir._prepare.boundaries import Boundaries
from weir._prepare.data import SiteBatches
from weir._prepare.data_description import describe_data
from weir._prepare.kept import adapt_kept
from weir._prepare.output_folders import LightningOutput
from weir._prepare.placement import TrainerPlacement
from weir._prepare.schedulers import TimelineSchedulers
from weir._prepare.site import Site
from weir._prepare.timeline import Timeline
from weir._protocol.checks import check
from weir._protocol.notices import UnsupportedError, warn
from weir._round.metric_names import name_columns, name_metric

PRIVATE_FIELDS = (
    "fit_loop._data_fetcher",
    "fit_loop._combined_loader",
    "fit_loop.epoch_progress.current.processed",
    "fit_loop.epoch_loop._should_check_val_fx",
    "fit_loop.epoch_loop.batch_progress.is_last_batch",
    "fit_loop.epoch_loop.automatic_optimization.optim_progress.optimizer.step.total.completed",
    "fit_loop.epoch_loop._batches_that_stepped",
    "_logger_connector._first_loop_iter",
    "_default_root_dir",
)
"""The attributes of a trainer that are not public."""

_USE_CALLBACK = "use weir.lightning.Callback"


class TimelineHooks:
    """The hooks of a callback that gives the trainer the timeline's step and epoch."""

    def __init__(self, site: Site, trainer: Any, keep: Sequence[Any]) -> None:
        try:
            operator.attrgetter(*PRIVATE_FIELDS)(trainer)
        except AttributeError as error:
            raise UnsupportedError(
                f"weir.lightning.prepare does not know this version of Lightning ({error}): "
                f"install one that docs/install.md names, or {_USE_CALLBACK}"
            ) from error
        if trainer.world_size > 1:
            raise UnsupportedError(
                "weir.lightning.prepare serves one device: set devices=1, and give the machine "
                f"slots in a host file. For several ranks, {_USE_CALLBACK}"
            )
        self._site, self._keep = site, adapt_kept(keep, None)
        self._fetcher: _Fetcher | None = None
        self._output = LightningOutput(site, trainer)

    def on_train_start(self, trainer: Any, module: Any) -> None:
        """Describes the trainer to weir."""
        if self._fetcher is not None:
            raise UnsupportedError(
                f"weir.lightning.prepare trains once: for stages, {_USE_CALLBACK}"
            )
        _check_trainer(trainer, module)
        loop, optimizer, configs = (
            trainer.fit_loop,
            trainer.optimizers[0],
            trainer.lr_scheduler_configs,
        )
        loader = loop._combined_loader.flattened[0]
        data, boundaries = describe_data(loader), _find_boundaries(trainer)
        batches = SiteBatches(loader, self._site.client, loop._combined_loader)
        batches._length = None if batches.is_stream else trainer.num_training_batches
        by_epoch = [c for c in configs if c.interval == "epoch" and not c.reduce_on_plateau]
        schedulers = TimelineSchedulers(
            optimizer, [c.scheduler for c in configs], {c.scheduler: c.frequency for c in by_epoch}
        )
        timeline = Timeline(
            self._site, module, schedulers, batches, _find_averages(trainer, module)
        )
        self._fetcher = _Fetcher(trainer, timeline, batches)
        keep = [_CallbackStates(trainer), trainer.precision_plugin, *self._keep]
        placement = TrainerPlacement(schedulers, has_hooks=True)
        timeline.start(boundaries, data, keep, placement, metrics=_find_monitored_metric(trainer))

    def on_train_epoch_start(self, trainer: Any, module: Any) -> None:
        """Runs before the other callbacks and the module, which read the epoch."""
        assert self._fetcher is not None
        self._fetcher.begin_epoch()

    def on_train_batch_end(self, trainer: Any, module: Any, outputs: Any, *_: Any) -> None:
        """Runs before the trainer decides whether to validate, save or stop."""
        assert self._fetcher is not None
        self._fetcher.end_batch(outputs.get("loss") if isinstance(outputs, Mapping) else None)

    def on_validation_end(self, trainer: Any, module: Any) -> None:
        """Gives the run the metrics of a version."""
        if self._fetcher is not None and self._fetcher.timeline.is_at_boundary:
            self._fetcher.timeline.report(_read_validation(trainer))
        else:
            self.on_test_end(trainer, module)

    def on_save_checkpoint(self, trainer: Any, module: Any, checkpoint: Any) -> None:
        """Keeps weir's folders out of a checkpoint, and names one that holds no global model."""
        self._output.translate_checkpoint(checkpoint)
        timeline = self._fetcher and self._fetcher.timeline
        if timeline and not (timeline.is_at_boundary or timeline.has_ended):
            timeline.refuse_own_model(
                "saves a checkpoint", "Use every_n_train_steps in place of train_time_interval"
            )

    def on_test_end(self, trainer: Any, module: Any) -> None:
        """Notes an evaluation after training."""
        self._site.record_final(_read_final(trainer) or {})

    def on_train_end(self, trainer: Any, module: Any) -> None:
        """Ends the run, unless it has ended."""
        assert self._fetcher is not None
        self._fetcher.timeline.end_training()
        self._output.publish()  # the module and the other callbacks may load a checkpoint next

    def on_fit_end(self, trainer: Any, module: Any) -> None:
        """Runs when the trainer has written its last checkpoint and its logs."""
        self._output.restore()


class _Fetcher:
    """Yields the batches of whole steps, and keeps Lightning's counters on the timeline."""

    def __init__(self, trainer: Any, timeline: Timeline, batches: Any) -> None:
        self.timeline, self._trainer, self._batches = timeline, trainer, batches
        self._loop = loop = trainer.fit_loop
        self._original, loop._data_fetcher = loop._data_fetcher, self
        self._batches_left = self._step = 0  # of the present step, and its number
        self.fetched, self.done = 0, False
        should_validate = loop.epoch_loop._should_check_val_fx

        def should_validate_version(*args: Any) -> bool:
            return timeline.is_at_boundary and bool(should_validate(*args))

        loop.epoch_loop._should_check_val_fx = should_validate_version

    def begin_epoch(self) -> None:
        if self.timeline.begin_stretch():
            self._set_epoch((self.timeline.boundary - 1) // self.timeline.boundaries.epoch)
            progress = self._loop.epoch_loop.batch_progress
            if progress.is_last_batch:  # as a checkpoint has it, which would skip this epoch
                progress.reset_on_run()

    def __iter__(self) -> _Fetcher:
        return self

    def __next__(self) -> tuple[Any, int, int]:
        timeline, trainer, epoch = self.timeline, self._trainer, self.timeline.boundaries.epoch
        if not self._batches_left:
            timeline.begin_step()
            self._step = timeline.step
            self._set_counters(self._step, self._step // epoch)
            self._loop.epoch_loop._batches_that_stepped = (
                self._trainer.global_step
            )  # for the loggers
            first = self._loop.epoch_loop.batch_progress.current.ready
            self._batches_left = min(
                trainer.accumulate_grad_batches, trainer.num_training_batches - first
            )
        self._batches_left -= 1
        index = self._loop.epoch_loop.batch_progress.current.ready
        self.fetched, self.done = index + 1, index + 1 == trainer.num_training_batches
        return next(self._batches)[0], index, 0

    def end_batch(self, loss: Any) -> None:
        timeline = self.timeline
        if loss is not None and not timeline.steps.is_dry:
            samples = getattr(self._trainer.train_dataloader, "batch_size", None) or 1
            timeline.losses.add(loss * self._trainer.accumulate_grad_batches, samples)
        if self._batches_left:
            return
        timeline.end_iteration()
        timeline.end_step()
        if timeline.is_at_boundary:
            steps = max(timeline.position, 1)
            self._set_counters(steps, (steps - 1) // timeline.boundaries.epoch)
        else:
            steps = min(self._step + 1, timeline.boundary - 1)
            self._set_counters(steps, steps // timeline.boundaries.epoch)
        self._loop.epoch_loop.batch_progress.current.completed -= 1  # Lightning counts it next
        self._loop.epoch_loop.batch_progress.total.completed -= 1
        if timeline.is_over:
            self._loop.min_epochs, self._loop.epoch_loop.min_steps = 0, None
            self._trainer.should_stop = True

    def teardown(self) -> None:
        self._original.teardown()

    def _set_counters(self, steps: int, epoch: int) -> None:
        """Gives the loop the counts that it has alone after some steps, within an epoch."""
        trainer, loop = self._trainer, self._loop.epoch_loop
        in_epoch = (
            steps - epoch * self.timeline.boundaries.epoch
        ) * trainer.accumulate_grad_batches
        batches = min(in_epoch, trainer.num_training_batches)
        progress = loop.batch_progress
        first = self.timeline.boundaries.first
        counts = {
            "current": batches,
            "total": (first + epoch) * trainer.num_training_batches + batches,
        }
        for name, count in counts.items():
            tracker = getattr(progress, name)
            tracker.ready = tracker.started = tracker.processed = tracker.completed = count
        progress.is_last_batch = batches == trainer.num_training_batches
        optimizer_steps = loop.automatic_optimization.optim_progress.optimizer.step.total
        optimizer_steps.ready = optimizer_steps.completed = (
            steps + first * self.timeline.boundaries.epoch
        )
        self._set_epoch(epoch)

    def _set_epoch(self, epoch: int) -> None:
        for tracker in (self._loop.epoch_progress.current, self._loop.epoch_progress.total):
            shift = self.timeline.boundaries.first + epoch - tracker.processed
            for name in ("ready", "started", "processed", "completed"):
                setattr(tracker, name, getattr(tracker, name) + shift)


class _CallbackStates:
    """The callbacks' states, such as a patience counter and the best checkpoint."""

    def __init__(self, trainer: Any) -> None:
        self._trainer = trainer

    def state_dict(self) -> dict[str, Any]:
        return {callback.state_key: callback.state_dict() for callback in self._trainer.callbacks}

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        for callback in self._trainer.callbacks:
            if saved := state.get(callback.state_key):
                callback.load_state_dict(saved)


class AloneHooks:
    """The hooks of a callback that feeds an `AloneRecord`."""

    def __init__(self, record: AloneRecord) -> None:
        self._record, self._has_begun = record, False

    def on_train_start(self, *_: Any) -> None:
        """Starts the clock."""
        self._has_begun = True
        self._record.begin()

    def on_validation_end(self, trainer: Any, module: Any) -> None:
        """Records an evaluation of a trained model, and not the sanity check."""
        if self._has_begun:
            self._record.report(_read_final(trainer) or {})

    on_test_end = on_validation_end

    def on_train_end(self, trainer: Any, module: Any) -> None:
        """Stops the clock."""
        self._record.end_stretch(trainer.global_step)
        self._record.end()


def _read_validation(trainer: Any) -> dict[str, float]:
    logged = name_columns(trainer._logger_connector.metrics["callback"])
    return {name_metric(name): float(value) for name, value in logged.items()}


_read_final = check(_read_validation)  # only --compare needs these values


def _check_trainer(trainer: Any, module: Any) -> None:
    loop, configs = trainer.fit_loop, trainer.lr_scheduler_configs
    callbacks = {type(callback).__name__ for callback in trainer.callbacks}
    unsupported = {
        "manual optimisation": not module.automatic_optimization,
        "fit without an optimiser, or with several": len(trainer.optimizers) != 1,
        "several training loaders": len(loop._combined_loader.flattened) != 1,
        "reload_dataloaders_every_n_epochs": trainer.reload_dataloaders_every_n_epochs,
        "dataloader_iter": hasattr(loop._data_fetcher, "_batch_idx"),
        "fit without max_epochs or max_steps": math.isinf(trainer.estimated_stepping_batches),
        "a stream without a length or limit_train_batches": math.isinf(
            trainer.num_training_batches
        ),
        "a val_check_interval that is a time": trainer.val_check_batch is None,
        "a scheduler of steps with a frequency or a metric": any(
            c.interval == "step" and (c.frequency != 1 or c.reduce_on_plateau) for c in configs
        ),
    }
    for name in (
        "StochasticWeightAveraging",
        "GradientAccumulationScheduler",
        "BackboneFinetuning",
    ):
        unsupported[name] = name in callbacks
    for what in (what for what, is_used in unsupported.items() if is_used):
        raise UnsupportedError(f"weir.lightning.prepare does not support {what}: {_USE_CALLBACK}")


def _find_averages(trainer: Any, module: Any) -> list[MovingAverage]:
    """Returns the average of a `WeightAveraging`, which the trainer validates and saves."""
    callbacks = (c for c in trainer.callbacks if _has_base(c, "WeightAveraging"))
    if (callback := next(callbacks, None)) is None:
        return []
    warn(
        "metrics_of_average",
        f"{type(callback).__name__} validates the average of the weights, which weir's own model "
        "files lack: load the trainer's checkpoint to get the reported metrics",
    )
    return find_averages(module, callback._average_model.module)


def _has_base(item: Any, name: str) -> bool:
    return any(base.__name__ == name for base in type(item).__mro__)


def _find_boundaries(trainer: Any) -> Boundaries:
    batches, accumulated = trainer.num_training_batches, trainer.accumulate_grad_batches
    savers = trainer.checkpoint_callbacks
    intervals = {n for saver in savers if (n := getattr(saver, "_every_n_train_steps", 0))}
    in_epoch, interval = 0, trainer.val_check_batch
    is_across_epochs = trainer.check_val_every_n_epoch is None
    if trainer.enable_validation and (interval != batches or is_across_epochs):
        if interval % accumulated or (is_across_epochs and batches % accumulated):
            raise UnsupportedError(
                f"weir.lightning.prepare: a validation after every {interval} batches falls within "
                f"a step of {accumulated}: choose a val_check_interval that is a multiple of that"
            )
        if is_across_epochs:
            intervals.add(interval // accumulated)
        else:
            in_epoch = interval // accumulated
    steps, epoch = int(trainer.estimated_stepping_batches), -(-batches // accumulated)
    done = trainer.global_step  # those of the checkpoint in ckpt_path
    if done >= steps or any(done % interval for interval in (epoch, *intervals)):
        raise UnsupportedError(
            f"weir.lightning.prepare: ckpt_path is of step {done} of {steps}: resume from the end "
            "of an epoch that all intervals of steps divide, and raise max_epochs beyond it. Or "
            "load only the weights, with load_from_checkpoint"
        )
    return Boundaries(steps - done, epoch, in_epoch, tuple(sorted(intervals)), first=done // epoch)


def _find_monitored_metric(trainer: Any) -> dict[str, str]:
    for callback in (*trainer.checkpoint_callbacks, *trainer.early_stopping_callbacks):
        if name := getattr(callback, "monitor", None):
            return {name_metric(name): "up" if callback.mode == "max" else "down"}
    return {}
