"""Reads the kept state of a script that release 0.8.0 has saved."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from weir._round.training_state import SavedState


def convert_states(saved: list[SavedState], objects: Sequence[Any]) -> list[SavedState]:
    """Returns the states of today's objects. Those of a later release stay as they are.

    The script's cursor begins afresh, and catches up like that of a machine that joins late.
    """
    names = [name for name, _ in saved]
    at = names.index("TimelineSchedulers") if "TimelineSchedulers" in names else len(names)
    if names[at + 1 : at + 2] != ["Cycle"]:
        return saved
    saved = [entry for entry in saved if entry[0] != "_LastSteps"]
    saved[at] = "TimelineSchedulers", {"later": None} | saved[at][1]
    saved[at + 1] = "SiteBatches", {"script_epoch": None} | saved[at + 1][1]
    for index, item in enumerate(objects):
        if type(item).__name__ in ("MovingAverage", "EpochPlacement"):
            saved.insert(index, (type(item).__name__, item.state_dict()))
    return saved
