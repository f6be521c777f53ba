"""Training scripts that keep their own epochs, schedule and validation: docs/one-script.md."""

from __future__ import annotations

import dis
import inspect
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing
from types import FrameType
from typing import TYPE_CHECKING, Any

from weir._prepare.alone_loop import AloneLoop
from weir._prepare.site import Site
from weir._protocol.launch import is_in_run

if TYPE_CHECKING:  # they import torch
    from weir._prepare.epoch_loop import EpochLoop
    from weir._prepare.loop import Loop


def prepare(
    model: Any,
    optimizer: Any,
    loader: Any = None,
    *schedulers: Any,
    keep: Sequence[Any] = (),
    ema: Any = None,
    metrics: Mapping[str, str] | None = None,
) -> Loader:
    """Prepares a training loop for `weir run`. Without that command, the script trains as before.

    Args:
        model: The torch module, on its device; or a list of modules.
        optimizer: Its torch optimiser, or a list of optimisers. The last one's steps are counted.
        loader: The DataLoader of all training data, a list of batches, or a stream of them. A
            script that draws its batches itself passes none, and loops with `range`.
        *schedulers: All learning rate schedulers of the optimisers.
        keep: What every round saves for a restart, besides the optimisers, the schedulers and the
            position in the data. The loop's other variables return as of the last validation. It
            takes names of variables or of their attributes, such as "self.bank"; dicts; and objects
            that can be pickled.
        ema: A moving average of the model that the script updates: a module, or a list of tensors.
        metrics: Whether reported metrics are better "up" or "down", where their names do not say
            so. The first one chooses the best model.

    Returns:
        The loader to train from.

    """
    if Site.ended_client is not None:  # a second stage, which may pass the first one's loader
        from weir._prepare.loop import list_optimizers

        Site.later_stage.include(list_optimizers(optimizer))
        return Loader(loader._loader if isinstance(loader, Loader) else loader, None, optimizer)
    if not is_in_run():
        return Loader(loader, None, optimizer)
    site = Site()  # first, so that weir learns of any error
    from weir._prepare.loop import Loop

    loop = Loop(site, model, optimizer, loader, schedulers, keep, ema, metrics)
    return Loader(loader, loop, optimizer)


class Loader:
    """A script's training data, as returned by `weir.prepare`.

    Within `epochs`, iterating over it yields this machine's batches of the epoch, and ends when the
    model is the global one. Its other attributes are those of the DataLoader.
    """

    step: int
    """The number, from 0, that the present batch's optimiser step has in the script alone."""
    batch: int
    """The number, from 0, that the present batch has within its epoch in the script alone."""
    machine: int
    """The number of this machine, from 0. Add it to the seed of a generator of your own."""

    def __init__(self, loader: Any, loop: Loop | None, optimizer: Any = None) -> None:
        """Wraps a DataLoader. Use `weir.prepare` instead of calling this.

        Args:
            loader: The DataLoader.
            loop: The script's part in a run, or None if it trains alone.
            optimizer: The optimisers of a script that trains alone.

        """
        self._loader, self._loop = loader, loop
        self._alone = AloneLoop(
            loader, optimizer, loop.site.client if loop else Site.ended_client or 0
        )
        self._epochs: EpochLoop | None = None

    def epochs(self, count: int, stop: int | None = None, *, every: int = 0) -> Iterator[int]:
        """Yields the numbers of the epochs, like `range`. A `break` ends the whole run.

        A script that starts again, or joins later, begins at the run's present epoch.

        Args:
            count: The number of epochs; or the first number, if there is a `stop`.
            stop: The number after the last one.
            every: The steps between two validations within the epochs. It has the effect that it
                has in `range`, on the numbers in `step`.

        """
        numbers, loop, frame = _to_range(count, stop), self._begin_loop(), sys._getframe(1)
        if loop is None:
            return self._alone.run_epochs(numbers)
        from weir._prepare.epoch_loop import EpochLoop

        self._epochs = EpochLoop(loop, numbers, every)
        return _watch_break(self._epochs.run(frame), loop.stop_early)

    def range(self, start: int, stop: int | None = None, *, every: int = 0) -> Iterator[int]:
        """Yields the numbers of the steps, like `range`, and leaves the data to the script.

        In a run, a machine gets only some of the numbers. An iteration steps the optimiser.

        Args:
            start: The first number; or the number of steps, if there is no `stop`.
            stop: The number after the last one.
            every: The steps between two validations. Where `step % every == 0` or
                `(step + 1) % every == 0`, and in the last iteration, the model is the global one,
                and the optimiser's step has no effect. These numbers are never skipped.

        """
        numbers, loop = _to_range(start, stop), self._begin_loop()
        if loop is None:
            return self._alone.run_steps(numbers)
        from weir._prepare.step_loop import StepLoop

        steps = StepLoop(loop, "range", numbers, every).run(sys._getframe(1))
        return _watch_break(steps, loop.stop_early)

    def steps(
        self, count: int, stop: int | None = None, *, every: int = 0
    ) -> Iterator[tuple[int, Any]]:
        """Yields the numbers of `range`, each with a batch. The data repeats as often as needed.

        Args:
            count: The number of steps; or the first number, if there is a `stop`.
            stop: The number after the last one.
            every: The steps between two validations, as for `range`.

        """
        numbers, loop, frame = _to_range(count, stop), self._begin_loop(), sys._getframe(1)
        if loop is None:
            return _add_batches(self._alone.run_steps(numbers), _repeat(self._alone))
        from weir._prepare.step_loop import StepLoop

        loop.require_loader("steps")
        steps = StepLoop(loop, "steps", numbers, every).run(frame)
        return _watch_break(_add_batches(steps, loop.batches), loop.stop_early)

    def report(self, **metrics: Any) -> None:
        """Gives the run the results of a validation, and with them its best model.

        Args:
            **metrics: Numbers or tensors, such as `val_loss=0.4`.

        """
        given = ((name, value) for name, value in metrics.items() if value is not None)
        numbers = {name: float(x.detach() if hasattr(x, "detach") else x) for name, x in given}
        (self._alone.record if self._loop is None else self._loop.timeline).report(numbers)

    def _begin_loop(self) -> Loop | None:
        """Returns the script's part in the run. A loop that follows the run's end trains alone."""
        if self._loop is not None and self._loop.timeline.has_ended:
            self._loop = None
        return self._loop

    def __iter__(self) -> Iterator[Any]:
        if self._loop is None:
            return iter(self._alone)
        self._loop.taken_batches = None
        if self._epochs is None or not self._epochs.awaits_batches:  # as for a validation
            plain: Iterator[Any] = iter(self._loader)
            return plain
        return _watch_break(self._epochs.yield_epoch(), self._epochs.leave_epoch)

    def __len__(self) -> int:
        """Returns the batches of an epoch, or after its loop those that this machine took."""
        loop = self._loop
        if loop is None or loop.taken_batches is None or loop.schedulers.is_stepping:
            return len(self._loader)
        return loop.taken_batches

    def __getattr__(self, name: str) -> Any:
        loader = object.__getattribute__(self, "_loader")
        loop = self._loop
        if name in ("dataset", "sampler") and loop and loop.taken_batches and loop.taken_samples:
            from weir._prepare.means import divides_by_length

            if divides_by_length(sys._getframe(1)):
                return range(loop.taken_samples)
        # A DataLoader's own attribute comes first, but not the step of a range of batches.
        is_loaders = hasattr(loader, "dataset") and hasattr(loader, name)
        if is_loaders or name not in ("step", "batch", "machine"):
            return getattr(loader, name)
        return getattr(self._alone, name) if self._loop is None else self._loop.tell(name)


def _to_range(start: int, stop: int | None) -> range:
    return range(start) if stop is None else range(start, stop)


def _add_batches(steps: Iterator[int], batches: Iterator[Any]) -> Iterator[tuple[int, Any]]:
    with closing(steps):  # type: ignore[type-var]
        for step in steps:
            yield step, next(batches)


def _watch_break(items: Iterator[Any], on_break: Callable[[], None]) -> Iterator[Any]:
    """Tells weir of a `break` at once. If that is not certain, the script's exit does."""
    try:
        yield from items
    except GeneratorExit:  # an exception closes the loop's iterator too
        if _is_leaving_loop(sys._getframe().f_back):
            on_break()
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
    while frame is not None:
        if dis.opname[frame.f_code.co_code[frame.f_lasti]] in ("POP_TOP", "POP_ITER"):
            return True
        if not frame.f_code.co_flags & inspect.CO_GENERATOR:  # as tqdm has around the loader
            return False
        frame = frame.f_back
    return False
