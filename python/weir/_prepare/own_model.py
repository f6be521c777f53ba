"""Notices where a script validates or saves the model of its own machine."""

from __future__ import annotations

import contextlib
import functools
import importlib
import io
import os
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING, Any

import torch

from weir._protocol.checks import check
from weir._round.written_files import NATIVE_WRITERS
from weir.machines import _is_declared

if TYPE_CHECKING:
    from weir._prepare.timeline import Timeline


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
        """Runs after that iteration, and after a `break`, which may follow a validation."""
        if not self.is_in_step:
            return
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
                if self.is_in_step:
                    self._has_evaluated = True
                else:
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
