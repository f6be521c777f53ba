"""Judges the end of a run without weir: python -m conformance.ending_oracle CELL FOLDER.

It prints what is wrong, and then ends with status 1.
"""

from __future__ import annotations

import collections
import csv
import json
import math
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import safetensors.torch
import torch

from conformance import endings
from conformance.endings import SITE_SIZES, EndingCell
from conformance.models.with_bert import make_model, make_texts, measure_loss

LOSS_TOLERANCE = 1e-4
"""Relative difference between a reported loss and that of the saved model."""


def read_rows(path: Path) -> list[dict[str, str]]:
    """Returns the rows of a CSV file."""
    with path.open() as file:
        return list(csv.DictReader(file))


def read_model(path: Path) -> dict[str, Any]:
    """Returns a saved file's tensors. Lightning's module holds the model as `network`."""
    return {n.removeprefix("network."): t for n, t in safetensors.torch.load_file(path).items()}


def measure_at_sites(cell: EndingCell, tensors: dict[str, Any]) -> float:
    """Returns a model's loss on the validation texts of all sites together."""
    model = make_model().eval()
    model.load_state_dict(tensors)
    parts = [
        make_texts(site, sizes.validation, endings.contradicts(cell.stop))
        for site, sizes in enumerate(SITE_SIZES)
    ]
    return measure_loss(model, [text for part in parts for text in part])


def judge_training(cell: EndingCell, folder: Path, summary: dict[str, Any]) -> Iterator[str]:
    """Yields the sites whose steps are not those of their scripts."""
    reason = "patience" if cell.stop == "patience" else "finished"
    if summary["stopped_by"] != reason:
        yield f"the run was stopped by {summary['stopped_by']}, not by {reason}"
    updates = read_rows(folder / "updates.csv")
    for site, sizes in enumerate(SITE_SIZES if reason == "finished" else ()):
        steps = sum(int(row["steps"]) for row in updates if row["client"] == str(site))
        if steps != (own := endings.EPOCHS * sizes.training // endings.BATCH_SIZE):
            yield f"site {site} has sent {steps} of its {own} steps"


def judge_evaluations(cell: EndingCell, folder: Path, summary: dict[str, Any]) -> Iterator[str]:
    """Yields the evaluations that lack a site, or that are not those of the saved models."""
    sites = collections.defaultdict(set)
    for row in read_rows(folder / "clients.csv"):
        sites[int(row["version"])].add(row["client"])
    evaluated = [int(row["version"]) for row in read_rows(folder / "versions.csv") if row["loss"]]
    for version in sorted({*evaluated, *sites, summary["versions"]}):
        if len(sites[version]) != len(SITE_SIZES):
            yield f"version {version} was evaluated only at the sites {sorted(sites[version])}"
    best = summary["best_model"]
    if best["version"] == 0 and cell.stop != "patience":
        yield "the best model is the untrained one"
    final = summary["metrics"]["loss"]["final"]
    for name, reported in ("model.safetensors", final), (best["file"], best["value"]):
        loss = measure_at_sites(cell, read_model(folder / name))
        if not math.isclose(loss, reported, rel_tol=LOSS_TOLERANCE, abs_tol=1e-6):
            yield f"the run reports a loss of {reported} for {name}, which has {loss}"


def judge(cell: EndingCell, folder: Path) -> Iterator[str]:
    """Yields what is wrong with a finished run."""
    summary = json.loads((folder / "summary.json").read_text())
    print(f"{summary['versions']} versions, stopped by {summary['stopped_by']}", file=sys.stderr)
    yield from judge_training(cell, folder, summary)
    yield from judge_evaluations(cell, folder, summary)
    final = read_model(folder / "model.safetensors")
    for site in range(len(SITE_SIZES)):
        own = read_model(folder.parent / f"site-{site}" / "model.safetensors")
        if own.keys() != final.keys() or not all(torch.equal(own[n], final[n]) for n in final):
            yield f"site {site} has saved another model than the final one"


def main() -> None:
    """Judges the run that the arguments name."""
    errors = list(judge(EndingCell(*sys.argv[1].split("/")[1:]), Path(sys.argv[2])))
    assert "weir" not in sys.modules
    if errors:
        print("\n".join(errors))
        sys.exit(1)


if __name__ == "__main__":
    main()
