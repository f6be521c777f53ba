"""The loops of a prepared script that trains without a run. They only count."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any

from weir._prepare.alone import AloneRecord


class AloneLoop:
    """Yields what the script's own `range` and loader would, and knows their numbers."""

    def __init__(self, loader: Any, optimizer: Any, machine: int = 0) -> None:
        self.record = AloneRecord()
        self.step = self.batch = 0
        self.machine = machine
        self._loader = loader
        self._optimizer = optimizer[-1] if isinstance(optimizer, list | tuple) else optimizer
        self._counter: Any = None  # of the optimiser's steps, within the epochs
        self._batches = 0  # of all epochs
        self._awaits_batches = self._counts_batches = False

    def run_epochs(self, numbers: range) -> Iterator[int]:
        """Yields the epochs."""
        with ExitStack() as stack:
            self._count_steps(stack)
            self.record.begin()
            stack.callback(self.record.end)
            for epoch in numbers:
                self._awaits_batches = True
                try:
                    yield epoch
                finally:
                    self.record.end_stretch(self._batches)

    def run_steps(self, numbers: range) -> Iterator[int]:
        """Yields the steps."""
        self._counts_batches = True
        self.record.begin()
        try:
            for self.step in numbers:
                try:
                    yield self.step
                finally:
                    self.record.end_stretch(self.step + 1 - numbers.start)
        finally:
            self.record.end()

    def __iter__(self) -> Iterator[Any]:
        batches = iter(self._loader)
        is_training, self._awaits_batches = self._awaits_batches or self._counts_batches, False
        return _CountedBatches(batches, self) if is_training else batches

    def note_batch(self, number: int | None) -> None:
        """Runs before each batch, and with None after an epoch's last."""
        if number is not None:
            self.batch, self._batches = number, self._batches + 1
        if self._counter is not None:
            self.step = self._counter.count - (number is None)

    def _count_steps(self, stack: ExitStack) -> None:
        if not hasattr(self._optimizer, "register_step_post_hook"):
            return
        from weir._prepare.steps import StepCounter
        from weir._torch.optimizers import find_inner_optimizer, unwrap_optimizer

        optimizer = find_inner_optimizer(unwrap_optimizer(self._optimizer))
        if hasattr(optimizer, "_optimizer_step_post_hooks"):  # a wrapper may have skipped __init__
            self._counter = StepCounter(optimizer, stack)


class _CountedBatches:
    """A loader's iterator, with its length and its attributes."""

    def __init__(self, batches: Iterator[Any], loop: AloneLoop) -> None:
        self._batches, self._loop, self._number = batches, loop, 0

    def __iter__(self) -> _CountedBatches:
        return self

    def __next__(self) -> Any:
        try:
            batch = next(self._batches)
        except StopIteration:
            self._loop.note_batch(None)
            raise
        self._loop.note_batch(self._number)
        self._number += 1
        return batch

    def __len__(self) -> int:
        return len(self._batches)  # type: ignore[arg-type]

    def __bool__(self) -> bool:
        return True

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "_batches"), name)
