"""Notices a script that goes through batches without a step, since its round would never end."""

from __future__ import annotations

import functools
import math
from collections import deque
from collections.abc import Callable
from typing import Any

import torch

from weir._protocol.checks import check
from weir._protocol.notices import warn

# GradScaler halves its scale after each skipped step, so no lower scale helps after this many.
_MAX_SKIPPED_STEPS = 50
# A loss is read only this often, since reading waits for the device.
_LOSS_CHECK_INTERVAL = 25


class SkippedSteps:
    """Counts the steps that GradScaler skips, and the batches whose loss is not finite."""

    def __init__(self, client: int, send_findings: Callable[[], None]) -> None:
        self._client, self._send_findings = client, send_findings
        self._skipped_steps = self._batches = self._bad_batches = 0  # since the last step
        self._overflows: deque[Any] = deque(maxlen=_MAX_SKIPPED_STEPS)

    def watch_scalers(self, count_steps: Callable[[], int]) -> None:
        """Watches every GradScaler. `count_steps` returns the optimiser's steps so far."""

        def check_step(_: Any, step: Callable[[], Any]) -> Any:
            before, result = count_steps(), step()
            if count_steps() == before:
                self.record_attempt(is_skipped=True)
            return result

        wrap_scaler_steps(check_step)

    def record_attempt(self, *, is_skipped: bool) -> None:
        """Runs after each step that the optimiser has taken, or that GradScaler has skipped."""
        if not is_skipped:
            self._skipped_steps = self._batches = self._bad_batches = 0
            return
        self._skipped_steps += 1
        if self._skipped_steps == _MAX_SKIPPED_STEPS:
            self._warn(
                f"GradScaler has skipped {_MAX_SKIPPED_STEPS} steps in a row, since the gradients "
                "are not finite",
                "use bfloat16 or float32, or a lower learning rate",
            )

    def record_overflow(self, overflow: Any) -> None:
        """Like `record_attempt`, for a flag that may be a tensor. Reading it would wait."""
        self._overflows.append(overflow)

    def read_overflows(self) -> None:
        """Runs at the end of a round, which waits for the device anyway."""
        while self._overflows:
            self.record_attempt(is_skipped=bool(self._overflows.popleft()))

    @check
    def record_loss(self, loss: Any) -> None:
        """Runs for each batch, since a script may also skip a step itself."""
        self._batches += 1
        if self._batches % _LOSS_CHECK_INTERVAL or self._skipped_steps:
            return
        is_finite = math.isfinite(float(loss.detach() if hasattr(loss, "detach") else loss))
        self._bad_batches = 0 if is_finite else self._bad_batches + _LOSS_CHECK_INTERVAL
        if self._bad_batches == _MAX_SKIPPED_STEPS:
            self._warn(
                f"the script has skipped {self._batches} batches in a row, "
                "and its loss is not finite",
                "check its data and its learning rate",
            )

    def _warn(self, cause: str, remedy: str) -> None:
        warn("steps_skipped", f"{cause}, so client {self._client} does not advance: {remedy}")
        self._send_findings()


def wrap_scaler_steps(wrapper: Callable[[Any, Callable[[], Any]], Any]) -> Callable[[], None]:
    """Has every `GradScaler.step` call a function, since a skipped step calls no hook.

    Args:
        wrapper: Gets the optimiser, and a function that takes or skips the step.

    Returns:
        A function that undoes this.

    """
    scaler = getattr(torch.amp, "GradScaler", None) or torch.cuda.amp.GradScaler  # before 2.3
    step = scaler.step

    @functools.wraps(step)
    def watched_step(self: Any, optimizer: Any, *args: Any, **named: Any) -> Any:
        if not self.is_enabled():
            return step(self, optimizer, *args, **named)
        return wrapper(optimizer, lambda: step(self, optimizer, *args, **named))

    scaler.step = watched_step
    return lambda: setattr(scaler, "step", step)
