"""Notices what a joined script decides from its own site alone: its data, or its model."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any

from weir._join.schedulers import FollowingScheduler
from weir._protocol.checks import check, run_in_child
from weir._protocol.notices import UnsupportedError, warn
from weir._round.copies import sample_weights
from weir._round.written_files import NATIVE_WRITERS
from weir.machines import _is_declared

if TYPE_CHECKING:
    from weir._torch.binding import Module


def refuse_early_stopping(callbacks: Iterable[Any], clients: int, *, is_over: bool) -> None:
    """Refuses a library's early stopping, which takes the clients out of the run one by one.

    Args:
        callbacks: The trainer's callbacks.
        clients: The number of the run's clients.
        is_over: Whether the run has ended. A later stage is the script's own.

    """
    for callback in callbacks if clients > 1 and not is_over else ():
        is_stopper = any(b.__name__.startswith("EarlyStopping") for b in type(callback).__mro__)
        if is_stopper and not _is_declared(callback):
            raise UnsupportedError(
                f"{type(callback).__name__} judges each client's own model, so the clients would "
                "stop one by one, and too early. Remove it, and set stop.patience, which judges "
                "the global model. If each client is meant to stop by itself, pass "
                "weir.per_machine(the_callback) to the trainer"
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


class OwnCheckpoints:
    """Tells whether a script ends with its client's own model, in its files or in its module."""

    def __init__(self, module: Module, count_steps: Callable[[], tuple[int, int]]) -> None:
        """Watches `torch.save` and safetensors.

        Args:
            module: The synchronised module.
            count_steps: Returns the steps of the round, and those of the process.

        """
        self.is_training = False
        """False while weir or `evaluate` runs, and after the run."""
        self._module, self._count_steps = module, count_steps
        self._own_digests: set[int | None] = set()
        self._saved_at: int | None = None
        self._final: tuple[int | None, int] | None = None  # the digest, and the step
        for name, function in NATIVE_WRITERS.items():
            if write := getattr(sys.modules.get(name), function, None):
                setattr(sys.modules[name], function, partial(self._call_writer, write))

    def record_final_model(self) -> None:
        """Runs when the module has got the final global model."""
        self._final = self._digest_weights(), self._count_steps()[1]

    def check_unfinished(self) -> bool:
        """Returns whether a script without `finish` has saved after its last step, and says so."""
        if self._saved_at != self._count_steps()[1] or self._is_personal():
            return False
        warn(
            "own_model_saved",
            "finish: the script has saved its client's own model, not the final global one: call "
            "run.finish() after the training loop",
        )
        return True

    def check_final_model(self) -> None:
        """Runs at the script's exit. A script that has taken further steps trains on purpose."""
        if self._final is None or self._is_personal():
            return
        (final, step), now = self._final, self._digest_weights()
        if step == self._count_steps()[1] and now not in (final, None):
            warn(  # other weights may be an average, or a global model from `evaluate`
                "own_model_saved" if now in self._own_digests else "local_best_checkpoint",
                "the script has replaced the final global model by other weights. A checkpoint "
                "from its training loop holds only this client's own model: use the run's best "
                "model, and stop.patience for early stopping. If the replacement is meant, add "
                "weir.per_machine(model) after the loop",
            )

    def _is_personal(self) -> bool:
        return _is_declared(self._module.index.model)

    def _call_writer(self, write: Callable[..., Any], *args: Any, **named: Any) -> Any:
        if self.is_training:
            steps_of_round, self._saved_at = self._count_steps()
            if steps_of_round:
                self._own_digests.add(self._digest_weights())
        return write(*args, **named)

    @check
    def _digest_weights(self) -> int:  # it fails if the script has freed its model
        return hash(tuple(sample_weights(self._module).tolist()))
