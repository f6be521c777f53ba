"""The cells that compose a script from schedulers, a loader, accumulation, a device and a fault.

The oracle is the same script alone: its rate at each position, and the samples of each epoch.
"""

from __future__ import annotations

import itertools
import random
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

EPOCHS, EPOCH_BATCHES, BATCH_SIZE = 4, 40, 2
SAMPLES = EPOCH_BATCHES * BATCH_SIZE
VALIDATION_STEPS = 40
"""The steps between the validations of a script that counts steps."""
STOP_EPOCH = 2
"""The epoch after which early stopping ends a script."""
JOINED_ROUND_STEPS = 4
STEP_TIMES = (1, 2, 4)

VALUES = {
    "interface": (
        *("join-loop", "join-hf", "join-lightning"),
        *("prepare-loop", "prepare-steps", "prepare-hf", "prepare-lightning"),
    ),
    "schedule": ("pair", "reversed", "by-epoch", "one-cycle", "wrapped", "by-hand", "plateau"),
    "loader": ("shuffle", "generator", "sampler", "persistent", "own-random"),
    "accumulation": ("1", "2", "3"),
    "device": ("cpu", "second", "scaler"),
    "fault": ("none", "kill", "kill-validation", "pause", "late", "early-stop", "overlap"),
    "sites": ("one", "three", "cluster"),
    "rounds": ("waiting", "overlapped"),
}


def overlap_rounds(config: dict[str, Any]) -> dict[str, Any]:
    """Gives a config the methods of `weir run`, and links that need an overlap."""
    config["problem"]["asynchronous"], config["outer"] = True, {"kind": "gain"}
    if speed := config["clients"].get("speed"):  # a much slower site would leave too few rounds
        speed |= {"unit": "1s", "times": [1, 1.1, 2, 3][: len(speed["times"])]}
        config["clients"]["link"] = {"latency": "1ms"}  # one step in each direction
    return config


class ComposedCell(NamedTuple):
    """One run. Its name is `composed` and its fields, with slashes between them."""

    interface: str
    schedule: str
    loader: str
    accumulation: str
    device: str
    """`second` is the emulated device with bfloat16, and `scaler` has a GradScaler."""
    fault: str
    sites: str
    """`three` are simulated with unequal speeds, and `cluster` has two real workers."""
    rounds: str = "waiting"

    def __str__(self) -> str:
        return "/".join(("composed", *self))

    @classmethod
    def parse(cls, name: str) -> ComposedCell | None:
        """Returns the cell of a name, or None if there is none."""
        family, *fields = name.split("/")
        if family != "composed" or len(fields) != len(cls._fields):
            return None
        is_known = all(
            field in values for field, values in zip(fields, VALUES.values(), strict=True)
        )
        return cls(*fields) if is_known and cls(*fields).is_valid else None

    @property
    def api(self) -> str:
        """The library that trains."""
        return self.interface.partition("-")[2]

    @property
    def is_prepared(self) -> bool:
        """Whether the script calls `prepare`, and not `join`."""
        return self.interface.startswith("prepare")

    @property
    def command(self) -> str:
        """The command of weir."""
        return "up" if self.sites == "cluster" else "sim"

    @property
    def epoch_steps(self) -> int:
        """The optimiser steps of an epoch. The last one may have fewer batches."""
        return -(-EPOCH_BATCHES // int(self.accumulation))

    @property
    def site_count(self) -> int:
        """The number of sites, with a late one."""
        return {"one": 1, "three": len(STEP_TIMES), "cluster": 2}[self.sites]

    @property
    def is_valid(self) -> bool:
        """Whether a script can be written for the combination."""
        only_prepared = self.fault in ("kill-validation", "late", "early-stop")
        impossible = (
            not self.is_prepared and (only_prepared or self.schedule == "plateau"),
            not self.is_prepared and self.sites != "one",  # a joined site has its own epochs
            self.is_prepared and self.fault == "overlap",
            self.fault == "late" and self.sites != "three",
            self.rounds == "overlapped" and self.sites == "one",
            self.api == "steps" and (self.accumulation != "1" or self.schedule == "by-epoch"),
            self.api == "hf" and self.schedule == "by-epoch",  # its trainer has one scheduler
            self.api == "hf" and self.loader not in ("sampler", "persistent"),
            self.device == "second" and self.loader == "persistent",  # the device does not fork
            # torch.save crashes on that device, also without weir.
            self.device == "second" and self.api == "lightning" and self.fault == "early-stop",
        )
        return not any(impossible)

    @property
    def refusal(self) -> str | None:
        """The words with which weir must refuse the script."""
        if self.schedule != "by-hand":
            return None
        if self.is_prepared:
            return "changes its learning rate within an epoch"
        return "something else changes the learning rate"

    def config(self, launcher: list[str], notes: Path) -> dict[str, Any]:
        """Returns the run's config. The scripts note their steps and faults in `notes`."""
        command = [*launcher, "conformance.programs.composed", str(self), str(notes)]
        saving = {"every": "1ms"} if self.command == "sim" and self.fault == "pause" else {}
        if not self.is_prepared:
            return {
                "problem": {"kind": "program", "command": command, "isolate": True},
                "clients": {"count": 1},
                "local": {"steps": JOINED_ROUND_STEPS, "overlap": 2 * (self.fault == "overlap")},
                "aggregate": {"kind": "fedavg"},
                "checkpoint": saving,
                "stop": {"steps": EPOCHS * self.epoch_steps},
            }
        clients: dict[str, Any] = {"count": self.site_count}
        if self.sites == "three":
            clients["speed"] = {"kind": "listed", "times": STEP_TIMES}
        if self.fault == "late":
            clients |= {"count": self.site_count - 1, "arrivals": [12]}
        problem = {"kind": "program", "command": command, "prepared": True, "asynchronous": False}
        config = {"problem": problem, "clients": clients, "checkpoint": saving}
        config["outer"] = {"kind": "pooled"}
        return overlap_rounds(config) if self.rounds == "overlapped" else config


def all_cells() -> list[ComposedCell]:
    """Returns every valid combination."""
    cells = map(ComposedCell._make, itertools.product(*VALUES.values()))
    return [cell for cell in cells if cell.is_valid]


def cover_combinations(cells: list[Any], groups: Sequence[tuple[int, ...]], seed: int) -> list[Any]:
    """Returns cells in which each group of fields has all its combinations of values.

    A cell that is refused shows nothing about its other values.
    """

    def list_combinations(cell: Any) -> set[tuple[Any, ...]]:
        if cell.refusal:
            return {(cell.interface, cell.refusal)} if len(groups[0]) > 1 else {(cell.refusal,)}
        return {(group, *(cell[i] for i in group)) for group in groups}

    random.Random(seed).shuffle(cells)
    combinations = {cell: list_combinations(cell) for cell in cells}
    missing = set().union(*combinations.values())
    chosen = []
    while missing:
        chosen.append(max(cells, key=lambda cell: len(combinations[cell] & missing)))
        missing -= combinations[chosen[-1]]
    return chosen


def pairwise_cells(seed: int) -> list[ComposedCell]:
    """Returns cells in which any two values occur together."""
    return cover_combinations(
        all_cells(), list(itertools.combinations(range(len(VALUES)), 2)), seed
    )


def short_cells(seed: int) -> list[ComposedCell]:
    """Returns cells in which every value occurs, and each library meets the emulated device."""
    emulated = [
        ComposedCell("join-loop", "by-epoch", "generator", "2", "second", "overlap", "one"),
        ComposedCell("join-hf", "pair", "sampler", "1", "second", "overlap", "one"),
        ComposedCell("join-lightning", "by-epoch", "shuffle", "3", "second", "overlap", "one"),
        ComposedCell("prepare-loop", "by-epoch", "sampler", "3", "second", "kill", "one"),
        ComposedCell("prepare-hf", "pair", "sampler", "3", "second", "kill", "one"),
        ComposedCell("prepare-lightning", "by-epoch", "sampler", "3", "second", "kill", "one"),
    ]
    return list(
        dict.fromkeys(
            [*emulated, *cover_combinations(all_cells(), [(i,) for i in range(len(VALUES))], seed)]
        )
    )
