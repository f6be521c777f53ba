"""Selects the clients that it has selected least often."""

from collections import Counter
from typing import Any

import numpy as np

import weir


def choose(clients: weir.Clients, count: int, state: dict[str, Any]) -> list[int]:
    """Returns the idle clients with the fewest rounds."""
    rounds = state["rounds"] = Counter(state.get("rounds"))
    chosen = sorted(np.flatnonzero(clients.idle).tolist(), key=rounds.__getitem__)[:count]
    rounds.update(chosen)
    return chosen


weir.serve(select=choose)
