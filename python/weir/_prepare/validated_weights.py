"""Keeps the global model in a prepared script's module while the script validates it."""

from __future__ import annotations

from collections.abc import Callable

import torch

from weir._protocol.notices import UnsupportedError
from weir._round.copies import sample_weights
from weir._torch.binding import Module


class ValidatedWeights:
    """Tells a change of the weights that belongs to every step from one that a round would undo.

    A script may decay, normalise or mask its weights before each `optimizer.step()`. It then does
    so in both dry iterations of a validation, whereas it loads a checkpoint in only one of them.
    """

    def __init__(self, module: Module, load_version: Callable[[], None]) -> None:
        self._module, self._load_version = module, load_version
        self._sample: torch.Tensor | None = None
        self._step_outcomes: set[bool] = set()  # whether a dry step has found the weights changed
        self._has_other_change = False

    def begin_validation(self) -> None:
        """Runs when the module has got the version."""
        self.forget()
        self._sample = sample_weights(self._module)

    def undo_step(self) -> None:
        """Runs at the optimiser's step of a dry iteration."""
        self._step_outcomes.add(self._is_changed())
        self._load_version()

    def check(self) -> None:
        """Runs where the script has no step open."""
        self._has_other_change |= self._is_changed()

    def end_validation(self) -> None:
        """Refuses a script whose change the next round would undo."""
        self.check()
        if self._has_other_change or len(self._step_outcomes) > 1:
            raise UnsupportedError(
                "weir.prepare: the script changes the model's weights between epochs or at a "
                "validation, which the next round would undo: load a checkpoint after the loop, "
                "or use weir.join"
            )
        self.forget()

    def forget(self) -> None:
        """Accepts whatever happens until the next validation."""
        self._sample, self._step_outcomes, self._has_other_change = None, set(), False

    def _is_changed(self) -> bool:
        if self._sample is None:
            return False
        return not torch.equal(self._sample, sample_weights(self._module))
