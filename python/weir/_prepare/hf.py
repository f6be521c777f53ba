"""Drives the timeline from a `transformers.Trainer`.

It replaces four methods of the trainer, which python/tests/test_prepare_libraries.py pins.
"""

from __future__ import annotations

import inspect
from collections.abc import Mapping, Sequence
from typing import Any

import transformers

from weir._prepare.alone import AloneRecord
from weir._prepare.boundaries import Boundaries
from weir._prepare.data import SiteBatches
from weir._prepare.data_description import count_batches, describe_data
from weir._prepare.devices import warn_of_smaller_batch
from weir._prepare.kept import adapt_kept
from weir._prepare.output_folders import TransformersOutput
from weir._prepare.placement import TrainerPlacement
from weir._prepare.schedulers import TimelineSchedulers
from weir._prepare.site import Site
from weir._prepare.timeline import Timeline
from weir._protocol.notices import UnsupportedError
from weir._round.metric_names import name_metric, select_model_metrics
from weir._torch.optimizers import unwrap_optimizer, unwrap_scheduler
from weir.machines import _count_machines

PRIVATE_METHODS = {
    "_run_epoch": ("epoch", "train_dataloader", "steps_in_epoch", "num_update_steps_per_epoch"),
    "_maybe_log_save_evaluate": (),
    "_finalize_training": (),
    "get_batch_samples": ("epoch_iterator", "num_batches"),
}
"""The methods that are replaced, with the parameters that are used."""

_ENDLESS_STEPS = 2**40  # of a trainer's epoch, which the timeline ends
_STEP_HOOKS = ("on_step_begin", "on_pre_optimizer_step", "on_optimizer_step", "on_step_end")
_BEST_FIELDS = ("best_metric", "best_global_step", "best_model_checkpoint", "log_history")


def require_known_trainer(trainer: Any) -> None:
    """Refuses a trainer whose loop is another than the one that this module drives."""
    for name, parameters in PRIVATE_METHODS.items():
        method = getattr(transformers.Trainer, name, None)
        if method is None or not set(parameters) <= inspect.signature(method).parameters.keys():
            raise UnsupportedError(
                f"weir.hf.prepare does not know the Trainer of transformers "
                f"{transformers.__version__}: install a version that docs/install.md names, "
                "or use weir.hf.Callback"
            )
    args = trainer.args
    unsupported = {
        "DeepSpeed and FSDP": trainer.is_deepspeed_enabled or trainer.is_fsdp_enabled,
        "auto_find_batch_size": args.auto_find_batch_size,
        "a trainer with a loop of its own": type(trainer)._inner_training_loop
        is not transformers.Trainer._inner_training_loop,
    }
    if args.push_to_hub:
        raise UnsupportedError(
            "weir.hf.prepare does not support push_to_hub, with which every machine would publish: "
            "switch it off, and publish the model after weir run"
        )
    for what in (what for what, is_used in unsupported.items() if is_used):
        raise UnsupportedError(f"weir.hf.prepare does not support {what}: use weir.hf.Callback")


class TimelineCallback(transformers.TrainerCallback):
    """Gives the trainer the timeline's step, so that its own logic evaluates, saves and stops."""

    def __init__(self, site: Site, trainer: Any, keep: Sequence[Any], metrics: Any) -> None:
        self._site, self._trainer, self._metrics = site, trainer, metrics
        self._keep = adapt_kept(keep, None)
        self._timeline: Timeline | None = None
        self._is_first_step = True
        for name in PRIVATE_METHODS:
            setattr(trainer, name, getattr(self, "_" + name.lstrip("_")))

    @property
    def timeline(self) -> Timeline:
        """The timeline, once training has begun."""
        assert self._timeline is not None
        return self._timeline

    def on_train_begin(self, args: Any, state: Any, control: Any, **named: Any) -> None:
        """Describes the trainer to weir."""
        trainer, loader = self._trainer, named["train_dataloader"]
        if self._timeline is not None:
            raise UnsupportedError("weir.hf.prepare trains once: for stages, use weir.hf.Callback")
        if state.global_step >= state.max_steps:
            raise UnsupportedError(
                f"weir.hf.prepare: the checkpoint is of step {state.global_step}, so nothing is "
                "left to train: raise num_train_epochs or max_steps, or pass no "
                "resume_from_checkpoint"
            )
        data, optimizer = describe_data(loader), unwrap_optimizer(trainer.optimizer)
        warn_of_smaller_batch(args.n_gpu, args.per_device_train_batch_size)
        self._batches = SiteBatches(loader, self._site.client)
        accumulated = args.gradient_accumulation_steps
        length = count_batches(loader) or state.max_steps * accumulated  # a stream is one epoch
        self._epoch_steps = -(-length // accumulated)
        self._last_step_batches = (length - 1) % accumulated + 1
        schedulers = TimelineSchedulers(optimizer, [unwrap_scheduler(trainer.lr_scheduler)], {})
        self._timeline = Timeline(self._site, trainer.model, schedulers, self._batches)
        intervals = [state.eval_steps] if args.eval_strategy == "steps" else []
        intervals += [state.save_steps] if args.save_strategy == "steps" else []
        boundaries = Boundaries(state.max_steps, self._epoch_steps, 0, (*filter(None, intervals),))
        if first := state.global_step:  # it may lie anywhere in an epoch, so only steps count
            every = self._epoch_steps, *boundaries.intervals
            boundaries = Boundaries(state.max_steps - first, 0, 0, every, first=first)
            self._batches.epoch, done = divmod(first, self._epoch_steps)
            if self._batches.is_stream:
                self._batches.position = done * accumulated // _count_machines()
        scaler = trainer.accelerator.scaler
        keep = [_TrainerState(trainer), *([scaler] if scaler else []), *self._keep]
        placement = TrainerPlacement(schedulers, has_hooks=_has_step_hooks(trainer))
        started = self.timeline.start(boundaries, data, keep, placement, metrics=self._metrics)
        started.requests.tokenizer = getattr(trainer, "processing_class", None)
        self._output = TransformersOutput(self._site, trainer)

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        """Runs before the trainer's own callback, which decides by the step."""
        timeline, before, step = self.timeline, state.global_step - 1, self.timeline.step
        loss = self._trainer._tr_loss - self._loss_before_step
        if not timeline.steps.is_dry:
            timeline.losses.add(loss, args.train_batch_size * args.gradient_accumulation_steps)
        timeline.end_iteration()
        timeline.end_step()
        if timeline.is_at_boundary:
            self._set_step(max(timeline.position, 1))
        else:
            self._set_step(min(step + 1, timeline.boundary - 1))
        # The trainer divides its sum of losses by the steps that have passed.
        self._trainer._tr_loss += loss * (state.global_step - before - 1)
        if args.logging_strategy == "steps":
            interval = state.logging_steps
            control.should_log |= state.global_step // interval > before // interval
        is_epoch_end = timeline.is_at_boundary and state.global_step % self._epoch_steps == 0
        control.should_epoch_stop = is_epoch_end
        control.should_training_stop |= timeline.is_over

    def on_evaluate(self, args: Any, state: Any, control: Any, **named: Any) -> None:
        """Gives the run the metrics of a version."""
        metrics = convert_metrics(named.get("metrics") or {})
        if self._timeline is not None and self._timeline.is_at_boundary:
            self._timeline.report(metrics)
        else:
            self._site.record_final(metrics)

    def on_log(self, args: Any, state: Any, control: Any, **named: Any) -> None:
        """Notes the mean training loss, for a script that never evaluates."""
        self._site.record_final(_select_train_loss(named.get("logs") or {}))

    def _set_step(self, position: int) -> None:
        state, step = self._trainer.state, self.timeline.boundaries.first + position
        state.global_step, state.epoch = step, step / self._epoch_steps

    def _run_epoch(self, **named: Any) -> None:
        steps_in_epoch = _ENDLESS_STEPS * self._trainer.args.gradient_accumulation_steps
        endless = {"num_update_steps_per_epoch": _ENDLESS_STEPS, "steps_in_epoch": steps_in_epoch}
        # weir has the position in the data, and seeds each round.
        unused = {"train_dataloader": (), "resume_from_checkpoint": None}
        type(self._trainer)._run_epoch(self._trainer, **named | endless | unused)

    def _get_batch_samples(self, _: Any, count: int, *more: Any, **named: Any) -> Any:
        timeline, trainer = self.timeline, self._trainer
        timeline.begin_step()
        if self._is_first_step:  # the process may have begun at any step
            self._is_first_step = False
            self._set_step(timeline.position - timeline.is_last_step * timeline.steps.is_dry)
            trainer._globalstep_last_logged = trainer._initial_global_step = (
                trainer.state.global_step
            )
        end = timeline.boundaries.first + timeline.boundary
        if timeline.is_last_step and end % self._epoch_steps == 0:
            count = self._last_step_batches
        self._loss_before_step = trainer._tr_loss.clone()
        return type(trainer).get_batch_samples(trainer, self._batches, count, *more, **named)

    def _maybe_log_save_evaluate(self, *args: Any, **named: Any) -> None:
        trainer, control = self._trainer, self._trainer.control
        is_own = not self.timeline.is_at_boundary and _count_machines() > 1
        if is_own and (control.should_evaluate or control.should_save):
            control.should_evaluate = control.should_save = False
            boundaries = self.timeline.boundaries
            if not boundaries.includes(trainer.state.global_step - boundaries.first):
                self.timeline.refuse_own_model(
                    "has a callback that asks for an evaluation or a checkpoint",
                    "Use eval_steps and save_steps",
                )
        type(trainer)._maybe_log_save_evaluate(trainer, *args, **named)

    def _finalize_training(self, *args: Any, **named: Any) -> Any:
        self.timeline.end_training()  # before the trainer loads its best model
        try:
            return type(self._trainer)._finalize_training(self._trainer, *args, **named)
        finally:
            self._output.restore()


def _has_step_hooks(trainer: Any) -> bool:
    """Returns whether code besides the library's and weir's runs at each step."""
    callbacks = trainer.callback_handler.callbacks
    hooks = [getattr(type(callback), name, None) for callback in callbacks for name in _STEP_HOOKS]
    modules = (getattr(hook, "__module__", "") for hook in hooks if hook is not None)
    return any(not name.startswith(("transformers.", "weir.")) for name in modules)


class _TrainerState:
    """The trainer's best checkpoint and its callbacks' attributes, such as a patience counter."""

    def __init__(self, trainer: Any) -> None:
        self._trainer = trainer

    def _list_callbacks(self) -> list[Any]:
        exportable = transformers.trainer_callback.ExportableState
        return [c for c in self._trainer.callback_handler.callbacks if isinstance(c, exportable)]

    def state_dict(self) -> dict[str, Any]:
        best = {name: getattr(self._trainer.state, name) for name in _BEST_FIELDS}
        attributes = [c.state().get("attributes", {}) for c in self._list_callbacks()]
        return {"best": best, "callbacks": attributes}

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        vars(self._trainer.state).update(state["best"])
        for callback, attributes in zip(self._list_callbacks(), state["callbacks"], strict=False):
            vars(callback).update(attributes)


class AloneCallback(transformers.TrainerCallback):
    """Feeds an `AloneRecord`."""

    def __init__(self, record: AloneRecord) -> None:
        self._record, self._has_begun = record, False
        self._train_loss: dict[str, float] = {}

    def on_train_begin(self, *_: Any, **__: Any) -> None:
        """Starts the clock."""
        self._has_begun = True
        self._record.begin()

    def on_evaluate(self, args: Any, state: Any, control: Any, **named: Any) -> None:
        """Records an evaluation of a trained model."""
        if self._has_begun and state.global_step:
            self._record.report(convert_metrics(named.get("metrics") or {}))

    def on_log(self, *_: Any, **named: Any) -> None:
        """Notes the mean training loss, which the trainer logs just before its end."""
        self._train_loss |= _select_train_loss(named.get("logs") or {})

    def on_train_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        """Stops the clock."""
        self._record.end_stretch(state.global_step)
        self._record.end()
        self._record.report(self._train_loss)


def _select_train_loss(logs: Mapping[str, Any]) -> dict[str, float]:
    return {"train_loss": float(logs["train_loss"])} if "train_loss" in logs else {}


def convert_metrics(measured: Mapping[str, Any]) -> dict[str, float]:
    """Returns the numbers of an evaluation that describe the model, by the run's names."""
    metrics = select_model_metrics(measured).items()
    return {name_metric(name): float(x) for name, x in metrics if isinstance(x, int | float)}
