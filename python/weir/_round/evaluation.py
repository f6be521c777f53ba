"""Measures a version with a joined script's own `evaluate`."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from weir._torch.ranks import Ranks


@dataclass
class Evaluator:
    """A script's model with its evaluation. A script that attaches again replaces both."""

    ranks: Ranks
    module: Any
    """The `Module` that is bound to `model`."""
    model: Any
    evaluate: Callable[[], Any] | None
    metrics: Mapping[str, str]
    """The declared metrics, with their directions."""
    has_open_metrics: bool
    """Whether `evaluate` may return others."""
    weight: int
    """The client's size, which weighs metrics without a number of samples."""

    @cached_property
    def _watch(self) -> Any:
        from weir._round.copies import EvaluationWatch  # it imports torch

        return EvaluationWatch(self.module)

    def stop_watching(self) -> None:
        """Notes that `evaluate` measures nothing from now on, and so needs no model."""
        self._watch.stop()

    def measure(self, slot: Any) -> tuple[dict[str, float | None], int]:
        """Returns the metrics of the model in a slot and their weight; keeps train/eval modes."""
        import torch

        if self.evaluate is None:  # another client has data to evaluate on
            return {}, 0

        def evaluate() -> Any:
            assert self.evaluate is not None
            with self._watch.observe():
                measured = self.evaluate()
            self.module.follow(self.module.index.model)
            return measured

        modes = [(m, m.training) for m in self.model.modules()]
        self.model.eval()
        try:
            with torch.no_grad():
                measured = self.module.unsaved.measure(
                    lambda: self.module.load(slot),
                    evaluate,
                    lambda holds: any(self.ranks.gather(holds)),
                )
        finally:
            for module, training in modes:
                module.training = training
        self.module.verify()
        samples = None
        if isinstance(measured, tuple) and len(measured) == 2:
            measured, samples = measured[0], int(measured[1])
        if not isinstance(measured, Mapping) or not (
            measured.keys() == self.metrics.keys() or self.has_open_metrics
        ):
            raise ValueError(
                f"evaluate returned {measured}: return a dict with {list(self.metrics)}, "
                'or declare its keys with metrics={"name": "up"} and start a new run'
            )
        values = {k: None if v is None else float(v) for k, v in measured.items()}
        values, samples = self.ranks.average_metrics(values, samples)
        return values, self.weight if samples is None else samples
