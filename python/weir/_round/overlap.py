"""Lets a script train while its update travels: docs/communication.md#overlap.

After a round the script takes the first steps of the next one. When the new version arrives, the
model becomes version + (model - what was sent). Each rank does so for its own shards.
"""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

import torch

from weir._protocol.budget import RoundBudget
from weir._torch.binding import Module
from weir._torch.ranks import Ranks
from weir._torch.transfers import await_copies, split_alike, start_addition, start_copy

_SEED_OFFSET = 2**31  # from the last round's seed; the generators use only 32 bits of a seed


class Overlap:
    """The steps between a round's end and the next version. All ranks call the same methods.

    `Kept` saves the model that was sent, so that a new process can repeat these steps exactly.
    """

    def __init__(self, ranks: Ranks, module: Module, local: Mapping[str, Any]) -> None:
        """Creates the overlap of a script that has not trained yet.

        Args:
            ranks: The ranks of the job.
            module: The synchronised module.
            local: The config's `local` section.

        """
        self._ranks = ranks
        self._module = module
        self._overlap: int = local.get("overlap", 0)  # 0 if each round says its own
        self._full_steps: int = local["steps"]
        self._tensors: list[torch.Tensor] = []  # in host memory: the sent model, then the progress
        self._buffers: list[torch.Tensor] = []
        self._seconds = 0.0
        self._started = 0.0
        self.is_active = False
        """Whether the script is taking these steps now."""
        self.steps = 0
        """Number of these steps; 0 if there is no sent model to continue from."""
        self.seed = 0
        """Seed of these steps."""
        self.lr: float | None = None
        """Scheduled learning rate of these steps, which is that of the round before."""
        self.budget: RoundBudget | None = None
        """Where these steps stand in the run's budget: they continue the round before."""

    def record_sent(self, work: Mapping[str, Any]) -> None:
        """Copies the model at the end of a round. A model that has diverged is not continued.

        Args:
            work: The message that began the round.

        """
        tensors = self._module.local_tensors()
        configured = self._overlap * (work.get("steps") or self._full_steps) // self._full_steps
        self.steps = configured or work.get("overlap", 0)
        if self.steps and not all(self._ranks.gather(all(map(_is_finite, tensors)))):
            self.steps = 0
        self.seed, self.lr = int(work["seed"]) + _SEED_OFFSET, work.get("lr")
        self._tensors = self._copy_to_host(tensors) if self.steps else []

    def _copy_to_host(self, tensors: list[torch.Tensor]) -> list[torch.Tensor]:
        """Reuses the last round's memory, since fresh pages cost more than the copy."""
        if [(t.shape, t.dtype) for t in self._buffers] != [(t.shape, t.dtype) for t in tensors]:
            self._buffers = [
                torch.empty_like(t, device="cpu", pin_memory=t.is_cuda) for t in tensors
            ]
        for buffer, tensor in zip(self._buffers, tensors, strict=True):
            start_copy(buffer, tensor)
        await_copies(tensors)
        return list(self._buffers)

    def rewind(self) -> None:
        """Gives the module the model that was sent."""
        for tensor, sent in zip(self._module.local_tensors(), self._tensors, strict=True):
            tensor.copy_(sent)

    def begin(self) -> None:
        """Notes that the script continues from the model that was sent."""
        self.is_active, self._started = True, time.monotonic()

    def end(self) -> None:
        """Takes the progress out of the module, which may now evaluate other models."""
        tensors = self._module.local_tensors()
        for tensor, sent in zip(tensors, self._tensors, strict=True):
            _subtract_from(tensor, sent)
        await_copies(tensors)
        self.is_active, self._seconds = False, time.monotonic() - self._started

    def carry_over(self) -> bool:
        """Adds the progress to the version in the module, and returns whether there was any.

        Statistics keep the version's values, because a sum could make a variance negative.
        """
        has_progress = self.steps > 0
        if has_progress:
            layout, tensors = self._module.layout.tensors, self._module.local_tensors()
            for entry, tensor, progress in zip(layout, tensors, self._tensors, strict=True):
                if entry.role == "param":
                    start_addition(tensor, progress)
            await_copies(tensors)
        else:
            self._seconds = 0.0
        self.steps, self._tensors, self._started = 0, [], time.monotonic()
        return has_progress

    def measure_round(self) -> float:
        """Returns the seconds that the script has trained in this round, without its wait."""
        return self._seconds + time.monotonic() - self._started

    def state_dict(self) -> dict[str, Any]:
        """Returns what is needed to repeat the steps. It is valid until `end`."""
        state = {"steps": self.steps, "seed": self.seed, "lr": self.lr, "sent": self._tensors}
        return state | ({"budget": tuple(self.budget)} if self.budget else {})

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Returns to the end of a round, and discards any progress.

        Args:
            state: What `state_dict` has returned.

        """
        self.steps, self.seed, self.lr = state["steps"], state["seed"], state["lr"]
        self._tensors = state["sent"]
        self.budget = RoundBudget(*state["budget"]) if "budget" in state else None


def _subtract_from(tensor: torch.Tensor, sent: torch.Tensor) -> None:
    """Replaces `sent`, in host memory, by `tensor - sent`. A GPU computes that itself."""
    if not tensor.is_cuda:
        torch.sub(tensor.cpu(), sent, out=sent)
        return
    for piece, values in split_alike(tensor, sent):
        start_copy(values, piece - values.to(piece.device, non_blocking=True))


def _is_finite(tensor: torch.Tensor) -> bool:
    """A finite sum has only finite terms, and takes one pass without a temporary tensor."""
    return bool(tensor.sum().isfinite()) or bool(tensor.isfinite().all())
