"""Joins a run with the Trainer of Hugging Face's transformers."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import torch
import transformers
from transformers.trainer_pt_utils import find_batch_size

from weir._join.callbacks import add_default_evaluation, should_finish
from weir._join.local_decisions import refuse_early_stopping
from weir._join.shared_files import claim_folder
from weir._join.validation import validate_transformers
from weir._prepare.alone import AloneRecord
from weir._prepare.site import Site
from weir._protocol import semantics
from weir._protocol.launch import is_in_run
from weir._protocol.notices import UnsupportedError, warn
from weir._torch.parallel import DEEPSPEED, SUPPORTED
from weir.cycle import Cycle
from weir.joined import Joined, size


def prepare(trainer: transformers.Trainer, *, keep: Sequence[Any] = ()) -> transformers.Trainer:
    """Prepares a trainer for `weir run`. Without that command, the script trains as before.

    The trainer keeps its own length and schedule. It evaluates and saves the global model, so early
    stopping and `load_best_model_at_end` work. Each machine has a folder for its checkpoints.

    Args:
        trainer: The trainer, before `train`.
        keep: Dicts and objects that survive a restart, besides the trainer's own state.

    Returns:
        The same trainer.

    """
    from weir._prepare import hf as prepared  # the callback works with older libraries

    if not is_in_run():
        if (record := AloneRecord()).is_wanted:
            trainer.add_callback(prepared.AloneCallback(record))
        return trainer
    site = Site()
    prepared.require_known_trainer(trainer)
    metrics = _declare_main_metric(trainer.args, trainer.eval_dataset)
    trainer.callback_handler.callbacks.insert(
        0, prepared.TimelineCallback(site, trainer, keep, metrics)
    )
    return trainer


class Callback(transformers.TrainerCallback):
    """Exchanges the model of a `transformers.Trainer` with weir every few steps.

    By default a client's weight is the size of its training set, and the global model is evaluated
    on the trainer's `eval_dataset`, with its `compute_metrics`. Training ends with the run or at
    the trainer's last step. Either way `train` returns with the final global model.

    With `keep=[]`, which is the default under torchrun, accelerate and srun, the optimiser, the
    scheduler, the GradScaler, the step and the data position survive restarts.

    With `follow_budget=True` the trainer's scheduler follows the run's budget, `stop.steps`, and
    training continues beyond the trainer's epochs or `max_steps` until the run ends.
    """

    def __init__(self, run: Joined, *, finish: bool | None = None, **options: Any) -> None:
        """Creates the callback.

        Args:
            run: The result of `weir.join()`.
            finish: Whether the end of `train` ends this client's part, as `Joined.finish` does. By
                default it does, unless the script reads `run.over`, or visibly trains again.
            **options: Keyword arguments for `Joined.attach`.

        """
        self._run = run
        self._finishes = finish
        self._options = options
        self._trainer: Any = None
        self._progress: _Progress | None = None
        self._follows_budget = options.get("follow_budget") not in (None, False)
        self._reset_loss()

    def on_init_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        """Lifts the limit of epochs for `follow_budget`, before `train` computes it.

        Args:
            args: The `TrainingArguments`.
            state: The `TrainerState`.
            control: The trainer's control flags.
            **_: Further arguments, which are ignored.

        """
        if self._follows_budget and not self._run._is_standalone:
            trainer = _trainer()
            trainer.set_initial_training_values = _EndlessEpochs(trainer)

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
        if self._run._is_standalone:
            return
        _require_data_parallelism(args)
        self._run._job.expect_ranks(args.world_size)
        if state.global_step:  # it has resumed from a checkpoint
            self.on_save(args, state, control)
        inner = getattr(optimizer, "optimizer", optimizer)  # accelerate wraps it
        if (trainer := _trainer()) is not self._trainer:
            self._trainer = trainer
            self._wrap_training_step(trainer)
        inner.register_step_pre_hook(self._log_step_loss)  # before the step that ends the round
        self._options.setdefault("samples", size(train_dataloader))
        options = dict(self._options)
        if (keep := options.get("keep", self._run._job.default_keep)) is not None:
            self._progress = _Progress(trainer, train_dataloader)
            scaler = trainer.accelerator.scaler
            options["keep"] = [
                trainer.lr_scheduler,
                self._progress,
                *([scaler] if scaler else []),
                *keep,
            ]
        if self._follows_budget:
            state.num_train_epochs = _count_own_epochs(trainer)
        if options.get("follow_budget") is True:
            options["follow_budget"] = {trainer.lr_scheduler: state.max_steps}
            # A warm-up that is given as a share fits any length.
            self._run._is_length_from_data = args.max_steps <= 0 and not _has_warm_up_share(args)
        refuse_early_stopping(
            trainer.callback_handler.callbacks, self._run.clients, is_over=self._run._ending.is_over
        )
        if args.load_best_model_at_end:
            _warn_of_unloaded_model()
        options.setdefault("tokenizer", getattr(trainer, "processing_class", None))
        if evaluate := options.get("evaluate"):
            options["evaluate"] = lambda: _select_metrics(evaluate(), options.get("metrics"))
        has_data = trainer.eval_dataset is not None
        has_evaluator = getattr(trainer, "evaluator", None) is not None
        needed = [*self._run._deciding_metrics, *(options.get("metrics") or ())]

        def validate() -> tuple[dict[str, Any], int]:
            return validate_transformers(trainer, self._run._job.ranks, needed=needed)

        add_default_evaluation(self._run, options, validate if has_data or has_evaluator else None)
        # The checkpoint would replace the steps that the round has yet to send.
        trainer._load_best_model = lambda: None
        if self._run._has_open_metrics and has_data and "metrics" not in options:
            options["metrics"] = _declare_main_metric(args, trainer.eval_dataset)
        self._run._exportable = model if hasattr(model, "save_pretrained") else None
        if self._run._rules in semantics.WHOLE_TRAINING_STATE:
            model = _add_loss_modules(model, getattr(trainer, "loss", None))
        self._run.attach(model, inner, **options)

    def _wrap_training_step(self, trainer: transformers.Trainer) -> None:
        """Wraps `training_step` to sum the loss of every batch.

        The trainer's own log is no use: it comes only every `logging_steps`, after the optimiser's
        step.
        """
        train = trainer.training_step

        def training_step(model: Any, inputs: Any, *more: Any, **named: Any) -> Any:
            samples = find_batch_size(inputs) or 1
            loss = train(model, inputs, *more, **named)  # this batch's part of the step's loss
            self._loss += self._run._report.detach_loss(loss)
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
        if self._follows_budget and not self._run._is_standalone:
            state.max_steps = max(state.max_steps, state.global_step + 2)  # never the last step

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        """Ends an iteration, and stops training when the run has finished.

        Args:
            args: The `TrainingArguments`.
            state: The `TrainerState`.
            control: The trainer's control flags.
            **_: Further arguments, which are ignored.

        """
        if self._run._is_standalone:
            return
        if self._progress is not None:
            self._progress.end_step(control)
        self._run.step()
        if control.should_training_stop and self._should_finish():
            self._run._finish_training()  # before the trainer's last evaluation and checkpoint
        control.should_training_stop |= self._run._ending.is_over

    def on_save(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        """Warns if another client saves its checkpoints into the same folder.

        Args:
            args: The `TrainingArguments`.
            state: The `TrainerState`.
            control: The trainer's control flags.
            **_: Further arguments, which are ignored.

        """
        if self._run.clients > 1 and state.is_world_process_zero:
            claim_folder(args.output_dir, "output_dir")

    def on_train_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        """Leaves the final global model in the trainer.

        Args:
            args: The `TrainingArguments`.
            state: The `TrainerState`.
            control: The trainer's control flags.
            **_: Further arguments, which are ignored.

        """
        if self._run._is_standalone:
            return
        if self._progress and self._progress.lacks_steps() and not self._run._ending.is_over:
            warn(
                "steps_repeated",
                f"the trainer has ended at step {state.global_step} of {state.max_steps}, since it "
                "has counted steps that weir had to repeat: with keep, pass no "
                "resume_from_checkpoint",
            )
        is_unloaded = vars(self._trainer).pop("_load_best_model", None) is not None
        is_last_stage = self._run._ending.is_over or self._should_finish()
        has_best = args.load_best_model_at_end and state.best_model_checkpoint
        if has_best and is_last_stage and not is_unloaded:  # other runs have warned at the start
            _warn_of_unloaded_model()
        if is_last_stage:
            self._run._end_part()

    def _should_finish(self) -> bool:
        return should_finish(self._run, self._trainer, self._finishes)


def _warn_of_unloaded_model() -> None:
    warn(
        "best_model_not_loaded",
        "load_best_model_at_end is not applied, since the trainer's checkpoints hold this "
        "client's own model: it ends with the final global one. The run keeps the best global "
        "model by the metric in checkpoint.best",
    )


def _has_warm_up_share(args: Any) -> bool:
    return 0 < (args.warmup_steps or getattr(args, "warmup_ratio", None) or 0) < 1


def _declare_main_metric(args: Any, data: Any) -> dict[str, str]:
    if args.metric_for_best_model:
        name = re.sub(r"[^A-Za-z0-9_]", "_", args.metric_for_best_model.removeprefix("eval_"))
        return {name: "up" if args.greater_is_better else "down"}
    return {} if isinstance(data, dict) else {"loss": "down"}


def _select_metrics(measured: Any, declared: Mapping[str, str] | None) -> Any:
    """Accepts the result of `trainer.evaluate()`, whose names have a prefix, and which has more."""
    names = declared or ["loss"]
    if not isinstance(measured, Mapping) or "eval_runtime" not in measured:
        return measured
    return {name: measured.get(name, measured.get(f"eval_{name}")) for name in names}


def _add_loss_modules(model: torch.nn.Module, loss: Any) -> torch.nn.Module:
    """Returns the model together with what its loss trains, as sentence-transformers' losses do."""
    if not isinstance(loss, torch.nn.Module):
        loss = torch.nn.ModuleDict(loss if isinstance(loss, dict) else {})
    known = {id(p) for p in model.parameters()}
    if all(id(p) in known or not p.requires_grad for p in loss.parameters()):
        return model

    def select_own(module: torch.nn.Module) -> torch.nn.Module:
        if not any(id(p) in known for p in module.parameters()):
            return module
        own = torch.nn.Module()
        own._parameters.update({n: p for n, p in module._parameters.items() if id(p) not in known})
        for name, child in module.named_children():
            if any(id(p) not in known for p in child.parameters()):
                own.add_module(name, select_own(child))
        return own

    together = torch.nn.Module()  # the model's tensors keep their names
    together._parameters.update(model._parameters)
    together._modules.update(model._modules, loss=select_own(loss))
    return together


class _EndlessEpochs:
    """Takes the place of the method that computes a trainer's length, and changes only its epochs.

    The number of steps stays, since the trainer builds its scheduler from it.
    """

    def __init__(self, trainer: transformers.Trainer) -> None:
        if not hasattr(trainer, "set_initial_training_values"):
            raise UnsupportedError("follow_budget needs transformers 4.50 or later")
        self._compute_length = trainer.set_initial_training_values
        self.own_epochs = 0

    def __call__(self, *args: Any, **named: Any) -> tuple[Any, ...]:
        self.own_epochs, *rest = self._compute_length(*args, **named)
        return sys.maxsize, *rest


def _count_own_epochs(trainer: transformers.Trainer) -> int:
    endless = vars(trainer).get("set_initial_training_values")
    if not isinstance(endless, _EndlessEpochs):
        raise UnsupportedError(
            "follow_budget needs the callback from the start: pass it to the trainer's "
            "constructor, in callbacks=[...], and not to add_callback"
        )
    return endless.own_epochs


class _Progress:
    """The trainer's step and data position. It supplies the trainer's batches."""

    def __init__(self, trainer: transformers.Trainer, loader: Any) -> None:
        if not hasattr(trainer, "get_batch_samples"):
            raise UnsupportedError("keep needs transformers 4.46 or later: pass keep=None")
        self._trainer = trainer
        self._batches = Cycle(loader)
        if transformers.trainer_utils.has_length(loader):
            self._batches._length = len(loader)
            # With resume_from_checkpoint the trainer begins at a later step.
            accumulated = trainer.args.gradient_accumulation_steps
            epoch, step = divmod(trainer.state.global_step, max(1, -(-len(loader) // accumulated)))
            self._batches.epoch, self._batches.position = epoch, step * accumulated
        collect = type(trainer).get_batch_samples

        def get_batch_samples(_: Any, __: int, *more: Any, **named: Any) -> Any:
            count = trainer.args.gradient_accumulation_steps
            return collect(trainer, self._rest_of_epoch(), count, *more, **named)

        trainer.get_batch_samples = get_batch_samples
        self._owed_epochs = 0
        if hasattr(trainer, "_run_epoch"):
            trainer._run_epoch = self._run_epoch

    def _run_epoch(self, *args: Any, epoch: int, **named: Any) -> None:
        """Runs an epoch, and after the last one those that a return to an earlier step needs.

        The trainer fixes its epochs by its own checkpoint, which can be newer than the kept state.
        """
        trainer = self._trainer
        while True:
            type(trainer)._run_epoch(trainer, *args, epoch=epoch, **named)
            epoch += 1
            if epoch < trainer.state.num_train_epochs or not self.lacks_steps():
                return
            self._owed_epochs -= 1
            trainer.callback_handler.on_epoch_begin(trainer.args, trainer.state, trainer.control)

    def lacks_steps(self) -> bool:
        """Returns whether the trainer has gone back to an earlier step, and has not finished."""
        return self._owed_epochs > 0 and not self._trainer.control.should_training_stop

    def _rest_of_epoch(self) -> Iterator[Any]:
        yield next(self._batches)
        while not self._batches._is_epoch_over():
            yield next(self._batches)

    def end_step(self, control: Any) -> None:
        """Aligns the trainer's epochs, which begin anew after a restart, with the data's."""
        batches = self._batches
        control.should_epoch_stop |= batches._is_epoch_over()
        if batches._length:
            self._trainer.state.epoch = batches.epoch + batches.position / batches._length

    def state_dict(self) -> dict[str, Any]:
        return {"step": self._trainer.state.global_step, "batches": self._batches.state_dict()}

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        step, epoch = self._trainer.state.global_step, self._batches.epoch
        self._trainer.state.global_step = self._trainer._globalstep_last_logged = state["step"]
        self._batches.load_state_dict(state["batches"])
        if state["step"] < step:
            self._owed_epochs += epoch - self._batches.epoch + 1


def _require_data_parallelism(args: Any) -> None:
    """Refuses what the model does not show, since the trainer hands over the bare model."""
    if getattr(args, "deepspeed_plugin", None) is not None:
        raise UnsupportedError(DEEPSPEED)
    config = getattr(args, "parallelism_config", None)
    for size_name, kind in (("tp_size", "tensor"), ("cp_size", "context"), ("sp_size", "sequence")):
        if (getattr(config, size_name, None) or 1) > 1:
            raise UnsupportedError(f"{kind} parallelism is not supported: {SUPPORTED}")


def _trainer() -> transformers.Trainer:
    """Finds the calling trainer on the stack, as transformers does not pass it to callbacks."""
    frame = sys._getframe()
    while frame:
        trainer = frame.f_locals.get("self")
        if isinstance(trainer, transformers.Trainer):
            return trainer
        frame = frame.f_back  # type: ignore[assignment]
    raise RuntimeError("weir.hf.Callback must be called by a transformers.Trainer")
