"""Keeps a script's edit, such as another weight decay, when its optimiser is restored."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

Settings = list[dict[str, Any]]
"""The numbers of every parameter group."""

# A scheduler has its own copy of these, so changing only the optimiser's would mix two schedules.
_SCHEDULED_KEYS = ("lr", "initial_lr", "max_lr", "min_lr")


class EditedSettings:
    """Compares the settings with which this process has begun with those of an earlier one."""

    def __init__(self, optimizers: Sequence[Any]) -> None:
        self._optimizers = optimizers
        # The settings in a script's own checkpoint are a result of training, and no edit.
        is_fresh = not any(optimizer.state for optimizer in optimizers)
        self.initial: Settings = [_select_numbers(g) for g in self._list_groups() if is_fresh]

    def apply(self, earlier: Settings) -> None:
        """Runs after the restoring. A setting that training has changed keeps its restored value.

        Args:
            earlier: `initial` of the process that has saved the state.

        """
        for group, old, new in zip(self._list_groups(), earlier, self.initial, strict=False):
            restored = _select_numbers(group)
            group.update({k: new[k] for k in old.keys() & new.keys() if restored.get(k) == old[k]})

    def _list_groups(self) -> list[dict[str, Any]]:
        return [g for optimizer in self._optimizers for g in optimizer.param_groups]


def _select_numbers(group: dict[str, Any]) -> dict[str, Any]:
    """Leaves out switches such as `amsgrad` and `fused`, which the restored moments must fit."""
    scheduled = _SCHEDULED_KEYS if "initial_lr" in group else ()
    return {
        key: value
        for key, value in group.items()
        if key not in scheduled
        and all(type(x) in (int, float) for x in (value if type(value) is tuple else [value]))
    }
