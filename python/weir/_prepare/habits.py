"""Notices where a script uses another model than the run's. These checks change nothing."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from torch.optim.optimizer import register_optimizer_step_pre_hook

from weir._protocol.notices import warn
from weir._torch.optimizers import list_parameters


def advise_on_own_model(intervals: Sequence[int], file: str) -> str:
    """Returns how a script gets the global model, given the `every` of its loop."""
    if file:
        return (
            f"{advise_on_own_model(intervals, '')}. Make a last save after the loop. If the file "
            "only serves a restart, pass its path to weir.per_machine"
        )
    if not intervals:
        return (
            "If it does so every N steps, pass every=N to loader.epochs, loader.range or "
            "loader.steps, and go by their numbers, as with `global_step = loader.step + 1`"
        )
    return (
        "The model is the global one where loader.step or loader.step + 1 is a multiple of "
        f"{intervals[0]}, and in the run's last iteration. Go by loader.step, which continues "
        "across epochs, and not by the batch's index or a counter of the script"
    )


class LaterStage:
    """Tells weir of training that follows the end of the run, and that its models lack."""

    def __init__(self, model: Any, send_findings: Callable[[], None]) -> None:
        self._parameters = {id(p): p for p in model.parameters()}
        self._send_findings, self._is_reported = send_findings, False
        register_optimizer_step_pre_hook(self._before_step)

    def include(self, optimizers: Sequence[Any]) -> None:
        """Counts the steps of a second `prepare` too. Other optimisers may only train a probe."""
        self._parameters |= {id(p): p for o in optimizers for p in list_parameters(o)}

    def _before_step(self, optimizer: Any, *_: Any) -> None:
        if self._is_reported or not self._parameters.keys() & map(id, list_parameters(optimizer)):
            return
        self._is_reported = True
        warn(
            "training_after_run",
            "the script trains again after its first loop has ended the run. Each machine does "
            "that alone, so it is no faster. The result is the script's own checkpoint, and weir's "
            "models are in the folder first-stage. To share several stages, use weir run --ddp",
        )
        self._send_findings()
