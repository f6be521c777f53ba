"""Drives the timeline from the loader of a script that has its own loop."""

from __future__ import annotations

import operator
from collections.abc import Iterator, Sequence
from types import FrameType
from typing import Any

from weir._prepared.boundaries import Boundaries
from weir._prepared.data import open_batches
from weir._prepared.data_description import describe_data
from weir._prepared.kept import adapt_kept
from weir._prepared.schedulers import TimelineSchedulers
from weir._prepared.site import Site
from weir._prepared.timeline import Timeline
from weir._protocol.notices import UnsupportedError, warn
from weir._script.optimizers import unwrap_optimizer
from weir._script.schedulers import unwrap_scheduler


class Loop:
    """Yields batches for whole steps, so that no round ends amid an accumulation."""

    def __init__(
        self,
        site: Site,
        model: Any,
        optimizer: Any,
        loader: Any,
        schedulers: Sequence[Any],
        keep: Sequence[Any],
    ) -> None:
        optimizer = unwrap_optimizer(optimizer)
        given = [unwrap_scheduler(s) for s in schedulers if s is not None]
        _check_arguments(model, optimizer, given)
        self.taken_batches: int | None = None
        """Those of the epoch that has just ended."""
        self._site, self._loader, self._keep = site, loader, keep
        self._data = describe_data(loader)
        self._batches = open_batches(loader, site.client)
        self._schedulers = TimelineSchedulers(optimizer, given)
        self.timeline = Timeline(site, model, self._schedulers, self._batches, optimizer=optimizer)
        self._is_in_epoch = False
        self._last_steps = _LastSteps(self._schedulers)

    def run_epochs(self, count: int, frame: FrameType) -> Iterator[int]:
        """Yields the epoch that the run is in, until it ends."""
        timeline, batches = self.timeline, len(self._loader)
        steps = _require_positive("loader.epochs", count) * _require_positive(
            "len(loader)", batches
        )
        self._start(Boundaries(steps, batches, counts_batches=True), frame, can_skip=False)
        while timeline.begin_stretch():
            self._is_in_epoch, self.taken_batches = True, None
            yield (timeline.boundary - 1) // timeline.boundaries.epoch
            self._require_boundary()

    def run_steps(self, count: int, every: int, frame: FrameType) -> Iterator[tuple[int, Any]]:
        """Yields this machine's steps with their batches."""
        timeline = self.timeline
        if operator.index(every) < 0 or every == 1:
            raise UnsupportedError(f"loader.steps: every is {every}: must be at least 2")
        intervals = (int(every),) if every else ()
        self._start(
            Boundaries(_require_positive("loader.steps", count), intervals=intervals), frame
        )
        while timeline.begin_stretch():
            timeline.begin_step()
            before, is_last = timeline.steps.count, timeline.is_last_step
            # The rest of this iteration validates, so the exchange cannot wait for its end.
            timeline.steps.on_step = timeline.end_step if is_last else lambda: None
            yield timeline.step, next(self._batches)
            if timeline.steps.count != before + 1:
                raise UnsupportedError(
                    "loader.steps: each iteration must step the optimiser once: for gradient "
                    "accumulation, use loader.epochs"
                )
            timeline.end_iteration()
            if not is_last:
                timeline.end_step()

    def iterate(self) -> Iterator[Any]:
        """Returns the epoch's batches. Outside of training they are those of the plain loader."""
        self.taken_batches = None
        return self._yield_epoch() if self._is_in_epoch else iter(self._loader)

    def stop_early(self) -> None:
        """Ends the run after a `break`. Python would ignore an exception here."""
        try:
            self._end_training()
        except UnsupportedError as error:
            self._site.connection.send_error(0, error)
        except SystemExit:  # weir has interrupted the run meanwhile, and ends this process
            pass

    def _start(self, boundaries: Boundaries, frame: FrameType, *, can_skip: bool = True) -> None:
        keep = [self._last_steps, *adapt_kept(self._keep, frame)]
        self.timeline.start(
            boundaries, self._data, keep, keeps_variables=bool(self._keep), can_skip=can_skip
        )
        self._site.exit_handler.end_training = self._end_training

    def _end_training(self) -> None:
        if self.timeline.steps.is_active and not self.timeline.is_over:
            self._require_boundary()
        self.timeline.end_training()

    def _require_boundary(self) -> None:
        if not self.timeline.is_at_boundary:
            raise UnsupportedError(
                "weir.prepare: the script has left its loop amid the steps, where the model and "
                "the count are this machine's own: stop after an epoch. For a limit of steps, "
                "loop with `for step, batch in loader.steps(n)`"
            )

    def _yield_epoch(self) -> Iterator[Any]:
        timeline, taken, first_step_batches = self.timeline, 0, 0
        while not timeline.is_at_boundary:
            timeline.begin_step()
            before, batches = timeline.steps.count, 0
            while timeline.steps.count == before:
                if (batches := batches + 1) > len(self._loader):
                    raise UnsupportedError(
                        "weir.prepare: the optimiser has taken no step in a whole epoch: pass the "
                        "optimiser that the loop steps"
                    )
                yield next(self._batches)
            timeline.end_iteration(batches)
            taken, first_step_batches = taken + batches, first_step_batches or batches
            if timeline.is_last_step and not timeline.steps.is_dry:
                whole_steps = (timeline.boundaries.epoch - 1) * timeline.batches_per_step
                rest = max(0, len(self._loader) - first_step_batches - whole_steps)
                self.taken_batches = taken = taken + rest  # a script may step at its last batch
                yield from self._yield_rest(rest)
            timeline.end_step()
        self._is_in_epoch, self.taken_batches = False, taken

    def _yield_rest(self, count: int) -> Iterator[Any]:
        """Yields the batches of an epoch that do not fill a step. The script decides their fate."""
        timeline = self.timeline
        if not count:
            return
        before = timeline.steps.count
        timeline.begin_extra_step()
        for _ in range(count):
            yield next(self._batches)
        self._schedulers.end_iteration(is_extra=True)
        epoch = timeline.boundary // timeline.boundaries.epoch
        self._last_steps.record(epoch, has_stepped=timeline.steps.count > before)


class _LastSteps:
    """Catches up with the steps that a script takes on the last batches of its epochs."""

    def __init__(self, schedulers: TimelineSchedulers) -> None:
        self._schedulers, self._epoch = schedulers, 0

    def record(self, epoch: int, *, has_stepped: bool) -> None:
        missed, self._epoch = epoch - self._epoch - 1, epoch
        if has_stepped and missed > 0 and self._schedulers.all:
            self._schedulers.step_again(missed)
            warn(
                "scheduler_not_caught_up",
                f"a machine's schedule was {missed} steps late for one epoch: it had missed the "
                "short steps at the end of earlier epochs",
                "short steps",
            )

    def state_dict(self) -> dict[str, int]:
        return {"epoch": self._epoch}

    def load_state_dict(self, state: dict[str, int]) -> None:
        self._epoch = state["epoch"]


def _check_arguments(model: Any, optimizer: Any, schedulers: Sequence[Any]) -> None:
    if not (hasattr(model, "named_parameters") and hasattr(optimizer, "param_groups")):
        raise UnsupportedError(
            "weir.prepare takes one torch module, one optimiser, the loader and the schedulers, in "
            "this order: for several models or optimisers, use weir.join"
        )
    for scheduler in schedulers:
        if unwrap_optimizer(getattr(scheduler, "optimizer", None)) is not optimizer:
            raise UnsupportedError(
                f"weir.prepare: the {type(scheduler).__name__} is no scheduler of the optimiser: "
                "pass other objects in keep=[...]"
            )
    if not schedulers and any("initial_lr" in group for group in optimizer.param_groups):
        raise UnsupportedError(
            "weir.prepare: the optimiser has a scheduler, which weir must move: pass it too, "
            "after the loader"
        )


def _require_positive(name: str, count: int) -> int:
    if operator.index(count) < 1:
        raise UnsupportedError(f"weir.prepare: {name} is {count}: must be at least 1")
    return operator.index(count)
