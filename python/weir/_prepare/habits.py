"""Names the habits of a script that weir cannot follow. These checks change nothing."""

from __future__ import annotations

import contextlib
import functools
import importlib
import itertools
import os
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from typing import Any

import torch
from torch.nn.modules.module import register_module_forward_pre_hook
from torch.optim.optimizer import register_optimizer_step_pre_hook

from weir._protocol.checks import check
from weir._protocol.notices import warn
from weir._round.written_files import NATIVE_WRITERS
from weir._torch.tracing import is_compiling, is_tracing
from weir.cycle import fingerprint_batch

_FINGERPRINT_BATCHES = 3  # one batch of a small data set may agree by chance
_MIN_STAGE_STEPS = 10  # fewer may fit a temperature, or time a step

_EVERY_STEP_ADVICE = (
    "It does so after most steps: do it only every N steps, and pass every=N to the loop. If one "
    "batch is all of the data, prepare the loader [batch], and loop with loader.epochs"
)


def advise_on_own_model(intervals: Sequence[int]) -> str:
    """Returns how a script gets the global model, given the `every` of its loop."""
    if not intervals:
        return (
            "If it does so every N steps, pass every=N to loader.epochs, loader.range or "
            "loader.steps, and go by their numbers, as with `global_step = loader.step + 1`"
        )
    return (
        "The model is the global one where loader.step or loader.step + 1 is a multiple of "
        f"{intervals[0]}, and in the run's last iteration. Go by loader.step, which continues "
        "across epochs, and not by the batch's index or a counter of the script"
    )


class FirstBatches:
    """A checksum of the first batches that a machine trains on, which weir compares."""

    def __init__(self) -> None:
        self._checksum = self._count = 0
        self._is_reported = False
        self._hook: Any = None

    @check
    def add(self, batch: Any) -> None:
        """Notes a batch, unless it has no values that can be read."""
        if self._count < _FINGERPRINT_BATCHES and fingerprint_batch(batch):
            self._checksum, self._count = fingerprint_batch(batch, self._checksum), self._count + 1

    @check
    def watch_next_input(self) -> None:
        """Notes the next input of any module, for a script that draws its own batches."""
        if self._count < _FINGERPRINT_BATCHES and self._hook is None:
            self._hook = register_module_forward_pre_hook(self._note_input)

    def stop_watching(self) -> None:
        """Removes the hook."""
        if self._hook is not None:
            self._hook.remove()
        self._hook = None

    def take_checksum(self) -> int | None:
        """Returns the checksum once, when it is complete."""
        if self._is_reported or self._count < _FINGERPRINT_BATCHES:
            return None
        self._is_reported = True
        return self._checksum

    def _note_input(self, _: Any, inputs: tuple[Any, ...]) -> None:
        if is_compiling() or is_tracing():
            return
        if tensors := [x for x in inputs if type(x) is torch.Tensor]:
            self.stop_watching()
            self.add(tensors)


@check
def watch_later_training(send_findings: Callable[[], None]) -> None:
    """Names a second stage of training, which follows the end of the run."""
    steps = itertools.count(1)

    @check
    def count_step(*_: Any) -> None:
        if next(steps) == _MIN_STAGE_STEPS:
            warn(
                "training_after_run",
                "the script trains again after its first loop has ended the run. Each machine "
                "does that alone, so it is no faster, and weir's model files do not have it: use "
                "the script's own checkpoint. To share several stages, use weir.join",
            )
            send_findings()

    register_optimizer_step_pre_hook(count_step)


class OwnModelWatch:
    """Notices a script that validates or saves within a round, where the model is its own."""

    def __init__(self, model: Any, count_steps: Callable[[], int], hooks: ExitStack) -> None:
        self.intervals: Sequence[int] = ()
        """The `every` of the script's loop."""
        self._count_steps, self._steps_before = count_steps, 0
        self._is_in_step = self._has_evaluated = self._has_evaluated_update = False
        self._plain_steps = self._evaluating_steps = self._evaluated_updates = 0
        self._written: list[str] = []
        self._named: set[str] = set()
        self._install_hooks(model, hooks)

    def begin_step(self) -> None:
        """Runs before an iteration that has an effect."""
        self._is_in_step, self._steps_before = True, self._count_steps()
        self._has_evaluated = self._has_evaluated_update = False

    @check
    def end_step(self) -> None:
        """Runs after that iteration."""
        self._is_in_step, written, self._written = False, self._written, []
        advice, differ = (
            advise_on_own_model(self.intervals),
            "so its metrics differ between the machines",
        )
        self._evaluated_updates += self._has_evaluated_update
        # A script that evaluates before most steps, as for pseudo-labels, does not validate there.
        if not self._has_evaluated:
            self._plain_steps += 1
        elif self._plain_steps > 2 * self._evaluating_steps + 2:
            self._warn("validates", differ, advice)
        elif self._evaluated_updates > self._plain_steps + 2:
            self._warn("validates", differ, _EVERY_STEP_ADVICE)
        self._evaluating_steps += self._has_evaluated
        for path in filter(os.path.isfile, written):
            if os.path.getsize(path) >= self._min_model_bytes:
                self._warn("saves", f"so {os.path.basename(path)} holds no global model", advice)

    def _warn(self, action: str, consequence: str, advice: str) -> None:
        if action not in self._named:
            self._named.add(action)
            warn(
                "own_model",
                f"the script {action} within a round, where the model is this machine's own, "
                f"{consequence}. {advice}",
                action,
            )

    @check
    def _install_hooks(self, model: Any, hooks: ExitStack) -> None:
        """Wraps functions. A hook on the model would get into its copies and its pickles."""
        self._min_model_bytes = 2 * sum(p.numel() for p in model.parameters() if p.requires_grad)
        is_container = isinstance(model, torch.nn.ModuleList)
        roots = {id(m) for m in (model, *(model.children() if is_container else ()))}

        def note_mode(module: Any, mode: bool = True) -> None:
            if not mode and id(module) in roots:
                self._has_evaluated = True
                self._has_evaluated_update = self._count_steps() > self._steps_before

        self._wrap(torch.nn.Module, "train", note_mode, hooks)
        for module, name in NATIVE_WRITERS.items():
            with contextlib.suppress(ImportError, AttributeError):
                self._wrap(importlib.import_module(module), name, self._note_file, hooks)

    def _wrap(self, owner: Any, name: str, note: Callable[..., None], hooks: ExitStack) -> None:
        original = getattr(owner, name)

        @functools.wraps(original, updated=())
        def watched(*args: Any, **named: Any) -> Any:
            if self._is_in_step:
                note(*args, **named)
            return original(*args, **named)

        setattr(owner, name, watched)
        hooks.callback(setattr, owner, name, original)

    def _note_file(self, *args: Any, **_: Any) -> None:
        self._written += [os.fspath(x) for x in args if isinstance(x, str | os.PathLike)]
