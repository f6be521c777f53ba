"""Watches the optimisers of a joined script: counts their steps, and schedules their rates."""

from __future__ import annotations

import weakref
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import torch
from torch.optim.optimizer import (
    register_optimizer_step_post_hook,
    register_optimizer_step_pre_hook,
)

from weir.binding import Module
from weir.notices import UnsupportedError

_MAX_WAIT_STEPS = 100  # for the optimiser that ends an iteration, which the script may have dropped
_MAX_FOREIGN_STEPS = 1000  # in a row, of an optimiser for a copy of the model


class Optimizers:
    """Calls `stepped` after each step that leaves the model ready for an exchange.

    The steps of the attached optimiser count, or those of one that has taken its place. Others may
    train the rest of the model, as in a GAN. The one that began last ends an iteration: an exchange
    before its step would overwrite weights from which it has a graph or gradients.
    """

    def __init__(self, module: Module, schedule: Schedule, stepped: Callable[[], None]) -> None:
        self.steps = 0
        """Steps in this round."""
        self._module = module
        self._schedule = schedule
        self._stepped = stepped
        self._hook: Any = None
        if module.follows:
            register_optimizer_step_pre_hook(self._before_step)
            register_optimizer_step_post_hook(self._after_other_step)

    def attach(self, optimizer: Any) -> None:
        """Counts the steps of this optimiser from now on."""
        if self._hook is not None:
            self._hook.remove()
        self._hook = optimizer.register_step_post_hook(self._after_step)
        self._attached = self._last = optimizer
        self._seen: weakref.WeakSet[Any] = weakref.WeakSet()
        held = {id(p) for p in _parameters(optimizer)}
        trained = [b for b in self._module.travelling if b.tensor.requires_grad]
        self._anchor = next((b for b in trained if id(b.tensor) in held), None)
        # Only the script's first iteration shows whether another optimiser trains the rest.
        self._expects_other = any(id(b.tensor) not in held for b in trained)
        self._waited = 0  # steps since the last optimiser's
        self._substitutes = 0  # steps of others on the anchor since the attached optimiser's
        self._foreign = 0
        self._schedule.note_rates(optimizer)

    def _before_step(self, optimizer: Any, *_: Any) -> None:
        if self._schedule.factor != 1 and (optimizer is self._attached or self._trains(optimizer)):
            self._schedule.apply(optimizer)

    def _after_step(self, *_: Any) -> None:
        self.steps += 1
        if not self._module.follows:
            self._stepped()
            return
        self._schedule.undo()
        self._substitutes = self._foreign = 0
        self._continue(self._attached)

    def _after_other_step(self, optimizer: Any, *_: Any) -> None:
        if optimizer is self._attached:
            return
        self._schedule.undo()
        if not self._trains(optimizer):
            self._note_foreign(optimizer)
        elif self._anchor is not None and _holds(optimizer, self._anchor.tensor):
            # One such step may be that of a wrapper around the attached optimiser, such as SAM.
            self._substitutes += 1
            if self._substitutes > 1:
                self.steps += 2 if self._substitutes == 2 else 1
                self._continue(self._attached)
        else:
            self._continue(optimizer)

    def _continue(self, optimizer: Any) -> None:
        """Calls `stepped` if the optimiser's step has ended an iteration."""
        if optimizer not in self._seen:
            self._seen.add(optimizer)
            self._last = optimizer
            if self._expects_other and len(self._seen) == 1:
                return
        self._waited += 1
        if self._waited > _MAX_WAIT_STEPS:
            self._seen.discard(self._last)
            self._last = optimizer
        if optimizer is self._last:
            self._waited = 0
            self._stepped()

    def _trains(self, optimizer: Any) -> bool:
        """Returns whether an optimiser has parameters of the model."""

        def is_known() -> bool:
            return any(id(p) in self._module.index.paths for p in _parameters(optimizer))

        if is_known():
            return True
        self._module.follow(self._module.index.model)  # its parameters may be new ones
        return is_known()

    def _note_foreign(self, optimizer: Any) -> None:
        """Ends the run if the script has gone on with a copy of the model: no round would end."""
        self._foreign += 1
        if self._foreign != _MAX_FOREIGN_STEPS:
            return
        shapes = sorted(p.shape for p in _parameters(optimizer))
        if shapes == sorted(p.shape for p in _parameters(self._attached)):
            raise UnsupportedError(
                f"the attached model has had no step, and a copy of it {self._foreign}: "
                "call run.attach(model, optimizer) again after replacing them"
            )


class Settings(dict[str, Any]):
    """The section `local` of the config, which notes whether the script has read `lr`."""

    lr_was_read = False

    def __getitem__(self, key: str) -> Any:
        self.lr_was_read |= key == "lr"
        return super().__getitem__(key)

    def get(self, key: str, default: Any = None) -> Any:
        """Returns a setting, or the default."""
        return self[key] if key in self else default


class Schedule:
    """Applies `local.schedule`: multiplies the optimisers' rates for the duration of each step.

    Between steps the rates are the script's own, so its schedulers work as they do without weir.
    """

    def __init__(self, local: Mapping[str, Any]) -> None:
        self.local = Settings(local)
        """`lr` is that of this round."""
        self.factor = 1.0
        self._configured = local.get("lr")
        self._first_rates: dict[int, Any] = {}
        self._unscaled: dict[int, tuple[dict[str, Any], Any]] = {}

    def begin_round(self, lr: float | None) -> None:
        """Takes the rate of a round; None without a schedule."""
        if lr is not None and self._configured:
            self.local["lr"], self.factor = lr, lr / self._configured
            self.local.lr_was_read = False

    def note_rates(self, optimizer: Any) -> None:
        """Remembers the rates with which an optimiser was attached."""
        self._first_rates = {id(group): group.get("lr") for group in optimizer.param_groups}

    def apply(self, optimizer: Any) -> None:
        """Multiplies the rates, unless the script has set them from `run.local["lr"]` itself."""
        for group in optimizer.param_groups:
            rate = group.get("lr")
            if rate is None or id(group) in self._unscaled:
                continue
            if not (self.local.lr_was_read and rate != self._first_rates.get(id(group))):
                self._unscaled[id(group)] = group, rate
                group["lr"] = rate * self.factor

    def undo(self) -> None:
        """Gives the optimisers their own rates back."""
        while self._unscaled:
            _, (group, rate) = self._unscaled.popitem()
            group["lr"] = rate


def _parameters(optimizer: Any) -> Iterator[torch.Tensor]:
    return (p for group in optimizer.param_groups for p in group["params"])


def _holds(optimizer: Any, tensor: torch.Tensor) -> bool:
    return any(p is tensor for p in _parameters(optimizer))
