"""An aggregation rule whose result for one coordinate depends on all others."""

from typing import Any

import numpy as np

import weir


def clip(model: np.ndarray, updates: weir.Updates, state: dict[str, Any]) -> np.ndarray:
    """Clips every update to a norm of 0.02, and adds momentum."""
    weights = updates.weight / np.maximum(1, np.linalg.norm(updates.delta, axis=1) / 0.02)
    state["momentum"] = 0.5 * state.get("momentum", 0) + weights @ updates.delta
    return model + state["momentum"]


weir.serve(combine=clip)
