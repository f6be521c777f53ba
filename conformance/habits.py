"""The cells that cross the habits of ordinary scripts under `weir.prepare`, with faults.

The oracle is the same script without weir: its rates, its validations, its average and its loss.
"""

from __future__ import annotations

import itertools
from pathlib import Path
from typing import Any, NamedTuple

from conformance.composed import cover_combinations, overlap_rounds

EPOCHS, EPOCH_BATCHES, BATCH_SIZE = 6, 62, 4
EVERY = 20
"""The steps between the validations of a script that goes by its count."""
STEP_TIMES = (1, 2, 4, 8)

VALUES = {
    "loop": ("epochs", "epochs-every", "range", "steps"),
    "validation": ("epoch", "zero-before", "zero-after", "one-before", "one-after"),
    "rate": ("one-cycle", "by-number", "by-length", "later"),
    "batches": ("single", "four", "first-short", "last-short", "skip-first", "shrinking"),
    "extra": ("none", "ema", "two-optimizers", "fixed-order", "changing-data", "group", "fused"),
    "fault": ("none", "kill", "pause", "late", "own-resume", "from-one"),
    "sites": ("one", "four", "cluster"),
    "rounds": ("waiting", "overlapped"),
}


class HabitCell(NamedTuple):
    """One run. Its name is `habit` and its fields, with slashes between them."""

    loop: str
    validation: str
    """At `step % N == 0` or `(step + 1) % N == 0`, before or after the optimiser's step."""
    rate: str
    batches: str
    """How many make a step."""
    extra: str
    fault: str
    """With `own-resume`, a killed script starts again from its own checkpoint."""
    sites: str
    rounds: str

    def __str__(self) -> str:
        return "/".join(("habit", *self))

    @classmethod
    def parse(cls, name: str) -> HabitCell | None:
        """Returns the cell of a name, or None if there is none."""
        family, *fields = name.split("/")
        if family != "habit" or len(fields) != len(cls._fields):
            return None
        is_known = all(x in values for x, values in zip(fields, VALUES.values(), strict=True))
        return cls(*fields) if is_known and cls(*fields).is_valid else None

    @property
    def api(self) -> str:
        """The library that trains."""
        return "loop"

    @property
    def refusal(self) -> str | None:
        """None, since weir serves all of these habits."""
        return None

    @property
    def command(self) -> str:
        """The command of weir."""
        return "up" if self.sites == "cluster" else "sim"

    @property
    def has_epochs(self) -> bool:
        """Whether the script loops over epochs."""
        return self.loop.startswith("epochs")

    @property
    def site_count(self) -> int:
        """The number of sites, with a late one."""
        return {"one": 1, "four": len(STEP_TIMES), "cluster": 2}[self.sites]

    @property
    def is_valid(self) -> bool:
        """Whether a script can be written for the combination."""
        has_epoch_habit = self.rate == "later" or self.extra == "changing-data"
        impossible = (
            (self.loop == "epochs") != (self.validation == "epoch"),
            not self.has_epochs
            and (has_epoch_habit or self.batches not in ("single", "skip-first")),
            self.loop == "range" and self.extra == "fixed-order",
            self.loop == "epochs-every" and self.batches not in ("single", "last-short"),
            self.fault == "late" and self.sites != "four",
            self.rounds == "overlapped" and self.sites == "one",
        )
        return not any(impossible)

    def config(self, launcher: list[str], notes: Path) -> dict[str, Any]:
        """Returns the run's config. The scripts note their steps and faults in `notes`."""
        command = [*launcher, "conformance.programs.habits", str(self), str(notes)]
        saving = {"every": "1ms"} if self.command == "sim" and self.fault == "pause" else {}
        clients: dict[str, Any] = {"count": self.site_count}
        if self.sites == "four":
            clients["speed"] = {"kind": "listed", "times": STEP_TIMES}
        if self.fault == "late":
            clients |= {"count": self.site_count - 1, "arrivals": [12]}
        problem = {"kind": "program", "command": command, "prepared": True, "asynchronous": False}
        config = {"problem": problem, "clients": clients, "checkpoint": saving}
        config["outer"] = {"kind": "pooled"}
        return overlap_rounds(config) if self.rounds == "overlapped" else config


def all_cells() -> list[HabitCell]:
    """Returns every valid combination."""
    cells = map(HabitCell._make, itertools.product(*VALUES.values()))
    return [cell for cell in cells if cell.is_valid]


def pairwise_cells(seed: int) -> list[HabitCell]:
    """Returns cells in which any two values occur together."""
    pairs = list(itertools.combinations(range(len(VALUES)), 2))
    return cover_combinations(all_cells(), pairs, seed)


def short_cells(seed: int) -> list[HabitCell]:
    """Returns cells in which every value occurs."""
    return cover_combinations(all_cells(), [(i,) for i in range(len(VALUES))], seed)
