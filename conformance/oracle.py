"""Judges a run's folder without weir: python -m conformance.oracle CELL FOLDER.

It prints what is wrong, and then ends with status 1.
"""

from __future__ import annotations

import csv
import json
import math
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import safetensors.numpy

from conformance import data
from conformance.matrix import Cell
from conformance.models import Learner, make_learner

LOSS_TOLERANCE = 1e-4
"""Relative difference between the reported loss and that of the saved model."""
MAX_FINAL_LOSS = 0.6
"""A run has learned if it ends below this share of the initial model's loss."""
LOOP_TOLERANCE = 1e-3
"""Distance of a tensor from the hand-written loop's, as a share of how far the loop moved it."""
ROUNDED_LOOP_TOLERANCE = 2e-2
"""The same for models that round to 8 or 16 bits, where a sum's last bit can flip a rounding."""


def average_by_hand(learner: Learner, rounds: int) -> data.Arrays:
    """Returns the model after rounds of FedAvg (McMahan et al. 2017) with all clients."""
    model = learner.get()
    states: list[dict[str, Any]] = [{} for _ in data.SIZES]
    for round in range(1, rounds + 1):
        learner.set(model)
        start, trained = learner.get(), []
        for client, state in enumerate(states):
            learner.set(model)
            learner.train(client, round, state)
            trained.append(learner.get())
        for name, old in model.items():
            if old.dtype.kind != "f":
                continue
            mean = np.average([t[name] for t in trained], axis=0, weights=data.SIZES)
            # A model in bfloat16 starts from a rounded version. The server keeps what that drops.
            dropped = np.nan_to_num(old) - np.nan_to_num(start[name])
            model[name] = np.asarray(mean + dropped, old.dtype)
    return model


def compare_with_loop(cell: Cell, final: data.Arrays) -> Iterator[str]:
    """Yields the tensors that differ from those of the hand-written loop."""
    learner = make_learner(cell.model, cell.habit)
    initial = learner.get()
    rounded = cell.model in ("bf16", "fp16", "observers")
    tolerance = ROUNDED_LOOP_TOLERANCE if rounded else LOOP_TOLERANCE
    for name, expected in average_by_hand(learner, cell.versions).items():
        actual = final[name]
        if np.array_equal(actual, expected):
            continue
        begin = np.nan_to_num(initial[name], posinf=0, neginf=0)
        error, moved = np.linalg.norm(actual - expected), np.linalg.norm(expected - begin)
        rounding = 16 * np.finfo(expected.dtype).eps * np.linalg.norm(expected)
        if not error <= tolerance * moved + rounding:
            yield f"{name} is {error:.3g} from a hand-written FedAvg, which moved it by {moved:.3g}"


def judge(cell: Cell, folder: Path) -> Iterator[str]:
    """Yields what is wrong with a finished run."""
    summary = json.loads((folder / "summary.json").read_text())
    if summary["versions"] != cell.versions:
        yield f"the run made {summary['versions']} of {cell.versions} versions"
    with (folder / "updates.csv").open() as file:
        reasons = {row["reason"] for row in csv.DictReader(file) if row["verdict"] == "refused"}
    if reasons:
        yield f"sound updates were refused: {sorted(reasons)}"

    learner = make_learner(cell.model, cell.habit)
    initial = learner.measure()
    learner = make_learner(cell.model, cell.habit)  # observers change even in eval mode
    path = str(folder / "model.safetensors")
    saved = safetensors.numpy.load_file(path)
    if cell.api == "lightning":  # the saved module is the LightningModule around the network
        saved = {name.removeprefix("network."): array for name, array in saved.items()}
        path = str(folder / "network.safetensors")
        safetensors.numpy.save_file(saved, path)
    learner.load(path)
    final = learner.get() | saved  # the file has more digits than a model in bfloat16
    loss, reported = learner.measure(), summary["metrics"]["loss"]["final"]
    print(f"loss: initial {initial:.4g}, saved {loss:.4g}", file=sys.stderr)
    if reported is None or not math.isclose(loss, reported, rel_tol=LOSS_TOLERANCE):
        yield f"the run reports a loss of {reported}, but its saved model has {loss}"
    if not loss < MAX_FINAL_LOSS * initial:
        yield f"the saved model has not learned: its loss went from {initial:.3g} to {loss:.3g}"
    if cell.is_plain_fedavg:
        yield from compare_with_loop(cell, final)


def main() -> None:
    """Judges the run that the arguments name."""
    errors = list(judge(Cell.parse(sys.argv[1]), Path(sys.argv[2])))
    assert "weir" not in sys.modules
    if errors:
        print("\n".join(errors))
        sys.exit(1)


if __name__ == "__main__":
    main()
