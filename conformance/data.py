"""The clients' data. Batches follow a fixed order, so that a loop without weir can repeat a run."""

from __future__ import annotations

from typing import Any

import numpy as np
from numpy.typing import NDArray

Batch = tuple[NDArray[np.float32], NDArray[np.int64]]
Arrays = dict[str, NDArray[Any]]

FEATURES = 16
CLASSES = 4
BATCH_SIZE = 16
STEPS = 4
"""Optimiser steps of a round."""
SIZES = (48, 64, 96, 160)
"""Samples of each client. They differ, so that wrong weights give another model."""

_CENTRES = np.random.default_rng(0).normal(size=(CLASSES, FEATURES))


def _draw(seed: int, count: int, shares: NDArray[np.float64]) -> Batch:
    rng = np.random.default_rng(seed)
    y = rng.choice(CLASSES, count, p=shares / shares.sum())
    # As with pixels, the variance is far below the 1 with which BatchNorm's statistics begin.
    x = 0.2 + 0.4 * (_CENTRES[y] + 0.6 * rng.normal(size=(count, FEATURES)))
    return x.astype(np.float32), y.astype(np.int64)


TEST = _draw(1, 64, np.ones(CLASSES))


def client_data(client: int) -> Batch:
    """Returns a client's samples, among which one class is twice as frequent as the others."""
    return _draw(2 + client, SIZES[client], 1 + np.eye(CLASSES)[client])


def batch_at(data: Batch, position: int) -> Batch:
    """Returns the batch with this number, counted over all epochs."""
    x, y = data
    at = position * BATCH_SIZE % len(y)
    return x[at : at + BATCH_SIZE], y[at : at + BATCH_SIZE]


def round_batches(client: int, round: int) -> list[Batch]:
    """Returns the batches of a client's round, counted from 1."""
    data = client_data(client)
    return [batch_at(data, (round - 1) * STEPS + step) for step in range(STEPS)]
