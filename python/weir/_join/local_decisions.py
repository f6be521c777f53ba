"""Warnings of what a joined script decides from its own site alone: its data, or its model."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any

import torch

from weir._join.schedulers import FollowingScheduler
from weir._protocol.checks import check, run_in_child
from weir._protocol.notices import warn
from weir._round.copies import sample_weights

if TYPE_CHECKING:
    from weir._torch.binding import Module


@check
def warn_of_early_stopping(callbacks: Iterable[Any], clients: int) -> None:
    """Warns of a library's early stopping, which takes the clients out of the run one by one.

    Args:
        callbacks: The trainer's callbacks.
        clients: The number of clients in the run.

    """
    names = [base.__name__ for callback in callbacks for base in type(callback).__mro__]
    stopper = next((name for name in names if name.startswith("EarlyStopping")), None)
    if stopper and clients > 1:
        warn(
            "local_early_stopping",
            f"{stopper} judges each client's own model, so the clients stop one by one, and too "
            "early. Remove it, and set stop.patience and checkpoint.best, which judge the global "
            "model",
        )


@check
def warn_of_short_schedule(
    schedulers: list[FollowingScheduler],
    budget: int,
    clients: int,
    is_from_data: Callable[[], bool] = lambda: True,
) -> None:
    """Warns of a warm-up in a schedule whose length probably comes from a shard of the data.

    A budget for data that all clients share is less than the schedule's length for each of them.

    Args:
        schedulers: Those that follow the budget.
        budget: `stop.steps`.
        clients: The number of clients in the run.
        is_from_data: Returns whether the client's epochs give their length. It may run the
            script's code.

    """
    short = [scheduler for scheduler in schedulers if budget >= clients * scheduler.length]
    if clients < 2 or not short:
        return
    warm_ups = run_in_child(lambda: is_from_data() and [s.step_through_warm_up() for s in short])
    for scheduler, steps in zip(short, warm_ups or (), strict=False):
        if steps:
            warn(
                "schedule_from_shard",
                f"follow_budget: this client's data gives the schedule {scheduler.length} steps, "
                f"so the warm-up takes {(steps + 1) / scheduler.length:.0%} of the run. If that "
                "data is a shard, state the length for all data, as with max_steps",
            )


class FinalModel:
    """Tells whether a script has loaded other weights after the run, such as its best.pt."""

    def __init__(self, module: Module, steps: int) -> None:
        self._module, self._steps = module, steps
        self._sample = self._take_sample()

    @check
    def warn_if_replaced(self, steps: int) -> None:
        """Runs at the script's exit. A script that has taken further steps trains on purpose."""
        now = self._take_sample()
        if steps != self._steps or now is None or self._sample is None:
            return
        if now.dtype == self._sample.dtype and not torch.equal(now, self._sample):
            warn(
                "local_best_checkpoint",
                "the script has replaced the final global model by other weights. A checkpoint "
                "from its training loop holds only this client's own model: for the best global "
                "one, set checkpoint.best, and stop.patience for early stopping",
            )

    @check
    def _take_sample(self) -> torch.Tensor:
        return sample_weights(self._module)  # it fails if the script has freed its model
