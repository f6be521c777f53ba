"""An aggregation rule: the median of every coordinate."""

from __future__ import annotations

from typing import Any

import numpy as np

import weir


def median(model: Any, updates: weir.Updates, state: dict[str, Any]) -> Any:
    """Returns the next model."""
    return model + np.median(updates.delta, axis=0)


if __name__ == "__main__":
    weir.serve(combine=median)
