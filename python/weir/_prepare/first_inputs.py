"""A checksum of what a machine's first steps train on. weir stops a run in which two agree."""

from __future__ import annotations

import warnings
from typing import Any

import torch
from torch.nn.modules.module import register_module_forward_pre_hook

from weir._protocol.checks import check
from weir._protocol.notices import warn
from weir._torch.tracing import is_compiling, is_tracing
from weir.cycle import fingerprint_batch

_STEPS = 4


class FirstInputs:
    """Prefers the model's inputs to the loader's batches, which a script may ignore.

    Steps that repeat an input show nothing: one batch may be all of the data.
    """

    def __init__(self, *, is_wanted: bool) -> None:
        self.earliest: int | None = None
        """The checksum of this machine's first process."""
        self._steps = 0 if is_wanted else _STEPS
        self._inputs: dict[int, int] = {}  # by step
        self._batches: dict[int, int] = {}
        self._hook: Any = None

    @check
    def begin_step(self) -> None:
        """Awaits the next input of any module."""
        if self._steps < _STEPS and self._hook is None:
            warnings.filterwarnings("ignore", "Using `torch.compile.* when there are global hooks")
            self._hook = register_module_forward_pre_hook(self._note_input)

    @check
    def add_batch(self, batch: Any) -> None:
        """Notes a batch of the loader."""
        if self._steps < _STEPS:
            self._batches.setdefault(self._steps, fingerprint_batch(batch))

    def end_step(self) -> None:
        """Runs after each step."""
        self._steps += 1
        self.stop_watching()

    def stop_watching(self) -> None:
        """Removes the hook."""
        if self._hook is not None:
            self._hook.remove()
        self._hook = None

    def take_checksum(self) -> int | None:
        """Returns the checksum once, when it is complete."""
        if self._steps < _STEPS:
            return None
        found = [list(x.values()) for x in (self._inputs, self._batches)]
        self._inputs, self._batches = {}, {}
        checksum = next((fingerprint_batch(x) for x in found if len(set(x)) == _STEPS), None)
        if checksum and checksum == self.earliest:
            warn(
                "data_order_not_restored",
                "after a restart, the script reads its data from the start again, and so learns "
                "less: pass its stream to weir.prepare, and loop with loader.steps",
            )
        self.earliest = self.earliest or checksum
        return checksum

    def _note_input(self, _: Any, inputs: tuple[Any, ...]) -> None:
        if is_compiling() or is_tracing():
            return
        if tensors := [x for x in inputs if type(x) is torch.Tensor]:
            self.stop_watching()
            self._add_input(tensors)

    @check
    def _add_input(self, tensors: list[torch.Tensor]) -> None:
        self._inputs[self._steps] = fingerprint_batch(tensors)
