"""Paces the steps of a site and records what it does, in the same way for both systems."""

import json
import os
import time
from collections.abc import Iterable
from pathlib import Path

import setting
import torch
from torch.optim.optimizer import register_optimizer_step_pre_hook

from gpt import Batches


class Probe:
    """Writes to the folder $PROBE: a site's events, and the global models that site 0 receives."""

    def __init__(self, site: int, rank: int) -> None:
        self._folder = Path(os.environ["PROBE"])
        self._site, self._is_first = site, rank == 0
        self._batches: list[tuple[int, float]] = []  # position and time, since the last exchange
        self._step_end = 0.0
        draw = Batches.__next__

        def draw_and_record(batches: Batches) -> torch.Tensor:
            self._step_end = time.monotonic() + setting.STEP_SECONDS[site]
            places = draw(batches)
            self._batches.append((batches.position, time.time()))
            if batches.position == 1:
                self.record_event(event="start", time=time.time())
            return places

        Batches.__next__ = draw_and_record  # type: ignore[method-assign, assignment]
        register_optimizer_step_pre_hook(self._pace_step)

    def _pace_step(self, *_: object) -> None:
        time.sleep(max(0, self._step_end - time.monotonic()))

    def record_event(self, **event: object) -> None:
        if self._is_first:
            with open(self._folder / f"site-{self._site}.jsonl", "a") as log:
                print(json.dumps(event), file=log)

    def record_update(self, **outcome: object) -> None:
        """Records which batches are in the update that the site has just sent."""
        self.record_event(event="update", batches=self._batches, **outcome)
        self._batches = []

    def record_model(self, parameters: Iterable[torch.Tensor]) -> None:
        if self._is_first and self._site == 0:
            partial = self._folder / "model.partial"
            torch.save((time.time(), [p.detach().clone() for p in parameters]), partial)
            partial.rename(self._folder / f"model-{time.time_ns()}.pt")
