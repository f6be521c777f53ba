"""Hooks a joined script's optimisers, to count steps and apply the learning rate schedule."""

from __future__ import annotations

import math
import weakref
from collections.abc import Callable, Mapping
from typing import Any

import torch
from torch.optim.optimizer import (
    register_optimizer_step_post_hook,
    register_optimizer_step_pre_hook,
)

from weir._protocol.notices import UnsupportedError, warn
from weir._round.master_weights import HeldWeights
from weir._torch.binding import Module
from weir._torch.optimizers import is_capturing, list_parameters
from weir.machines import _is_declared

_MAX_WAIT_STEPS = 100  # steps to wait for an iteration's last optimiser, which may be discarded
_MAX_FOREIGN_STEPS = 1000  # consecutive steps on a copy of the model before the run fails


class Optimizers:
    """Calls `stepped` after each step that leaves the model ready for an exchange.

    Only the steps of the attached optimiser, or of its replacement, are counted. Other optimisers
    may train the rest of the model, as in a GAN. The optimiser that stepped last for the first time
    ends an iteration: an earlier exchange would overwrite weights that its graph or gradients
    depend on.
    """

    def __init__(
        self,
        module: Module,
        schedule: Schedule,
        stepped: Callable[[], None],
        prepare: Callable[[bool], None] = lambda _: None,
    ) -> None:
        """Installs the global optimiser hooks.

        Args:
            module: The synchronised module.
            schedule: The learning rate schedule.
            stepped: Called after each step that ends an iteration.
            prepare: Called before each step, with whether that step is counted.

        """
        self.steps = 0
        """Number of optimiser steps in this round."""
        self.total_steps = 0
        """Number of the attached optimisers' steps in this process."""
        self.last_rate: Any = None
        """The learning rate of the first parameter group in the last step."""
        self._module = module
        self._schedule = schedule
        self._stepped, self._prepare = stepped, prepare
        self._hook: Any = None
        self._outside: list[torch.Tensor] = []
        self._is_in_step = False  # of the attached optimiser, which may step inner ones
        self.held_weights = HeldWeights()
        """The weights that the optimisers hold themselves."""
        register_optimizer_step_pre_hook(self._before_step)
        register_optimizer_step_post_hook(self._after_other_step)

    def attach(self, optimizer: Any) -> None:
        """Counts the steps of this optimiser from now on.

        Args:
            optimizer: The torch optimiser.

        """
        if self._hook is not None:
            self._hook.remove()
        self._hook = optimizer.register_step_post_hook(self._after_step)
        self._attached = self._last_optimizer = optimizer
        self._is_in_step = False
        self._seen: weakref.WeakSet[Any] = weakref.WeakSet()
        held = {id(p) for p in list_parameters(optimizer)}
        trained = [b for b in self._module.travelling if b.tensor.requires_grad]
        self._anchor = next((b for b in trained if id(b.tensor) in held), None)
        # Only the script's first iteration shows whether another optimiser trains the rest.
        self._expects_other = any(id(b.tensor) not in held for b in trained)
        self._steps_waited = 0  # steps since the iteration's last optimiser stepped
        self._substitute_steps = (
            0  # others' steps on the anchor since the attached optimiser stepped
        )
        self._foreign_steps = 0
        self._schedule.note_rates(optimizer)

    def find_outside_parameters(self, optimizers: list[Any]) -> None:
        """Notes the optimisers' parameters that the attached model lacks. None may get a gradient.

        Args:
            optimizers: The torch optimisers.

        """
        held = (p for optimizer in optimizers for p in list_parameters(optimizer))
        self._outside = [p for p in held if id(p) not in self._module.index.paths]

    def _refuse_outside_training(self) -> None:
        trained = {id(p): p for p in self._outside if p.grad is not None}
        self._outside = [p for p in self._outside if id(p) not in trained]
        if shapes := [tuple(p.shape) for p in trained.values() if not _is_declared(p)]:
            raise UnsupportedError(
                f"attach: the optimiser trains {len(shapes)} parameters outside the model, such as "
                f"one of the shape {shapes[0]}, which would be neither averaged nor saved: attach "
                "a module that holds them too. If each client is meant to have its own, add "
                "weir.per_machine(the_parameters)"
            )

    def list_active(self) -> list[Any]:
        """Returns the attached optimiser, and the others that have trained a part of the model."""
        return [self._attached, *self.find_others([self._attached])]

    def find_others(self, known: list[Any]) -> list[Any]:
        """Returns the optimisers that have trained a part of the model, except for some.

        Args:
            known: The optimisers to leave out.

        """
        return [o for o in self._seen if not any(o is other for other in known)]

    def _before_step(self, optimizer: Any, *_: Any) -> None:
        if optimizer is self._attached and is_capturing():
            raise UnsupportedError(
                "CUDA graph: a replayed optimiser step calls no hook, so no round would end: "
                "capture the forward and backward pass, and step the optimiser outside the graph"
            )
        self._refuse_outside_training()
        if not self._schedule.is_applied:  # otherwise this step is within another
            self._prepare(optimizer is self._attached)
        if optimizer is self._attached:
            self._is_in_step = True
        elif self._is_in_step and self._schedule.has_scaled(optimizer):
            return
        if self._schedule.factor != 1 and (
            optimizer is self._attached or self._trains_model(optimizer)
        ):
            self._schedule.apply(optimizer)
        if optimizer is self._attached:
            self.last_rate = optimizer.param_groups[0].get("lr")

    def _after_step(self, *_: Any) -> None:
        self.steps, self._is_in_step = self.steps + 1, False
        self.total_steps += 1
        self.held_weights.record_step(self._attached)
        self._schedule.undo()
        self._substitute_steps = self._foreign_steps = 0
        self._maybe_end_iteration(self._attached)

    def _after_other_step(self, optimizer: Any, *_: Any) -> None:
        if optimizer is self._attached or self._is_in_step:
            return
        self._schedule.undo()
        if not self._trains_model(optimizer):
            self._count_foreign_step(optimizer)
        elif self._anchor is not None and _has_parameter(optimizer, self._anchor.tensor):
            # One such step may be that of a wrapper around the attached optimiser, such as SAM.
            self._substitute_steps += 1
            if self._substitute_steps > 1:
                self.steps += 2 if self._substitute_steps == 2 else 1
                self._maybe_end_iteration(self._attached)
        else:
            self._maybe_end_iteration(optimizer)

    def _maybe_end_iteration(self, optimizer: Any) -> None:
        """Calls `stepped` if the optimiser's step has ended an iteration."""
        if optimizer not in self._seen:
            self._seen.add(optimizer)
            self._last_optimizer = optimizer
            if self._expects_other and len(self._seen) == 1:
                return
        self._steps_waited += 1
        if self._steps_waited > _MAX_WAIT_STEPS:
            self._seen.discard(self._last_optimizer)
            self._last_optimizer = optimizer
        if optimizer is self._last_optimizer:
            self._steps_waited = 0
            self._stepped()

    def _trains_model(self, optimizer: Any) -> bool:
        """Returns whether an optimiser has parameters of the model."""

        def is_known() -> bool:
            return any(id(p) in self._module.index.paths for p in list_parameters(optimizer))

        if is_known():
            return True
        self._module.follow(self._module.index.model)  # its parameters may be new ones
        return is_known()

    def _count_foreign_step(self, optimizer: Any) -> None:
        """Ends the run if the script trains a copy of the model, as no round would ever end."""
        self._foreign_steps += 1
        if self._foreign_steps != _MAX_FOREIGN_STEPS:
            return
        shapes = sorted(p.shape for p in list_parameters(optimizer))
        if shapes == sorted(p.shape for p in list_parameters(self._attached)):
            raise UnsupportedError(
                f"the attached model took no step, but a copy took {self._foreign_steps}: "
                "call run.attach(model, optimizer) again after replacing them"
            )


class Settings(dict[str, Any]):
    """The section `local` of the config, which notes whether the script has read `lr`."""

    lr_was_read = False
    on_read: Callable[[], None] | None = None

    def __getitem__(self, key: str) -> Any:
        if key == "lr":
            self.lr_was_read = True
            if self.on_read is not None:
                self.on_read()
        return super().__getitem__(key)

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)  # a saved copy must not hold the optimiser

    def get(self, key: str, default: Any = None) -> Any:
        """Returns a setting, or the default.

        Args:
            key: The name of the setting.
            default: The value to return if the setting is absent.

        """
        return self[key] if key in self else default


class _RateReads:
    """Tells a script that only reads the scheduled rate from one that derives its own from it.

    A rate that was set before the read cannot depend on it.
    """

    def __init__(self) -> None:
        self.optimizer: Any = None
        self._rates_at_read: dict[tuple[int, int], float] = {}  # at the first read since a step
        self._derived_rates: dict[tuple[int, int], float] = {}
        self._derived_in_round: set[tuple[int, int]] = set()

    def record_read(self) -> None:
        for i, group in enumerate(self.optimizer.param_groups if self.optimizer else ()):
            self._rates_at_read.setdefault((id(self.optimizer), i), float(group.get("lr") or 0))

    def may_have_set(self, key: tuple[int, int], rate: float) -> bool:
        if key[0] != id(self.optimizer) or key in self._derived_in_round:
            return True
        return rate == self._derived_rates.get(key) or rate != self._rates_at_read.get(key, rate)

    def record_derived(self, key: tuple[int, int], rate: Any) -> None:
        self._derived_rates[key] = float(rate)
        self._derived_in_round.add(key)

    def end_step(self, optimizer: Any) -> None:
        if optimizer is self.optimizer:
            self._rates_at_read.clear()

    def begin_round(self) -> None:
        self._rates_at_read.clear()
        self._derived_in_round.clear()


class Schedule:
    """Applies `local.schedule` by scaling the learning rates for the duration of each step.

    Between steps the rates are the script's own, so its schedulers work as they do without weir.
    """

    def __init__(self, local: Mapping[str, Any], applies: bool | None = None) -> None:
        """Creates the schedule.

        Args:
            local: The config's `local` section.
            applies: Whether weir scales the rates; None if the script has not said.

        """
        self._applies = applies
        self._warned = False
        self.local = Settings(local)
        """The config's `local` section, with this round's learning rate as `lr`."""
        self.factor = 1.0
        self._reads = _RateReads()
        self.local.on_read = self._reads.record_read
        self._base_lr = local.get("lr")
        self._first_rates: dict[tuple[int, int], Any] = {}
        self._unscaled: dict[int, tuple[dict[str, Any], Any]] = {}

    @property
    def is_applied(self) -> bool:
        """Whether some rates are scaled for a step that is in progress."""
        return bool(self._unscaled)

    def begin_round(self, lr: float | None) -> None:
        """Sets the learning rate of a round.

        Args:
            lr: The scheduled learning rate, or None without a schedule.

        """
        if lr is not None and self._base_lr:
            self.local["lr"], self.factor = lr, lr / self._base_lr
            self.local.lr_was_read = False
            self._reads.begin_round()

    def note_rates(self, optimizer: Any) -> None:
        """Remembers the rates with which an optimiser was attached.

        Args:
            optimizer: The torch optimiser.

        """
        self._reads.optimizer = optimizer
        # Groups are known by their index, since load_state_dict replaces them.
        groups = enumerate(optimizer.param_groups)
        self._first_rates = {(id(optimizer), i): group.get("lr") for i, group in groups}

    def apply(self, optimizer: Any) -> None:
        """Multiplies the rates, unless the script has set them from `run.local["lr"]` itself.

        Args:
            optimizer: The torch optimiser.

        """
        for i, group in enumerate(optimizer.param_groups):
            rate = group.get("lr")
            if rate is None or id(group) in self._unscaled:
                continue
            if self._must_scale((id(optimizer), i), group):
                self._unscaled[id(group)] = group, rate
                group["lr"] = rate * self.factor
        self._reads.end_step(optimizer)

    def _must_scale(self, key: tuple[int, int], group: dict[str, Any]) -> bool:
        if self._applies is not None:
            return self._applies
        rate, first_rate = group["lr"], self._first_rates.get(key)
        if not self.local.lr_was_read or rate == first_rate:
            return True
        scheduled = [dict.get(self.local, "lr", 0.0), self.factor * (first_rate or 0)]
        is_scheduled = any(math.isclose(rate, s, rel_tol=1e-6) for s in scheduled)
        has_scheduler = "initial_lr" in group  # every torch scheduler sets it
        if has_scheduler and not is_scheduled and not self._reads.may_have_set(key, float(rate)):
            return True
        self._reads.record_derived(key, rate)
        if has_scheduler and not is_scheduled and not self._warned:
            self._warned = True
            warn(
                "schedule_not_applied",
                'local.schedule: the script changes its rate after reading run.local["lr"], so '
                "weir does not apply the schedule: state it with attach(apply_schedule=...)",
            )
        return False

    def has_scaled(self, inner: Any) -> bool:
        """Returns whether an optimiser has taken over the scaled rates of the one that steps it.

        Args:
            inner: The torch optimiser.

        """
        scaled = [group["lr"] for group, _ in self._unscaled.values()]
        return all(group.get("lr") in scaled for group in inner.param_groups)

    def undo(self) -> None:
        """Restores the optimisers' own learning rates."""
        while self._unscaled:
            _, (group, rate) = self._unscaled.popitem()
            group["lr"] = rate


def _has_parameter(optimizer: Any, tensor: torch.Tensor) -> bool:
    return any(p is tensor for p in list_parameters(optimizer))
