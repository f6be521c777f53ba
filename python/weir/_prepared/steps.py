"""Watches the steps of a prepared script's optimiser."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from torch.optim.optimizer import register_optimizer_step_pre_hook

from weir._protocol.notices import UnsupportedError
from weir._script.optimizers import _is_capturing, _parameters, unwrap_optimizer
from weir._script.skipped_steps import wrap_scaler_steps


class StepWatch:
    """Counts steps, also those that GradScaler skips, and can take a step's effect away."""

    def __init__(self, optimizer: Any, model: Any, check: Callable[[], None]) -> None:
        """Installs the hooks.

        Args:
            optimizer: The torch optimiser.
            model: The torch module that it trains.
            check: Called before each step.

        """
        self.count = 0
        self.was_skipped = False
        """Whether GradScaler has skipped the last step."""
        self.is_dry = False
        """Whether steps change neither the weights nor the optimiser's state."""
        self.is_active = True
        self.on_step: Callable[[], None] = lambda: None
        self._optimizer, self._model, self._check = optimizer, model, check
        self._is_in_step = False
        self._hidden: list[list[Any]] = []
        own = {id(p) for p in model.parameters()}
        if any(p.requires_grad and id(p) not in own for p in _parameters(optimizer)):
            raise UnsupportedError(
                "weir.prepare: the optimiser trains parameters outside the model: pass a module "
                "that holds them all, such as nn.ModuleList([model, head])"
            )
        register_optimizer_step_pre_hook(self._before_step)
        optimizer.register_step_post_hook(self._after_step)
        wrap_scaler_steps(self._watch_scaler)

    def _before_step(self, optimizer: Any, *_: Any) -> None:
        if not self.is_active or self._is_in_step:  # an optimiser may step inner ones
            return
        if optimizer is not self._optimizer:
            self._refuse_second_optimizer(optimizer)
            return
        if _is_capturing():
            raise UnsupportedError("weir.prepare: step the optimiser outside the CUDA graph")
        self._check()
        self._is_in_step = True
        if self.is_dry:  # the gradients may come later, from a closure
            self._hidden = [group["params"] for group in optimizer.param_groups]
            for group in optimizer.param_groups:
                group["params"] = []

    def _after_step(self, *_: Any) -> None:
        if not self._is_in_step:
            return
        for group, parameters in zip(self._optimizer.param_groups, self._hidden, strict=False):
            group["params"] = parameters
        self._is_in_step, self._hidden = False, []
        self._count_step(is_skipped=False)

    def _watch_scaler(self, optimizer: Any, step: Callable[[], Any]) -> Any:
        before, result = self.count, step()
        is_own = self.is_active and unwrap_optimizer(optimizer) is self._optimizer
        if is_own and self.count == before:
            self._count_step(is_skipped=True)
        return result

    def _count_step(self, *, is_skipped: bool) -> None:
        self.count, self.was_skipped = self.count + 1, is_skipped
        self.on_step()

    def _refuse_second_optimizer(self, optimizer: Any) -> None:
        own = {id(p) for p in self._model.parameters()}
        if any(id(p) in own for p in _parameters(optimizer)):
            raise UnsupportedError(
                f"weir.prepare: a second optimiser ({type(optimizer).__name__}) trains the model: "
                "pass the one whose step the script calls, and for several, use weir.join"
            )
