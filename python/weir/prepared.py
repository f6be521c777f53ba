"""Training scripts that keep their own epochs, schedule and validation: docs/one-script.md."""

from __future__ import annotations

import dis
import sys
from collections.abc import Iterator, Sequence
from types import FrameType
from typing import TYPE_CHECKING, Any

from weir._prepared.alone import AloneRecord
from weir._prepared.site import Site
from weir._protocol.launch import is_in_run

if TYPE_CHECKING:  # it imports torch
    from weir._prepared.loop import Loop


def prepare(
    model: Any, optimizer: Any, loader: Any, *schedulers: Any, keep: Sequence[Any] = ()
) -> Loader:
    """Prepares a training loop for `weir run`. Without that command, the script trains as before.

    Args:
        model: The torch module, on its device.
        optimizer: Its torch optimiser.
        loader: The DataLoader of all training data. It must shuffle.
        *schedulers: All learning rate schedulers of the optimiser.
        keep: What survives a restart, besides the optimiser, the schedulers and the position in the
            data: names of variables of the function that has the loop, dicts, and objects.

    Returns:
        The loader to train from.

    """
    if not is_in_run():
        return Loader(loader, None)
    site = Site()  # first, so that weir learns of any error
    from weir._prepared.loop import Loop

    return Loader(loader, Loop(site, model, optimizer, loader, schedulers, keep))


class Loader:
    """A script's training data, as returned by `weir.prepare`.

    Within `epochs`, iterating over it yields this machine's batches of the epoch, and ends when the
    model is the global one. Its other attributes are those of the DataLoader.
    """

    def __init__(self, loader: Any, loop: Loop | None) -> None:
        """Wraps a DataLoader. Use `weir.prepare` instead of calling this.

        Args:
            loader: The DataLoader.
            loop: The script's part in a run, or None if it trains alone.

        """
        self._loader, self._loop, self._alone = loader, loop, AloneRecord()

    def epochs(self, count: int) -> Iterator[int]:
        """Yields the numbers of the epochs, like `range`. A `break` ends the whole run.

        A script that starts again, or joins later, begins at the run's present epoch.

        Args:
            count: The number of epochs.

        """
        if self._loop is None:
            return self._record_alone(iter(range(count)))
        return self._end_at_break(self._loop.run_epochs(count, sys._getframe(1)))

    def steps(self, count: int, *, every: int = 0) -> Iterator[tuple[int, Any]]:
        """Yields each step's number, from 0, with its batch. The data repeats as often as needed.

        In a run, a machine takes only some of the steps. Each iteration must step the optimiser.

        Args:
            count: The number of steps.
            every: The steps between two validations. After the optimiser's step, the model is the
                global one if `(step + 1) % every == 0`, and in the last iteration.

        """
        if self._loop is None:
            return self._record_alone(zip(range(count), _repeat(self._loader), strict=False))
        return self._end_at_break(self._loop.run_steps(count, every, sys._getframe(1)))

    def report(self, **metrics: Any) -> None:
        """Gives the run the results of a validation, and with them its best model.

        Args:
            **metrics: Numbers or tensors, such as `val_loss=0.4`.

        """
        numbers = {name: float(value) for name, value in metrics.items() if value is not None}
        (self._alone if self._loop is None else self._loop.timeline).report(numbers)

    def __iter__(self) -> Iterator[Any]:
        return iter(self._loader) if self._loop is None else self._loop.iterate()

    def __len__(self) -> int:
        """Returns the batches of an epoch, or after its loop those that this machine took."""
        taken = None if self._loop is None else self._loop.taken_batches
        return len(self._loader) if taken is None else taken

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "_loader"), name)

    def _record_alone(self, items: Iterator[Any]) -> Iterator[Any]:
        self._alone.begin()
        try:
            yield from items
        finally:
            self._alone.end()

    def _end_at_break(self, items: Iterator[Any]) -> Iterator[Any]:
        """Tells weir of a `break` at once. If that is not certain, the script's exit does."""
        try:
            yield from items
        except GeneratorExit:  # an exception closes the loop's iterator too
            if self._loop is not None and _is_leaving_loop(sys._getframe().f_back):
                self._loop.stop_early()
            raise


def _repeat(loader: Any) -> Iterator[Any]:
    while True:
        is_empty = True
        for batch in loader:
            is_empty = False
            yield batch
        if is_empty:
            raise ValueError("the data loader has no batches")


def _is_leaving_loop(frame: FrameType | None) -> bool:
    """Returns whether a frame drops its iterator, as `break` and `return` do, and no exception."""
    if frame is None:
        return False
    return dis.opname[frame.f_code.co_code[frame.f_lasti]] in ("POP_TOP", "POP_ITER")
