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


def average_round(
    learner: Learner, model: data.Arrays, round: int, states: list[dict[str, Any]]
) -> data.Arrays:
    """Returns the model after a round of FedAvg (McMahan et al. 2017) with all clients."""
    learner.set(model)
    start, trained = learner.get(), []
    for client, state in enumerate(states):
        learner.set(model)
        learner.train(client, round, state)
        trained.append(learner.get())
    averaged = dict(model)
    for name, old in model.items():
        if old.dtype.kind == "f":
            mean = np.average([t[name] for t in trained], axis=0, weights=data.SIZES)
            # A model in bfloat16 starts from a rounded version. The server keeps what that drops.
            dropped = np.nan_to_num(old) - np.nan_to_num(start[name])
            averaged[name] = np.asarray(mean + dropped, old.dtype)
    return averaged


def find_differences(
    cell: Cell, saved: data.Arrays, expected: data.Arrays, initial: data.Arrays
) -> Iterator[str]:
    """Yields the saved tensors that differ from those of the hand-written loop."""
    for name, wanted in expected.items():
        if np.array_equal(saved[name], wanted):
            continue
        begin = np.nan_to_num(initial[name], posinf=0, neginf=0)
        error, moved = np.linalg.norm(saved[name] - wanted), np.linalg.norm(wanted - begin)
        precision = 16 * float(np.finfo(wanted.dtype).eps)
        if cell.model == "bf16" and ".running_" in name:  # a mean of rounded values
            precision = 2**-8
        if not error <= LOOP_TOLERANCE * moved + precision * np.linalg.norm(wanted):
            yield f"{name} is {error:.3g} from a hand-written FedAvg, which moved it by {moved:.3g}"


def compare_with_loop(cell: Cell, folder: Path, final: data.Arrays) -> list[str]:
    """Repeats the run by hand, and returns the differences."""
    learner = make_learner(cell.model, cell.habit)
    initial = model = learner.get()
    states: list[dict[str, Any]] = [{} for _ in data.SIZES]
    for version in range(1, cell.versions + 1):
        model = average_round(learner, model, version, states)
        if cell.keeps_versions and version < cell.versions:
            kept = initial | read_tensors(cell, folder / "models" / f"{version}.safetensors")
            if errors := list(find_differences(cell, kept, model, initial)):
                return [f"version {version}: {error}" for error in errors]
            model = kept
    return list(find_differences(cell, final, model, initial))


def read_tensors(cell: Cell, path: Path) -> data.Arrays:
    """Returns a saved file's tensors. Lightning saves the module around the network."""
    prefix = "network." if cell.api == "lightning" else ""
    return {n.removeprefix(prefix): a for n, a in safetensors.numpy.load_file(path).items()}


def read_site_file(folder: Path, client: int) -> dict[str, Any]:
    """Returns the state dict that a client's script has saved, in any library's format."""
    import safetensors.torch
    import torch

    if (path := folder / f"site-{client}" / "model.safetensors").exists():
        return dict(safetensors.torch.load_file(path))
    if (path := folder / f"site-{client}.ckpt").exists():
        state = torch.load(path)["state_dict"]
        return {name.removeprefix("network."): tensor for name, tensor in state.items()}
    return dict(torch.load(folder / f"site-{client}.pt"))


def compare_site_files(cell: Cell, folder: Path, expected: data.Arrays) -> Iterator[str]:
    """Yields the tensors in which a script's own file differs from the final model."""
    for client in range(len(data.SIZES)):
        learner: Any = make_learner(cell.model, cell.habit)
        learner.model.load_state_dict(read_site_file(folder, client))
        own = learner.get()
        for name, wanted in expected.items():
            if not np.array_equal(own[name], wanted):
                yield f"the file of client {client} has another {name} than the final model"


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
    path = folder / "model.safetensors"
    saved = read_tensors(cell, path)
    if cell.api == "lightning":
        path = folder / "network.safetensors"
        safetensors.numpy.save_file(saved, path)
    learner.load(str(path))
    loaded = learner.get()
    if cell.api != "trainer":
        yield from compare_site_files(cell, folder.parent, {name: loaded[name] for name in saved})
    final = loaded | saved  # the file has more digits than a model in bfloat16
    loss, reported = learner.measure(), summary["metrics"]["loss"]["final"]
    print(f"loss: initial {initial:.4g}, saved {loss:.4g}", file=sys.stderr)
    if reported is None or not math.isclose(loss, reported, rel_tol=LOSS_TOLERANCE):
        yield f"the run reports a loss of {reported}, but its saved model has {loss}"
    if not loss < MAX_FINAL_LOSS * initial:
        yield f"the saved model has not learned: its loss went from {initial:.3g} to {loss:.3g}"
    if cell.is_plain_fedavg:
        yield from compare_with_loop(cell, folder, final)


def main() -> None:
    """Judges the run that the arguments name."""
    errors = list(judge(Cell.parse(sys.argv[1]), Path(sys.argv[2])))
    assert "weir" not in sys.modules
    if errors:
        print("\n".join(errors))
        sys.exit(1)


if __name__ == "__main__":
    main()
