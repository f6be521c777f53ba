"""Watches the steps of a prepared script's optimisers."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import ExitStack
from typing import Any

import torch
from torch.optim.optimizer import register_optimizer_step_pre_hook

from weir._protocol.checks import check
from weir._protocol.notices import UnsupportedError, warn
from weir._round.skipped_steps import wrap_scaler_steps
from weir._torch.optimizers import is_capturing, list_parameters, unwrap_optimizer


class StepCounter:
    """Counts an optimiser's steps, also those that GradScaler skips."""

    def __init__(self, optimizer: Any, hooks: ExitStack) -> None:
        """Installs the hooks, and leaves their removal to a stack."""
        self.count = 0
        self.overflow: Any = False
        """True if GradScaler has skipped the last step. It may be a tensor on the device."""
        self.on_step: Callable[[], None] = lambda: None
        self._counted = optimizer
        hooks.enter_context(optimizer.register_step_post_hook(self._after_counted_step))
        hooks.callback(wrap_scaler_steps(self._watch_scaler))

    def _after_counted_step(self, *_: Any) -> None:
        # GradScaler always calls a fused optimiser, and tells it in this attribute to skip.
        self._count_step(getattr(self._counted, "found_inf", False))

    def _watch_scaler(self, optimizer: Any, step: Callable[[], Any]) -> Any:
        before, result = self.count, step()
        if unwrap_optimizer(optimizer) is self._counted and self.count == before:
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
        self._hidden: list[list[Any]] = []
        self._other_step: int | None = None  # at which an optimiser that is not given has stepped
        self._has_named_other = False
        own = {id(p) for p in model.parameters()}
        if any(
            p.requires_grad and id(p) not in own for o in optimizers for p in list_parameters(o)
        ):
            raise UnsupportedError(
                "weir.prepare: the optimiser trains parameters outside the model: pass a list of "
                "all modules, such as [model, head]. With a library's trainer, make them part of "
                "its model"
            )
        hooks.enter_context(register_optimizer_step_pre_hook(self._before_step))
        for optimizer in optimizers[:-1]:
            hooks.enter_context(optimizer.register_step_post_hook(self._after_step))
        super().__init__(optimizers[-1], hooks)

    def _before_step(self, optimizer: Any, *_: Any) -> None:
        if self._stepping is not None:  # an optimiser may step inner ones
            return
        if not any(optimizer is own for own in self._optimizers):
            self._refuse_second_optimizer(optimizer)
            self._warn_of_other_module(optimizer)
            return
        if is_capturing():
            raise UnsupportedError("weir.prepare: step the optimiser outside the CUDA graph")
        self._check()
        self._stepping = optimizer
        if self.is_dry:  # the gradients may come later, from a closure
            self._hidden = [group["params"] for group in optimizer.param_groups]
            for group in optimizer.param_groups:
                group["params"] = []

    def _after_step(self, optimizer: Any, *_: Any) -> None:
        if optimizer is self._stepping:
            for group, parameters in zip(optimizer.param_groups, self._hidden, strict=False):
                group["params"] = parameters
            self._stepping, self._hidden = None, []

    def _after_counted_step(self, *_: Any) -> None:
        if self._counted is self._stepping:
            self._after_step(self._counted)
            super()._after_counted_step()

    def _refuse_second_optimizer(self, optimizer: Any) -> None:
        own = {id(p) for p in self._model.parameters()}
        if any(id(p) in own for p in list_parameters(optimizer)):
            raise UnsupportedError(
                f"weir.prepare: a second optimiser ({type(optimizer).__name__}) trains the model: "
                "pass a list of all optimisers whose step the script calls"
            )

    @check
    def _warn_of_other_module(self, optimizer: Any) -> None:
        """A probe that is trained within one validation steps at only one count."""
        if self._has_named_other or not isinstance(
            next(list_parameters(optimizer)), torch.nn.Parameter
        ):
            return
        before, self._other_step = self._other_step, self.count
        if before is not None and before == self.count - 1:
            self._has_named_other = True
            warn(
                "module_not_prepared",
                f"another optimiser ({type(optimizer).__name__}) trains a module that weir.prepare "
                "was not given, so each machine has its own, with fewer steps. Pass both: "
                "weir.prepare([model, other], [optimizer, other_optimizer], loader)",
            )
