"""Watches the steps of a prepared script's optimisers."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import ExitStack
from typing import Any

import torch
from torch.optim.optimizer import register_optimizer_step_pre_hook

from weir._protocol.notices import UnsupportedError
from weir._round.skipped_steps import wrap_scaler_steps
from weir._torch.optimizers import (
    find_inner_optimizer,
    is_capturing,
    list_parameters,
    shares_groups,
)
from weir.machines import _count_machines, _is_declared


def _list_hooked(optimizer: Any) -> list[Any]:
    """Returns an optimiser and its inner one, as far as their steps run hooks."""
    inner = find_inner_optimizer(optimizer)
    if inner is optimizer or not hasattr(optimizer, "_optimizer_step_post_hooks"):
        return [inner]
    optimizer._patch_step_function()  # a wrapper may have skipped __init__, which does that
    return [optimizer, inner]


class StepCounter:
    """Counts an optimiser's steps, also those that GradScaler skips."""

    def __init__(self, optimizer: Any, hooks: ExitStack) -> None:
        """Installs the hooks, and leaves their removal to a stack."""
        self.count = 0
        self.overflow: Any = False
        """True if GradScaler has skipped the last step. It may be a tensor on the device."""
        self.on_step: Callable[[], None] = lambda: None
        self._counted = optimizer
        for hooked in self._list_counted():
            hooks.enter_context(hooked.register_step_post_hook(self._after_counted_step))
        hooks.callback(wrap_scaler_steps(self._watch_scaler))

    def _list_counted(self) -> list[Any]:
        return [find_inner_optimizer(self._counted)]

    def _after_counted_step(self, optimizer: Any, *_: Any) -> None:
        # GradScaler always calls a fused optimiser, and tells it in this attribute to skip.
        self._count_step(getattr(optimizer, "found_inf", False))

    def _watch_scaler(self, optimizer: Any, step: Callable[[], Any]) -> Any:
        before, result = self.count, step()
        if shares_groups(optimizer, self._counted) and self.count == before:
            self._count_step(True)
        return result

    def _count_step(self, overflow: Any) -> None:
        self.count, self.overflow = self.count + 1, False if overflow is None else overflow
        self.on_step()


class StepWatch(StepCounter):
    """Counts the last optimiser's steps, and can take the effect of all steps away."""

    def __init__(
        self, optimizers: Sequence[Any], model: Any, check: Callable[[], None], hooks: ExitStack
    ) -> None:
        """Installs the hooks.

        Args:
            optimizers: The torch optimisers.
            model: The torch module that they train.
            check: Called before each step.
            hooks: Removes the hooks.

        """
        self.is_dry = False
        """Whether steps change neither the weights nor the optimisers' state."""
        self._optimizers, self._model, self._check = optimizers, model, check
        self._stepping: Any = None
        self._settings: list[dict[str, Any]] = []  # of the groups, before a dry step
        self._other_steps: dict[int, tuple[Any, int]] = {}  # a parameter, and its last count
        hooks.enter_context(register_optimizer_step_pre_hook(self._before_step))
        for hooked in (x for optimizer in optimizers[:-1] for x in _list_hooked(optimizer)):
            hooks.enter_context(hooked.register_step_post_hook(self._after_step))
        super().__init__(optimizers[-1], hooks)

    def _list_counted(self) -> list[Any]:
        return _list_hooked(self._counted)

    def _before_step(self, optimizer: Any, *_: Any) -> None:
        if self._stepping is not None:  # an optimiser may step inner ones
            return
        if not any(shares_groups(optimizer, own) for own in self._optimizers):
            self._refuse_second_optimizer(optimizer)
            self._refuse_other_module(optimizer)
            return
        if not any(optimizer is x for own in self._optimizers for x in _list_hooked(own)):
            return  # a wrapper of the given optimiser, whose own step follows
        if is_capturing():
            raise UnsupportedError("weir.prepare: step the optimiser outside the CUDA graph")
        self._check()
        self._stepping = optimizer
        if self.is_dry:  # the gradients may come later, from a closure
            self._settings = [dict(group) for group in optimizer.param_groups]
            for group in optimizer.param_groups:
                group["params"] = []
                if "max_iter" in group:  # L-BFGS has a list of the parameters of its own
                    group["max_iter"] = 0

    def _after_step(self, optimizer: Any, *_: Any) -> None:
        if optimizer is self._stepping:
            # Some optimisers count their steps in the groups. A closure may have set the rate.
            for group, settings in zip(optimizer.param_groups, self._settings, strict=False):
                rate = {"lr": group["lr"]} if "lr" in group else {}
                group.clear()
                group.update(settings | rate)
            self._stepping, self._settings = None, []

    def _after_counted_step(self, optimizer: Any, *_: Any) -> None:
        if optimizer is self._stepping:
            self._after_step(optimizer)
            super()._after_counted_step(optimizer)

    def _refuse_second_optimizer(self, optimizer: Any) -> None:
        own = {id(p) for p in self._model.parameters()}
        if any(id(p) in own for p in list_parameters(optimizer)):
            raise UnsupportedError(
                f"weir.prepare: a second optimiser ({type(optimizer).__name__}) trains the model: "
                "pass a list of all optimisers whose step the script calls"
            )

    def _refuse_other_module(self, optimizer: Any) -> None:
        """A probe that is trained within one validation or one step has only one count."""
        parameter = next(list_parameters(optimizer), None)
        if not isinstance(parameter, torch.nn.Parameter) or _count_machines() == 1:
            return
        recent = {i: x for i, x in self._other_steps.items() if x[1] >= self.count - 1}
        is_repeated = id(parameter) in recent and recent[id(parameter)][1] == self.count - 1
        self._other_steps = recent | {id(parameter): (parameter, self.count)}
        if is_repeated and not self.is_dry and not _is_declared(parameter):
            raise UnsupportedError(
                f"weir.prepare: another optimiser ({type(optimizer).__name__}) trains a module "
                "that each machine would have for itself, with fewer steps. Pass both: "
                "weir.prepare([model, other], [optimizer, other_optimizer], loader). If it is "
                "only a probe, add weir.per_machine(other)"
            )
