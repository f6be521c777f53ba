"""Calls a trainer so that no round influences another, and checks what it returns."""

from __future__ import annotations

import inspect
from typing import Any

from weir._protocol import semantics, state_codec
from weir._protocol.array_model import ArrayModel
from weir._protocol.connection import check_round_metrics
from weir._protocol.seeds import queue_cuda_seed, seed_everything
from weir._torch.opacus_noise import NoiseGuard
from weir.private import PrivacyGuard
from weir.trainer import IntegerClient, Report, Round, Run, Trainer, WorkingClient


class Worker:
    """A trainer with its model. Slots are made by `model.slot` from vectors."""

    def __init__(
        self,
        trainer: Trainer,
        run: Run,
        rules: int = semantics.NEWEST,
        stored: Any = None,
        *,
        private: bool = False,
    ) -> None:
        """Seeds the generators, runs the trainer's `setup`, and wraps its model.

        Args:
            trainer: The user's trainer.
            run: The run's settings.
            rules: The run's semantics version.
            stored: Locations of the tensors in `problem.start`, if it is set.
            private: Whether every round must follow a privacy plan.

        """
        self.description: dict[str, Any] = {}
        """Further fields of the `describe` message."""
        self.run = run
        self._trainer = trainer
        self._noise = NoiseGuard(run.kind)
        self._evaluate_takes_version = "version" in inspect.signature(trainer.evaluate).parameters
        self._validate_takes_version = "version" in inspect.signature(trainer.validate).parameters
        seed_everything(run.seed)
        queue_cuda_seed(run.seed)
        trainer.setup(run)
        self.privacy = PrivacyGuard(trainer, run.kind) if private else None
        if trainer._has_open_metrics:
            self.description["open_metrics"] = True
        if trainer._has_ending:
            self.description["finishes"] = True
        if trainer.model is None:
            self.model: Any = ArrayModel(trainer, rules)
        else:
            from weir._torch.torch_model import TorchModel  # imports torch

            self.model = TorchModel(trainer, run.seed, rules, stored)
            self.description = self.model.description

    def work(self, slot: Any, round: Round, kept: bytearray) -> tuple[Report, bytes]:
        """Trains the model in the slot, and returns the report and the new encoded state.

        Args:
            slot: The model's tensors in one slot of shared memory.
            round: The settings of the round.
            kept: The client's encoded state; empty if it has none.

        """
        client = WorkingClient(round.client, state_codec.decode(kept) if kept else {})
        seed_everything(round.seed)
        self._noise.begin_round()
        if self.privacy is None:
            report = self.model.work(slot, client, round)
        else:
            report = self.privacy.run_round(lambda: self.model.work(slot, client, round))
        self._noise.check_round()
        if not isinstance(report, Report):
            raise TypeError(f"work returned {report!r}: return weir.Report(loss=..., samples=...)")
        check_round_metrics(report.metrics, "work")
        return report, state_codec.encode(client.state) if client.state else b""

    def evaluate(self, slot: Any, version: int = 0) -> dict[str, float | None]:
        """Measures the model in the slot.

        Args:
            slot: The model's tensors in one slot of shared memory.
            version: The version number of the model.

        """
        seed_everything(self.run.seed)
        more = {"version": version} if self._evaluate_takes_version else {}
        return self._check_metrics(self.model.evaluate(slot, **more), "evaluate")

    def validate(
        self, slot: Any, client: int, kept: bytearray | None = None, version: int = 0
    ) -> tuple[dict[str, float | None], int]:
        """Evaluates the model in the slot on a client's held-out data.

        Args:
            slot: The model's tensors in one slot of shared memory.
            client: Index of the client.
            kept: The client's encoded state; empty if it has none.
            version: The version number of the model.

        """
        seed_everything(self.run.seed)
        more = {"version": version} if self._validate_takes_version else {}
        own = state_codec.decode(kept) if kept else {}
        answer = self.model.validate(slot, IntegerClient(client, own), **more)
        if not isinstance(answer, tuple) or len(answer) != 2:
            raise TypeError("validate returned no pair: return the metrics and the samples")
        metrics, samples = answer
        return self._check_metrics(metrics, "validate"), int(samples)

    def finish(self, slot: Any, folder: str | None) -> None:
        """Ends a run with the final model in the slot.

        Args:
            slot: The model's tensors in one slot of shared memory.
            folder: Where a model with `save_pretrained` is exported, or None.

        """
        if self._trainer._has_ending:
            self._trainer._end_program()
        elif folder:
            self.model.export(slot, folder)

    def _check_metrics(self, metrics: Any, method: str) -> dict[str, float | None]:
        expected = self._trainer.metrics
        if not isinstance(metrics, dict) or not (
            metrics.keys() == expected.keys() or self._trainer._has_open_metrics
        ):
            raise ValueError(
                f"{method} returned {metrics}: return a dict with the metrics {list(expected)}"
            )
        return {name: None if v is None else float(v) for name, v in metrics.items()}
