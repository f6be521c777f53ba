"""One rank's local steps, from the verdict on."""

from __future__ import annotations

import contextlib
import weakref
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any

import torch

from weir._ddp.board import Board
from weir._ddp.collectives import Collectives
from weir._ddp.job import RankJob
from weir._ddp.link import Link, bind_model
from weir._ddp.machine import Machine
from weir._ddp.obstacles import list_trained
from weir._ddp.rounds import Rounds, RunEndedError
from weir._ddp.shared_model import SharedModel
from weir._ddp.trial import Verdict
from weir._ddp.weight_watch import WeightWatch
from weir._prepare.moments import Moments
from weir._prepare.rate_factor import RateFactor, has_plain_rate
from weir._torch.parallel import unwrap

_ROUTINE_STEPS = 3


class RoutineUses:
    """Tells the uses of the model that belong to each step, such as a moving average's update."""

    def __init__(self) -> None:
        self._history: list[Counter[str]] = [Counter() for _ in range(_ROUTINE_STEPS + 1)]

    def end_step(self) -> None:
        """Runs after each step."""
        self._history = [*self._history[1:], Counter()]

    def record(self, kind: str) -> bool:
        """Counts a use, and returns whether each of the last steps has had as many of its kind."""
        *earlier, present = self._history
        present[kind] += 1
        return all(step[kind] >= present[kind] for step in earlier)


class LocalSteps:
    """Follows the script's passes and steps, and shows it the global model when it needs that."""

    def __init__(
        self,
        job: RankJob,
        ddps: Sequence[Any],
        verdict: Verdict,
        collectives: Collectives,
        position: int,
    ) -> None:
        roots = [unwrap(ddp) for ddp in ddps]
        module = bind_model(roots[0] if len(roots) == 1 else torch.nn.ModuleList(roots))
        self._weights = list_trained(roots)
        self._ids = set(map(id, self._weights))
        self._roots = roots
        self.modules = weakref.WeakSet(m for ddp in ddps for m in ddp.modules())
        """All modules of the model, with its wrappers."""
        self._trained = weakref.WeakSet(m for m in self.modules if list_trained([m]))
        self.machine, self._watch = Machine(job, module), WeightWatch(self._weights)
        self._optimizers: weakref.WeakKeyDictionary[Any, RateFactor] = weakref.WeakKeyDictionary()
        self._stepped: set[int] = set()  # the optimisers that have taken the present step
        self._uses = RoutineUses()
        self._clock = self._step_clock = 0
        self._rate_factor = 1.0
        self._is_shown, self._is_busy = True, False
        self._rounds: Rounds | None = None
        if job.is_leader:
            link = Link(job, module, verdict, collectives)
            self._model = SharedModel(module, link, self._watch)
            self._rounds = Rounds(link, self._model, Board(job), position)
            self.machine.serve_versions(self._lend_version)

    def owns(self, weights: Any) -> list[bool]:
        """Returns for each of some tensors whether it is a trained parameter of the model."""
        return [id(p) in self._ids for p in weights]

    def adopt(self, ddp: Any) -> None:
        """Takes in a further DDP module around the same model."""
        self.modules.add(ddp)
        self._trained.add(ddp)

    def add_optimizer(self, optimizer: Any) -> None:
        """Follows an optimiser from its next step on, if it trains the model."""
        held = (p for group in optimizer.param_groups for p in group["params"])
        if optimizer not in self._optimizers and any(self.owns(held)):
            self._optimizers[optimizer] = RateFactor([optimizer], ExitStack(), has_plain_rate)

    def follows(self, optimizer: Any) -> bool:
        """Returns whether an optimiser trains the model."""
        return optimizer in self._optimizers

    def count_pass(self) -> None:
        """Runs in each backward pass that DDP averages, on all ranks of the machine at once."""
        self._clock, self._is_shown = (self._clock | 1) + 1, False
        news = [0.0, 0.0, 0.0]
        if self._rounds is not None:
            self._rounds.record_pass(self._clock)
            model = self._model
            news = [self._rounds.rate_factor, model.has_changed, model.is_tainted]
            model.has_changed = model.is_tainted = False
        self._rate_factor, has_changed, is_tainted = self.machine.share_news(news)
        if has_changed:
            self.machine.share_weights()
        if is_tainted:
            Moments(list(self._optimizers)).forget_last_round()

    def begin_update(self, optimizer: Any) -> None:
        """Runs before an optimiser changes the weights."""
        if id(optimizer) in self._stepped:  # the other optimisers have no part in each step
            self._end_step()
        if self._rounds is not None:
            self._rounds.set_stepping(True)
        self._optimizers[optimizer].begin_round(self._rate_factor)
        self._watch.begin_step()

    def interrupt_update(self) -> None:
        """Runs before an optimiser calls its closure, in which the script may wait for others."""
        self._watch.end_step()
        if self._rounds is not None:
            self._rounds.set_stepping(False)

    def end_update(self, optimizer: Any) -> None:
        """Runs after an optimiser's step."""
        self._watch.end_step()
        self._stepped.add(id(optimizer))
        self._step_clock, self._is_shown = self._clock | 1, False
        if len(self._stepped) >= len(self._optimizers):
            self._end_step()
        elif self._rounds is not None:
            self._rounds.set_stepping(False)

    def _end_step(self) -> None:
        self._stepped.clear()
        self._clock = max(self._clock, self._step_clock)
        self._uses.end_step()
        if self._rounds is not None:
            self._rounds.end_step(self._step_clock)

    def is_root(self, module: Any) -> bool:
        """Returns whether DDP wraps a module."""
        return any(module is root for root in self._roots)

    def is_trained(self, module: Any) -> bool:
        """Returns whether a module has trained parameters of the model."""
        return module in self._trained

    def is_within(self, saved: Any) -> bool:
        """Returns whether a module, or tensors in dicts and lists, have weights of the model."""
        addresses = {p.data_ptr() for p in self._weights}

        def search(value: Any) -> bool:
            if isinstance(value, dict | list | tuple):
                return any(map(search, value.values() if isinstance(value, dict) else value))
            if isinstance(value, torch.nn.Module):
                return any(self.owns(value.parameters()))
            is_dense = isinstance(value, torch.Tensor) and value.layout == torch.strided
            return is_dense and value.data_ptr() in addresses

        return search(saved)

    def show_global_model(self, use: str = "") -> None:
        """Runs when the script validates or saves. The other ranks need not do the same.

        Args:
            use: The kind of the use, if it may also belong to each step.

        """
        if self._is_busy or (use and self._uses.record(use)) or self._is_shown:
            return
        self._is_busy = True
        try:
            # After the run's end, as in a handler of SIGTERM, the script saves its own weights.
            with contextlib.suppress(RunEndedError), torch.inference_mode(False):
                self._show_version()
        finally:
            self._is_busy = False

    def _show_version(self) -> None:
        if self._watch.is_replaced():  # by a checkpoint or a moving average, which stays
            return
        if self._stepped:
            self._end_step()
        if self._rounds is not None:
            self._rounds.show_version(self._clock)
        elif self.machine.load_version(self._clock):
            self._watch.accept()
        self._is_shown = True

    @contextmanager
    def _lend_version(self, clock: int) -> Iterator[list[torch.Tensor]]:
        assert self._rounds is not None
        with self._rounds.lend_version(clock) as version:
            self._model.has_changed = True
            yield version

    def close(self, *, has_failed: bool) -> None:
        """Runs at the script's exit. The run's model gets the last steps."""
        if not has_failed:
            if self._rounds is not None:
                self.show_global_model()
            self.machine.close()
        if self._rounds is not None:
            self._rounds.close()
