"""Moves a script's model between the script and weir, for `attach` and `prepare` alike."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from weir._protocol.connection import Connection
from weir._protocol.seeds import seed_everything
from weir._round.copies import EarlyCopies
from weir._round.evaluation import Evaluator
from weir._round.requests import Requests
from weir._round.training_state import Kept
from weir._torch.opacus_noise import NoiseGuard
from weir.trainer import Report


class Exchange:
    """Begins and ends rounds, with their guards. Its caller decides when."""

    def __init__(
        self,
        connection: Connection,
        requests: Requests,
        evaluator: Evaluator,
        noise: NoiseGuard,
        kept: Kept | None,
        *,
        has_start: bool,
    ) -> None:
        """Notes the copies of the model, before it is first loaded.

        Args:
            connection: The connection to weir.
            requests: The owner of the slots.
            evaluator: The ranks and the synchronised module.
            noise: The guard of Opacus's noise.
            kept: What survives a restart, if anything does.
            has_start: Whether the run has `problem.start`.

        """
        self.module, self.requests = evaluator.module, requests
        self._connection, self._ranks = connection, evaluator.ranks
        self._noise, self._kept = noise, kept
        self._early_copies = EarlyCopies(self.module) if has_start else None

    def load_version(self) -> None:
        """Gives the module the model of the open request, or the final model."""
        self.module.load(self.requests.tensors)

    def begin_steps(self, seed: int) -> None:
        """Seeds a round's steps, or those of its overlap."""
        seed_everything((seed + self._ranks.rank) % 2**64)
        self._noise.begin_round()

    def check_step(self) -> None:
        """Runs before each step."""
        if self._early_copies is not None:
            self._early_copies.check_use()
            self._early_copies = None

    def show_steps(self, done: int, planned: int) -> None:
        """Lets weir see how far the open round has come."""
        self._connection.show_steps(done, planned)

    def end_steps(self) -> None:
        """Checks the steps since `begin_steps`, and finds the tensors that they have replaced."""
        self._noise.check_round()
        self.module.follow(self.module.index.model)

    def store_model(self) -> None:
        """Ends the steps, and writes the trained model into the slot of the open request."""
        self.end_steps()
        self.module.verify()
        self.module.store(self.requests.tensors)

    def save_state(self, round: int, fields: Mapping[str, Any] | None = None) -> bytes:
        """Writes the state that belongs to the stored model, and returns what names it."""
        if self._kept is None:
            return b""
        if self.is_cancelled():  # weir discards the round
            self._kept.invalidate()
            return b""
        return self._kept.save(round, fields)

    def send_update(self, report: Report, state: bytes, **fields: Any) -> None:
        """Answers the open round with the stored model."""
        self._connection.send_report(self.requests.slot, report, state, **fields)

    def is_cancelled(self) -> bool:
        """Returns on all ranks whether weir has given up the round. The next begins at once."""
        return bool(self._ranks.broadcast_flag(self.is_cancelled_here()))

    def is_cancelled_here(self) -> bool:
        """Returns whether this process has been told so."""
        flag = self._connection.cancel_flag(self.requests.slot)
        return flag is not None and bool(flag[0])
