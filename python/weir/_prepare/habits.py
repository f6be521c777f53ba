"""Notices where a script uses another model than the run's. These checks change nothing."""

from __future__ import annotations

import contextlib
import functools
import importlib
import io
import os
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING, Any

import torch
from torch.optim.optimizer import register_optimizer_step_pre_hook

from weir._protocol.checks import check
from weir._protocol.notices import warn
from weir._round.written_files import NATIVE_WRITERS
from weir._torch.optimizers import list_parameters
from weir.machines import _is_declared

if TYPE_CHECKING:
    from weir._prepare.timeline import Timeline


def advise_on_own_model(intervals: Sequence[int], file: str) -> str:
    """Returns how a script gets the global model, given the `every` of its loop."""
    if file:
        return (
            f"{advise_on_own_model(intervals, '')}. Make a last save after the loop. If the file "
            "only serves a restart, pass its path to weir.per_machine"
        )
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


class LaterStage:
    """Tells weir of training that follows the end of the run, and that its models lack."""

    def __init__(self, model: Any, send_findings: Callable[[], None]) -> None:
        self._parameters = {id(p): p for p in model.parameters()}
        self._send_findings, self._is_reported = send_findings, False
        register_optimizer_step_pre_hook(self._before_step)

    def include(self, optimizers: Sequence[Any]) -> None:
        """Counts the steps of a second `prepare` too. Other optimisers may only train a probe."""
        self._parameters |= {id(p): p for o in optimizers for p in list_parameters(o)}

    def _before_step(self, optimizer: Any, *_: Any) -> None:
        if self._is_reported or not self._parameters.keys() & map(id, list_parameters(optimizer)):
            return
        self._is_reported = True
        warn(
            "training_after_run",
            "the script trains again after its first loop has ended the run. Each machine does "
            "that alone, so it is no faster. The result is the script's own checkpoint, and weir's "
            "models are in the folder first-stage. To share several stages, use weir run --ddp",
        )
        self._send_findings()


class OwnModelWatch:
    """Notices a script that validates or saves within a round, where the model is its own."""

    def __init__(self, model: Any, timeline: Timeline) -> None:
        self.is_in_step = False
        self._timeline, self._has_evaluated = timeline, False
        self._plain_steps = self._evaluating_steps = 0
        self._written: list[str] = []
        self._install_hooks(model, timeline.hooks)

    def begin_step(self) -> None:
        """Runs before an iteration that has an effect."""
        self.is_in_step, self._has_evaluated = True, False

    def end_step(self) -> None:
        """Runs after that iteration."""
        self.is_in_step, written, self._written = False, self._written, []
        for path in map(Path, filter(os.path.isfile, written)):
            if path.stat().st_size >= self._min_model_bytes and not _is_declared(path):
                self._timeline.refuse_own_model(f"saves {path.name}", file=str(path.absolute()))
        # A script that evaluates in most steps, as for pseudo-labels, does not validate there.
        if self._has_evaluated and self._plain_steps > 2 * self._evaluating_steps + 2:
            self._timeline.refuse_own_model("calls model.eval()")
        self._plain_steps += not self._has_evaluated
        self._evaluating_steps += self._has_evaluated

    @check
    def _install_hooks(self, model: Any, hooks: ExitStack) -> None:
        """Wraps functions. A hook on the model would get into its copies and its pickles."""
        self._min_model_bytes = 2 * sum(p.numel() for p in model.parameters() if p.requires_grad)
        is_container = isinstance(model, torch.nn.ModuleList)
        roots = {id(m) for m in (model, *(model.children() if is_container else ()))}

        def note_mode(module: Any, mode: bool = True) -> None:
            if not mode and id(module) in roots:
                self._has_evaluated = True
                if not self.is_in_step:
                    self._timeline.note_judgement(is_save=False)

        self._wrap(torch.nn.Module, "train", note_mode, hooks)
        for module, name in NATIVE_WRITERS.items():  # these stay, for the code after the loop
            with contextlib.suppress(ImportError, AttributeError):
                self._wrap(importlib.import_module(module), name, self._note_file, ExitStack())

    def _wrap(self, owner: Any, name: str, note: Callable[..., None], hooks: ExitStack) -> None:
        original = getattr(owner, name)

        @functools.wraps(original, updated=())
        def watched(*args: Any, **named: Any) -> Any:
            note(*args, **named)
            return original(*args, **named)

        setattr(owner, name, watched)
        hooks.callback(setattr, owner, name, original)

    def _note_file(self, *args: Any, **_: Any) -> None:
        given = (x.name if isinstance(x, io.BufferedWriter) else x for x in args)
        paths = [os.fspath(x) for x in given if isinstance(x, str | os.PathLike)]
        paths = [path for path in paths if not Path(path).is_relative_to(os.environ["WEIR_KEEP"])]
        if self.is_in_step:
            self._written += paths
        elif paths:
            self._timeline.note_judgement(is_save=True)
