"""What a prepared script records when it trains without a run: trainer/PROTOCOL.md."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from weir._protocol.checks import check

_MAX_RATES = 2048


def select_finite(metrics: Mapping[str, float]) -> dict[str, float]:
    """Returns the metrics that JSON can hold."""
    return {name: value for name, value in metrics.items() if value - value == 0}


class AloneRecord:
    """Notes the time, the rates and the metrics of a script without a run, for `--compare`."""

    def __init__(self) -> None:
        self._path = os.environ.get("WEIR_ALONE_FILE")
        self._began, self._position = time.monotonic(), 0
        self._seconds: float | None = None  # of the whole training, once it has ended
        self._evaluations: list[dict[str, float]] = []
        self._final: dict[str, float] = {}
        self._rates = _Rates()
        self._reported_at: tuple[int, int] | None = None
        self._validates_at_start = False

    @property
    def is_wanted(self) -> bool:
        """Whether `weir run --compare` has started the script."""
        return bool(self._path)

    def begin(self) -> None:
        """Runs before the first step."""
        if self.is_wanted:
            self._rates.watch()
        self._began, self._seconds = time.monotonic(), None

    def end_stretch(self, position: int) -> None:
        """Notes how far the script has come, in the units of its timeline in a run."""
        self._position = position

    def report(self, metrics: Mapping[str, float]) -> None:
        """Runs after each validation, and after each evaluation that follows the training."""
        if not self.is_wanted:
            return
        now = self._rates.steps, self._position
        if self._seconds is not None:
            self._final |= select_finite(metrics)
            self._write()
        elif self._reported_at == now and self._rates.steps:  # as in a run: one model, one result
            self._evaluations[-1] |= select_finite(metrics)
        else:
            self._evaluations.append(select_finite(metrics))
            self._validates_at_start |= self._rates.steps <= 1
        self._reported_at = now

    def end(self) -> None:
        """Runs after the last validation."""
        self._seconds = time.monotonic() - self._began
        self._rates.release()
        self._write()

    def _write(self) -> None:
        if self._path:
            result = {
                "seconds": self._seconds,
                "position": self._position,
                "evaluations": self._evaluations,
                "validates_at_start": self._validates_at_start,
                "final": self._final,
                "steps": self._rates.steps,
                "rates": self._rates.samples,
            }
            Path(self._path).write_text(json.dumps(result))


class _Rates:
    """The lowest and the highest learning rate in equal intervals of the optimiser's steps."""

    def __init__(self) -> None:
        self.steps = 0
        self.samples: list[dict[str, float]] = []
        self._interval = 1
        self._optimizer: Any = None
        self._hook: Any = None

    @check
    def watch(self) -> None:
        from torch.optim.optimizer import register_optimizer_step_pre_hook

        self._hook = self._hook or register_optimizer_step_pre_hook(self._record_step)

    def release(self) -> None:
        if self._hook is not None:
            self._hook.remove()
        self._hook = self._optimizer = None

    @check
    def _record_step(self, optimizer: Any, *_: Any) -> None:
        self._optimizer = self._optimizer or optimizer
        if optimizer is not self._optimizer:
            return
        rate = float(optimizer.param_groups[0].get("lr") or 0)
        rate = rate if rate - rate == 0 else 0.0
        if len(self.samples) == _MAX_RATES and self.steps % self._interval == 0:
            pairs = zip(self.samples[::2], self.samples[1::2], strict=True)
            self.samples, self._interval = [_merge(a, b) for a, b in pairs], 2 * self._interval
        sample = {"step": self.steps, "min": rate, "max": rate}
        if self.steps % self._interval:
            sample = _merge(self.samples.pop(), sample)
        self.samples.append(sample)
        self.steps += 1


def _merge(first: Mapping[str, float], second: Mapping[str, float]) -> dict[str, float]:
    low, high = min(first["min"], second["min"]), max(first["max"], second["max"])
    return {"step": first["step"], "min": low, "max": high}
