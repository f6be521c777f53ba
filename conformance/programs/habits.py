"""The scripts of conformance/habits.py: python -m conformance.programs.habits CELL NOTES.

With `unchanged` after these, the script counts for itself, and does not call weir.
"""

from __future__ import annotations

import copy
import itertools
import json
import os
import signal
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import torch
from torch.optim import lr_scheduler as lr
from torch.utils.data import DataLoader, Dataset

import weir
from conformance.habits import BATCH_SIZE, EPOCH_BATCHES, EPOCHS, EVERY, HabitCell
from conformance.scripts import INTERRUPT_FILE

RATE, DECAY, WARM_UP_STEPS = 0.02, 0.98, 10
FAULT_VALIDATIONS = 2
"""The validations after which a script is killed or paused."""


class Points(Dataset[Any]):
    """A regression. Each sample has the setting that the script has made for its epoch."""

    def __init__(self, count: int) -> None:
        self.inputs, self.setting = torch.randn(count, 4), 0

    def __len__(self) -> int:
        return len(self.inputs)

    def __getitem__(self, index: int) -> tuple[Any, ...]:
        row = self.inputs[index]
        return row, row[0] - row[1], self.setting


class Unchanged:
    """What the script has in place of weir's loader, before its lines are changed."""

    machine = 0

    def __init__(self, loader: Any) -> None:
        self._loader, self.step, self.batch, self.taken_steps = loader, 0, 0, 0

    def epochs(self, start: int, stop: int, every: int) -> Any:
        return range(start, stop)

    def range(self, start: int, stop: int, every: int) -> Any:
        return range(start, stop)

    def steps(self, start: int, stop: int, every: int) -> Any:
        batches = itertools.chain.from_iterable(itertools.repeat(self._loader))
        return zip(range(start, stop), batches, strict=False)

    def report(self, **_: float) -> None:
        pass

    def __len__(self) -> int:
        return len(self._loader)

    def __iter__(self) -> Iterator[Any]:
        for index, batch in enumerate(self._loader):
            self.batch, self.step = index, self.taken_steps
            yield batch


class Script:
    """A cell's script, with its notes and its faults."""

    def __init__(self, cell: HabitCell, notes: Path, *, is_unchanged: bool) -> None:
        self.cell, self._notes = cell, notes
        folder = os.environ.get("WEIR_FOLDER")
        self._site = Path(folder).name.partition(".")[0] if folder else "alone"
        self._site = "unchanged" if is_unchanged else self._site
        self.counts = {"validations": 0}
        torch.manual_seed(0)
        self.data, self.held_out = Points(EPOCH_BATCHES * BATCH_SIZE), Points(64)
        self.body = torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.BatchNorm1d(8))
        self.head = torch.nn.Sequential(torch.nn.Tanh(), torch.nn.Linear(8, 1))
        self.model = self.network = torch.nn.Sequential(self.body, self.head)
        if cell.extra == "group":
            store = torch.distributed.HashStore()
            torch.distributed.init_process_group("gloo", store=store, rank=0, world_size=1)
            self.network = torch.nn.parallel.DistributedDataParallel(self.model)
        self.ema: Any = None
        if cell.extra == "ema":  # the marker stays 0, so its average shows the decay so far
            self.body.marker = torch.nn.Parameter(torch.zeros(1))
            self.ema = copy.deepcopy(self.model)
            self.ema[0].marker.data += 1
        has_two, is_fused = cell.extra == "two-optimizers", cell.extra == "fused"
        parts = [self.body, self.head] if has_two else [self.network]
        self.optimizers = [torch.optim.AdamW(p.parameters(), RATE, fused=is_fused) for p in parts]
        self.scaler = torch.amp.GradScaler(
            "cpu", 2.0**126, backoff_factor=2.0**-60, enabled=is_fused
        )
        self.first = int(cell.fault == "from-one")
        self.loader: Any = DataLoader(
            self.data,
            BATCH_SIZE,
            shuffle=cell.extra != "fixed-order",
            num_workers=int(cell.extra == "changing-data"),
        )
        self.length = self._count_steps()
        self.schedulers = [s for o in self.optimizers if (s := self._make_scheduler(o))]
        self.start = self._resume() if cell.fault == "own-resume" else self.first
        self._has_skipped = self.start > self.first
        if is_unchanged:
            self.loader = Unchanged(self.loader)
            return
        self.loader = weir.prepare(
            parts if has_two else self.network,
            self.optimizers if has_two else self.optimizers[0],
            None if cell.loop == "range" else self.loader,
            *self.schedulers,
            keep=[self.counts, self.scaler],
            ema=self.ema,
        )

    def is_step_due(self, epoch: int, index: int) -> bool:
        """Returns whether a batch of an epoch, both counted from 0, ends a step."""
        return {
            "four": (index + 1) % 4 == 0,
            "first-short": index % 4 == 0,
            "last-short": (index + 1) % 4 == 0 or index + 1 == len(self.loader),
            "shrinking": epoch >= 2 or (index + 1) % 4 == 0,
        }.get(self.cell.batches, True)

    def train_on(self, batch: Any, step: int, *, is_due: bool = True) -> None:
        """Runs the body of the loop, for a batch with the number of its step."""
        self._validate_if_due(step, "before")
        if self.cell.batches == "skip-first" and not self._has_skipped:
            self._has_skipped = True
            return
        if self.cell.rate == "by-number":
            for optimizer in self.optimizers:
                optimizer.param_groups[0]["lr"] = RATE * (1 - step / (self.length + 2))
        self.scaler.scale(self._compute_loss(self.network, batch)).backward()
        if not is_due:
            return
        rates = [optimizer.param_groups[0]["lr"] for optimizer in self.optimizers]
        before, scale = self._list_weights(self.head), self.scaler.get_scale()
        for optimizer in self.optimizers:
            self.scaler.step(optimizer)
        self.scaler.update()
        self.model.zero_grad()
        if self._list_weights(self.head) != before:
            self.note(step=step, rates=rates)
        for scheduler in self.schedulers if self.scaler.get_scale() >= scale else ():
            scheduler.step()
        self._update_average()
        if isinstance(self.loader, Unchanged):
            self.loader.taken_steps += 1
        self._cause_fault()
        self._validate_if_due(step, "after")

    def validate(self, label: int) -> None:
        """Notes the model that the script validates."""
        self.model.eval()
        with torch.no_grad():
            batch = torch.utils.data.default_collate([self.held_out[i] for i in range(64)])
            loss = float(self._compute_loss(self.model, batch))
        self.model.train()
        self.loader.report(val_loss=loss)
        self.counts["validations"] += 1
        average = self.ema and {
            "decay": self.ema[0].marker.item(),
            "loss": self._compute_loss(self.ema.eval(), batch).item(),
        }
        self.note(validated=label, weights=self._list_weights(self.model), loss=loss, ema=average)

    def save(self, start: int) -> None:
        """Writes the script's own checkpoint, from which it would continue at a number."""
        if self.cell.fault == "own-resume":
            parts = [self.model, *self.optimizers, *self.schedulers[: len(self.optimizers)]]
            states = [part.state_dict() for part in parts]
            torch.save({"start": start, "states": states}, self._notes / f"own-{self._site}.pt")

    def note(self, **fields: Any) -> None:
        """Adds a line to the site's notes."""
        with (self._notes / f"notes-{self._site}").open("a") as file:
            file.write(json.dumps(fields) + "\n")

    def _resume(self) -> int:
        if not (path := self._notes / f"own-{self._site}.pt").exists():
            return 0
        saved = torch.load(path, weights_only=False)
        parts = [self.model, *self.optimizers, *self.schedulers]
        for part, state in zip(parts, saved["states"], strict=False):
            part.load_state_dict(state)
        self.note(resumed=saved["start"])
        return int(saved["start"])

    def _count_steps(self) -> int:
        batches = itertools.product(range(EPOCHS), range(EPOCH_BATCHES))
        return sum(self.is_step_due(epoch, index) for epoch, index in batches)

    def _make_scheduler(self, optimizer: Any) -> Any:
        def decay_by_length(step: int) -> float:
            batches = EPOCH_BATCHES if self.cell.loop == "range" else len(self.loader)
            return float(1 - step / (self.length + batches))

        if self.cell.rate == "one-cycle":
            return lr.OneCycleLR(optimizer, RATE, self.length)
        return lr.LambdaLR(optimizer, decay_by_length) if self.cell.rate == "by-length" else None

    def _validate_if_due(self, step: int, moment: str) -> None:
        offset, _, own_moment = self.cell.validation.partition("-")
        if own_moment == moment and (step + (offset == "one")) % EVERY == 0:
            self.validate(step)
            if not self.cell.has_epochs:
                self.save(step + (moment == "after"))

    def _compute_loss(self, model: Any, batch: Any) -> Any:
        return (model(batch[0])[:, 0] - batch[1]).square().mean()

    def _update_average(self) -> None:
        if self.ema is None:
            return
        states = self.ema.state_dict().values(), self.model.state_dict().values()
        for average, weight in zip(*states, strict=True):
            if average.is_floating_point():
                average.lerp_(weight, 1 - DECAY)

    def _list_weights(self, model: Any) -> list[float]:
        tensors = (t for t in model.state_dict().values() if t.is_floating_point())
        return [x for tensor in tensors for x in tensor.flatten().tolist()]

    def _cause_fault(self) -> None:
        is_faulty_site = self._site == str(min(1, self.cell.site_count - 1))
        if not is_faulty_site or self.counts["validations"] < FAULT_VALIDATIONS:
            return
        self.counts["later_steps"] = self.counts.get("later_steps", 0) + 1
        marker = self._notes / (INTERRUPT_FILE if self.cell.fault == "pause" else "fault")
        if self.counts["later_steps"] < 3 or marker.exists():
            return
        is_simulated_pause = (self.cell.fault, self.cell.command) == ("pause", "sim")
        if is_simulated_pause and not (self._notes / "run/checkpoint.bin").exists():
            return  # a script with accumulation validates several times in the first round
        marker.touch()
        if self.cell.fault == "pause":
            signal.pause()
        if self.cell.fault in ("kill", "own-resume"):
            os.kill(os.getpid(), signal.SIGKILL)


def train_by_epochs(script: Script) -> None:
    """Loops over epochs and their batches."""
    cell, loader = script.cell, script.loader
    every = EVERY if cell.loop == "epochs-every" else 0
    for epoch in loader.epochs(script.start, script.first + EPOCHS, every=every):
        script.data.setting = epoch
        if cell.rate == "later":
            is_warm_up = epoch == script.first
            warm_up = (
                lr.LinearLR(o, 0.1, total_iters=WARM_UP_STEPS) for o in script.optimizers[-1:]
            )
            script.schedulers = list(warm_up) if is_warm_up else []
        for index, batch in enumerate(loader):
            index = loader.batch if cell.rate == "by-number" else index
            assert set(batch[2].tolist()) == {epoch}, f"epoch {epoch} has the data of {batch[2]}"
            script.train_on(
                batch, loader.step, is_due=script.is_step_due(epoch - script.first, index)
            )
        if cell.validation == "epoch":
            script.validate(epoch)
        script.save(epoch + 1)


def train_by_steps(script: Script) -> None:
    """Loops over steps, with a loader or with batches of its own."""
    numbers = script.start, script.first + script.length
    if script.cell.loop == "steps":
        for step, batch in script.loader.steps(*numbers, every=EVERY):
            script.train_on(batch, step)
        return
    for step in script.loader.range(*numbers, every=EVERY):
        rows = [script.data[i] for i in torch.randint(len(script.data), (BATCH_SIZE,)).tolist()]
        script.train_on(torch.utils.data.default_collate(rows), step)


def main() -> None:
    """Trains with the cell's script."""
    cell = HabitCell.parse(sys.argv[1])
    assert cell is not None
    script = Script(cell, Path(sys.argv[2]), is_unchanged="unchanged" in sys.argv[3:])
    (train_by_epochs if cell.has_epochs else train_by_steps)(script)
    counters = [scheduler.last_epoch for scheduler in script.schedulers]
    script.note(ended=counters, validations=script.counts["validations"])


if __name__ == "__main__":
    main()
