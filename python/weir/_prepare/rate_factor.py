"""Raises the learning rate within an optimiser's step, where the script does not see it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import ExitStack
from typing import Any

PRIVATE_FIELDS = ("_optimizer_step_pre_hooks", "_optimizer_step_post_hooks")
"""The attributes of an optimiser that are not public."""


def is_adaptive(optimizer: Any) -> bool:
    """Returns whether an optimiser normalises the gradient. Those have `betas` or `eps`."""
    return all("betas" in group or "eps" in group for group in optimizer.param_groups)


def has_plain_rate(optimizer: Any) -> bool:
    """Returns whether an optimiser has an `lr`, and does not adapt that itself."""
    return all(
        group.get("lr") is not None
        and not (group.get("relative_step") or "d0" in group)  # as in Adafactor and Prodigy
        for group in optimizer.param_groups
    )


def can_raise_rate(optimizer: Any) -> bool:
    """Returns whether an optimiser's step is bounded by a multiple of its `lr`, as Adam's is.

    A step that grows with the gradient, as SGD's does, explodes beyond some rate.
    """
    return is_adaptive(optimizer) and has_plain_rate(optimizer)


def wrap_closure(args: tuple[Any, ...], named: dict[str, Any], wrap: Callable[[Any], Any]) -> Any:
    """Returns the arguments of a step with its closure wrapped, or None if it has none."""
    if callable(named.get("closure")):
        return args, named | {"closure": wrap(named["closure"])}
    if len(args) > 1 and callable(args[1]):  # the first is the optimiser
        return (args[0], wrap(args[1]), *args[2:]), named
    return None


class RateFactor:
    """Multiplies the rates after the script's hooks and its closure, and restores them first."""

    def __init__(
        self,
        optimizers: Sequence[Any],
        hooks: ExitStack,
        is_scaled: Callable[[Any], bool] = can_raise_rate,
    ) -> None:
        self.value = 1.0
        self._raised: list[tuple[dict[str, Any], Any, Any]] = []  # each group, with both rates
        self._hooks: list[tuple[Any, int, int]] = []
        for optimizer in filter(is_scaled, optimizers):
            before = hooks.enter_context(optimizer.register_step_pre_hook(self._before_step))
            after = hooks.enter_context(optimizer.register_step_post_hook(self._restore_rates))
            self._hooks.append((optimizer, before.id, after.id))

    def begin_round(self, value: float) -> None:
        """Sets the factor, and makes weir's hooks the innermost ones."""
        self.value = value
        for optimizer, before, after in self._hooks:
            optimizer._optimizer_step_pre_hooks.move_to_end(before)
            optimizer._optimizer_step_post_hooks.move_to_end(after, last=False)

    def _before_step(self, optimizer: Any, args: tuple[Any, ...], named: dict[str, Any]) -> Any:
        if self.value == 1:
            return None
        self._raise_rates(optimizer)
        return wrap_closure(args, named, lambda closure: self._hide_from(closure, optimizer))

    def _hide_from(self, closure: Callable[[], Any], optimizer: Any) -> Callable[[], Any]:
        def run_closure() -> Any:  # Lightning runs the whole training step here
            self._restore_rates()
            loss = closure()
            self._raise_rates(optimizer)
            return loss

        return run_closure

    def _raise_rates(self, optimizer: Any) -> None:
        self._restore_rates()  # a subclass's step may call that of its base
        self._raised = [(g, g["lr"], g["lr"] * self.value) for g in optimizer.param_groups]
        for group, _, raised in self._raised:
            group["lr"] = raised

    def _restore_rates(self, *_: Any) -> None:
        for group, own, raised in self._raised:
            if group["lr"] is raised:  # otherwise the optimiser has set a rate itself
                group["lr"] = own
        self._raised = []
