"""Divides data among clients, as the program weir does for its own data sets."""

from __future__ import annotations

import json
import subprocess
from typing import Any

import numpy as np
from numpy.typing import ArrayLike, NDArray

from weir.running import binary


def split(
    labels: ArrayLike, clients: int, kind: str = "dirichlet", *, seed: int = 1, **options: Any
) -> list[NDArray[np.int64]]:
    """Returns the indices of each client's samples, given the labels of all samples.

    `kind` and the options are those below `problem.partition` in a config: for example
    `split(y, run.clients, "dirichlet", alpha=0.1, seed=run.seed)`. The result is the partition that
    the program weir makes of a data set with these labels. Labels are numbers or words.

    They may be measured targets, too: `sorted` and `shards` then go by their order, and other kinds
    take their deciles as classes.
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
        return _deal(command, found)
    except ValueError as error:
        if found.dtype.kind not in "iuf" or "must be classes" not in str(error):
            raise
    ranks = np.searchsorted(np.sort(found), found)  # equal targets have the same
    deciles = ranks * 10 // len(found)
    if kind not in ("sorted", "shards"):
        return _deal(command, deciles)
    order = np.argsort(found, kind="stable")  # within a class these kinds keep the order
    return [order[part] for part in _deal(command, deciles[order])]


def _deal(command: list[str], labels: NDArray[Any]) -> list[NDArray[np.int64]]:
    text = "\n".join(" ".join(str(label).split()) for label in labels.tolist())
    done = subprocess.run(command, input=text, capture_output=True, encoding="utf-8")
    if done.returncode:
        raise ValueError(done.stderr.strip())
    return [np.array(indices, dtype=np.int64) for indices in json.loads(done.stdout)]
