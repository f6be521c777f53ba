"""Connects a script that has its own loop to its timeline."""

from __future__ import annotations

import contextlib
import operator
from collections.abc import Iterator, Mapping, Sequence
from types import FrameType
from typing import Any

import torch

from weir._prepare.average import find_averages
from weir._prepare.boundaries import Boundaries
from weir._prepare.data import SiteBatches, rewind_batches
from weir._prepare.data_description import count_batches, describe_data
from weir._prepare.kept import adapt_kept
from weir._prepare.own_model import OwnModelWatch
from weir._prepare.placement import Placement
from weir._prepare.refusals import check_arguments
from weir._prepare.schedulers import TimelineSchedulers
from weir._prepare.site import Site
from weir._prepare.timeline import Timeline
from weir._prepare.variables import CarriedVariables
from weir._protocol.notices import UnsupportedError
from weir._torch.optimizers import is_fabrics, shares_groups, unwrap_optimizer, unwrap_scheduler
from weir._torch.parallel import unwrap

_MIN_EVERY = 3  # two numbers in each interval are those of dry iterations


class Loop:
    """What the loops over epochs and over steps share: the script's objects, its start and end."""

    def __init__(
        self,
        site: Site,
        model: Any,
        optimizer: Any,
        loader: Any,
        schedulers: Sequence[Any],
        keep: Sequence[Any],
        ema: Any,
        metrics: Mapping[str, str] | None,
    ) -> None:
        self.site, self.loader, self._keep, self._metrics = site, loader, keep, metrics
        self.step = self.batch = 0
        """The numbers that the present batch has in the script alone."""
        self.is_step_told = self.is_batch_told = False
        self.taken_batches: int | None = None
        """Those of the epoch that has just ended."""
        self.taken_samples = 0
        self._model = model = _join_models(model)
        optimizers = list_optimizers(optimizer)
        given = [unwrap_scheduler(s) for item in schedulers for s in _to_list(item)]
        check_arguments(model, optimizers, given)
        self._buffers: list[tuple[torch.Tensor, torch.Tensor]] = []  # before a dry iteration
        self._data = {} if loader is None else describe_data(loader)
        self.batches = SiteBatches(() if loader is None else loader, site.client)
        self.schedulers = TimelineSchedulers(optimizers, given)
        self.averages = find_averages(model, ema)
        self.timeline = Timeline(site, model, self.schedulers, self.batches, self.averages)
        self.own_model = OwnModelWatch(model, self.timeline)
        self.schedulers.adopt_later_scheduler()

    def start(
        self,
        boundaries: Boundaries,
        frame: FrameType,
        placement: Placement,
        own_state: Sequence[Any] = (),
        *,
        can_skip: bool = True,
    ) -> None:
        """Describes the script to weir. `frame` has the variables that `keep` names."""
        keep = [*own_state, *adapt_kept(self._keep, frame)]
        shared = [*self._model.parameters(), *self._model.buffers()]
        shared += [tensor for average in self.averages for tensor in average.list_tensors()]
        self.timeline.start(
            boundaries,
            self._data,
            keep,
            placement,
            metrics=self._metrics,
            variables=CarriedVariables(frame, shared, self._keep, by_steps=not boundaries.epoch),
            can_skip=can_skip,
        )
        self.site.exit_handler.end_training = self._end_training

    def tell(self, name: str) -> int:
        """Returns `step`, `batch` or `machine`. A script that knows its step may set its rate."""
        if name == "machine":
            return self.site.client
        self.schedulers.own_rates.is_told = True
        if name == "step":
            self.is_step_told = True
            return self.step
        self.is_batch_told = True
        return self.batch

    @property
    def needs_whole_length(self) -> bool:
        """Whether the script may compute its rate from `len(loader)` within an epoch."""
        return self.is_batch_told or self.schedulers.own_rates.is_in_use

    def require_loader(self, form: str) -> None:
        """Refuses a form of the loop that takes its batches from a loader, if there is none."""
        if self.loader is None:
            raise UnsupportedError(
                f"loader.{form} needs a loader: pass it to weir.prepare, or loop with loader.range"
            )

    def count_batches(self) -> int:
        """Returns the length of an epoch."""
        self.require_loader("epochs")
        if self.batches.is_stream and not count_batches(self.loader):
            raise UnsupportedError(
                "weir.prepare: the loader is a stream without a length, so weir cannot plan its "
                "epochs: loop with `for step, batch in loader.steps(n)`, or give it a __len__"
            )
        return require_positive("len(loader)", len(self.loader))

    @contextlib.contextmanager
    def run_dry_iteration(self, *, is_validation: bool) -> Iterator[None]:
        """Encloses an iteration that leaves the model as it is."""
        steps, schedulers = self.timeline.steps, self.schedulers
        data = self.batches.state_dict()
        self._buffers = [(buffer, buffer.clone()) for buffer in self._model.buffers()]
        was_validating, schedulers.is_validating = schedulers.is_validating, is_validation
        steps.is_dry = True
        steps.on_step = self._restore_version if is_validation else self.restore_buffers
        schedulers.begin_dry_iteration()
        try:
            yield
        finally:  # the script may leave its loop here
            schedulers.end_dry_iteration()
            steps.is_dry, steps.on_step = False, lambda: None
            schedulers.is_validating = was_validating
            self.restore_buffers()
            self._buffers = []
        self.timeline.validated_weights.check()
        for average in self.averages:
            average.ignore_updates()
        # Several machines skip batches anyway, and going back would start the loader again.
        has_read = (self.batches.epoch, self.batches.position) != (data["epoch"], data["position"])
        if has_read and self.site.welcome["clients"] == 1:
            rewind_batches(self.batches, data)

    def _restore_version(self) -> None:
        self.timeline.validated_weights.undo_step()
        self.restore_buffers()

    def restore_buffers(self) -> None:
        """Undoes what a dry iteration's forward passes have done, as to BatchNorm's statistics."""
        for buffer, before in self._buffers:
            if buffer.shape == before.shape and not torch.equal(buffer, before):
                buffer.data.copy_(before)

    def require_boundary(self) -> None:
        """Refuses a script that has left a loop where its model is not the global one."""
        timeline = self.timeline
        if not (timeline.is_at_boundary or timeline.has_ended or self.schedulers.ignores_calls):
            raise UnsupportedError(
                "weir.prepare: the script has left its loop amid the steps, where the model is "
                "this machine's own: leave the `for` loop over the loader with `break`. For a "
                "limit of steps, loop with `for step, batch in loader.steps(n)`"
            )

    def stop_early(self) -> None:
        """Ends the run after a `break`."""
        with self.report_errors():
            self.leave_round()
            self.timeline.end_training()

    def leave_round(self) -> None:
        """Gives a script that has left its steps the global model."""
        self.own_model.end_step()
        self.timeline.leave_round()

    @contextlib.contextmanager
    def report_errors(self) -> Iterator[None]:
        """Encloses code that runs when an iterator is closed, where Python ignores an exception."""
        try:
            yield
        except UnsupportedError as error:
            self.site.connection.send_error(0, error)
        except SystemExit:  # weir has interrupted the run meanwhile, and ends this process
            pass

    def _end_training(self) -> None:
        if not self.timeline.is_over:
            self.require_boundary()
        self.timeline.end_training()


def require_positive(name: str, count: int) -> int:
    """Returns a length that the script has given, or refuses it."""
    if operator.index(count) < 1:
        raise UnsupportedError(f"weir.prepare: {name} is {count}: must be at least 1")
    return operator.index(count)


def check_numbers(form: str, numbers: range, every: int) -> None:
    """Refuses the arguments of `loader.epochs`, `loader.range` or `loader.steps`."""
    require_positive(f"the end of loader.{form}", numbers.stop)
    if numbers.start < 0:
        raise UnsupportedError(f"loader.{form}: begins at {numbers.start}: must be at least 0")
    if operator.index(every) and every < _MIN_EVERY:
        raise UnsupportedError(f"loader.{form}: every is {every}: must be at least {_MIN_EVERY}")


def require_work(form: str, numbers: range, timeline: Timeline) -> None:
    """Refuses an empty loop, unless the script has resumed from a checkpoint of this run."""
    if not numbers and timeline.position == 0:
        raise UnsupportedError(
            f"loader.{form}: begins at {numbers.start}, and so has nothing left to train: raise "
            "its end, or remove the checkpoint from which the script resumes"
        )


def _to_list(item: Any) -> list[Any]:
    return [x for x in (item if isinstance(item, list | tuple) else [item]) if x is not None]


def list_optimizers(given: Any) -> list[Any]:
    """Returns the torch optimisers. Of a wrapper and its inner optimiser, the first counts."""
    found: list[Any] = []
    for optimizer in map(unwrap_optimizer, _to_list(given)):
        if not any(shares_groups(optimizer, other) for other in found):
            found.append(optimizer)
    return found


def _join_models(model: Any) -> Any:
    if isinstance(model, list | tuple) and all(isinstance(m, torch.nn.Module) for m in model):
        return torch.nn.ModuleList(unwrap(_join_models(m)) for m in model)
    return model.module if is_fabrics(model) else model
