"""Partitions data among clients (IID or non-IID), as weir does for its built-in data sets."""

from __future__ import annotations

import json
import subprocess
from typing import Any

import numpy as np
from numpy.typing import ArrayLike, NDArray

from weir._protocol.launch import binary


def split(
    labels: ArrayLike, clients: int, kind: str = "dirichlet", *, seed: int = 1, **options: Any
) -> list[NDArray[np.int64]]:
    """Partitions a data set among clients, IID or non-IID.

    The result is the partition that weir itself makes of a data set with these labels. For example:
    `split(y, run.clients, "dirichlet", alpha=0.1, seed=run.seed)`.

    Args:
        labels: One label per sample, as numbers or strings. For regression targets, `sorted` and
            `shards` use their order, and other kinds use their deciles as classes.
        clients: Number of clients.
        kind: The partitioning method, as in `problem.partition.kind`.
        seed: The random seed.
        **options: Further keys of `problem.partition`, such as `alpha`.

    Returns:
        The indices of each client's samples.

    """
    command = [binary(), "data", "split", json.dumps({"kind": kind, **options})]
    command += [f"--clients={clients}", f"--seed={seed}"]
    found = np.asarray(labels)
    if found.ndim != 1 and found.size != len(found):
        raise ValueError(
            f"labels have the shape {found.shape}: must be one for each sample "
            "(one-hot: y.argmax(1))"
        )
    found = found.ravel()
    try:
        return _run_split(command, found)
    except ValueError as error:
        if found.dtype.kind not in "iuf" or "must be classes" not in str(error):
            raise
    ranks = np.searchsorted(np.sort(found), found)  # equal targets have the same
    deciles = ranks * 10 // len(found)
    if kind not in ("sorted", "shards"):
        return _run_split(command, deciles)
    order = np.argsort(found, kind="stable")  # within a class these kinds keep the order
    return [order[part] for part in _run_split(command, deciles[order])]


def _run_split(command: list[str], labels: NDArray[Any]) -> list[NDArray[np.int64]]:
    text = "\n".join(" ".join(str(label).split()) for label in labels.tolist())
    done = subprocess.run(command, input=text, capture_output=True, encoding="utf-8")
    if done.returncode:
        raise ValueError(done.stderr.strip())
    return [np.array(indices, dtype=np.int64) for indices in json.loads(done.stdout)]
