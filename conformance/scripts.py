"""The cells about whole scripts: their checkpoints, copies, metrics, errors and schedules.

Site 1 is killed once. Later weir is killed too, and the run is resumed. Before that, an exception
in the script `ema` ends the run, which is resumed too.
"""

from __future__ import annotations

import itertools
import math
from pathlib import Path
from typing import Any, NamedTuple

SITES = 2
ROUND_STEPS = 3
OWN_STEPS = 12
"""The length that a script gives its trainer and its schedule."""
WARM_UP_STEPS = 3
LEARNING_RATE = 0.01
BUDGET = 48
"""`stop.steps` of the cells that follow a budget: twice what their scripts would take."""

ERROR_STEP, KILL_STEP, INTERRUPT_STEP = 2, 4, 7  # the error follows a checkpoint of round 1
INTERRUPT_FILE = "interrupt"
"""Site 1 creates it when it waits for weir to be killed."""
ERROR_TEXT = "this batch is unreadable"

KINDS = ("sft", "dpo", "ema", "budget-join", "budget-hf", "budget-lightning")
COMMANDS = ("sim", "up")


def scale_rate(step: int) -> float:
    """Returns the factor of a linear warm-up and a cosine decay."""
    if step < WARM_UP_STEPS:
        return step / WARM_UP_STEPS
    return (1 + math.cos(math.pi * (step - WARM_UP_STEPS) / (OWN_STEPS - WARM_UP_STEPS))) / 2


class ScriptCell(NamedTuple):
    """One run. Its name is `script` and its fields, with slashes between them."""

    kind: str
    command: str

    def __str__(self) -> str:
        return "/".join(("script", *self))

    @property
    def follows_budget(self) -> bool:
        """Whether the run, and not the scripts, sets the length."""
        return self.kind.startswith("budget")

    @property
    def api(self) -> str:
        """The interface through which the script joins."""
        return self.kind.removeprefix("budget-") if self.follows_budget else "hf"

    def config(self, launcher: list[str], notes: Path, *, has_faults: bool) -> dict[str, Any]:
        """Returns the run's config. The scripts note their steps and faults in `notes`."""
        by_speed = {"steps_by_speed": ROUND_STEPS * 2}
        return {
            "problem": {
                "kind": "program",
                "command": [*launcher, "conformance.programs.script"],
                "args": {"kind": self.kind, "notes": str(notes), "faults": has_faults},
                "isolate": True,
            },
            "clients": {"count": SITES, "concurrency": SITES, "durations": [1, 3]},
            "local": by_speed if self.follows_budget else {"steps": ROUND_STEPS},
            "aggregate": {"kind": "fedavg", "wait_for_all": True},
            "evaluate": {"every": 1},
            "checkpoint": {"every": "1ms"} if self.command == "sim" else {},
            "stop": {"versions": 0} | ({"steps": BUDGET} if self.follows_budget else {}),
        }


def all_cells() -> list[ScriptCell]:
    """Returns every script under every command."""
    return list(map(ScriptCell._make, itertools.product(KINDS, COMMANDS)))


def short_cells() -> list[ScriptCell]:
    """Returns a sample of the scripts, and one of them on a cluster."""
    return [ScriptCell("dpo", "up"), ScriptCell("ema", "sim"), ScriptCell("budget-hf", "sim")]
