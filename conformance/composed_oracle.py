"""Compares a composed script's notes in a run with those of the script alone."""

from __future__ import annotations

import csv
import json
import math
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from conformance.composed import EPOCHS, SAMPLES, STOP_EPOCH, ComposedCell

Note = dict[str, Any]

# The words of the findings that may excuse a difference.
RATE_FINDINGS = ("cannot catch up", "steps late")
ORDER_FINDING = "begins with another batch"


class Notes:
    """What one site has noted. Of a step that was repeated, the last attempt counts."""

    def __init__(self, path: Path) -> None:
        lines: list[Note] = list(map(json.loads, path.read_text().splitlines()))
        self.steps = list({n["step"]: n for n in lines if "step" in n}.values())
        self.validations = [n for n in lines if "validated" in n]
        self.ended = next((n["ended"] for n in lines if "ended" in n), None)
        self.counted = next((n["validations"] for n in lines if "validations" in n), None)


def locate_step(cell: ComposedCell, step: Note) -> Any:
    """Returns a step's place in the script's schedule."""
    if step["progress"] is not None:
        return int(step["progress"] * EPOCHS * cell.epoch_steps + 1e-6)
    return step["counter"], step["epoch"] if cell.schedule in ("by-epoch", "plateau") else None


def judge_rates(cell: ComposedCell, alone: Notes, site: Notes, said: str) -> Iterator[str]:
    """Yields the first step whose rate is not that of the script alone."""
    if any(words in said for words in RATE_FINDINGS):
        is_expected = cell.schedule in ("by-hand", "plateau") or cell.accumulation == "3"
        if not is_expected or (
            cell.is_prepared and cell.fault != "late" and cell.sites != "cluster"
        ):
            yield "a correct schedule has caused a finding"
        return
    if cell.is_prepared:
        rates = {locate_step(cell, step): step["lr"] for step in alone.steps}
    else:  # the scheduler's counter is the position, also where GradScaler has skipped steps
        rates = {step["counter"]: step["lr"] for step in alone.steps}
    steps = site.steps
    if (cell.fault, cell.sites) == ("early-stop", "cluster"):
        # A site that is late for the last validation begins the next round, which never counts.
        steps = [step for step in steps if (step["epoch"] or 0) <= STOP_EPOCH]
    compared = [step for step in steps if locate_step(cell, step) in rates]
    skipped = 4 * (cell.device == "scaler") + 2 * (cell.fault == "overlap")
    if len(steps) - len(compared) > skipped:
        lost = next(step for step in steps if step not in compared)
        yield f"the script alone has no step like {lost}"
    for step in compared:
        if not math.isclose(step["lr"], rate := rates[locate_step(cell, step)], rel_tol=1e-6):
            yield f"{step} has another rate than the script alone, {rate}"
            return
    for step in site.steps if cell.is_prepared and cell.device != "scaler" else ():
        if step["counter"] is not None and step["counter"] // cell.epoch_steps != step["epoch"]:
            yield f"the schedule is in another epoch than the script: {step}"
            return


def judge_samples(cell: ComposedCell, site: Notes, said: str) -> Iterator[str]:
    """Yields the first epoch of a single site that lacks a sample, or repeats one."""
    if ORDER_FINDING in said:
        if cell.loader != "own-random":
            yield "a loader that weir can restore has caused a finding"
        return
    ids = [i for step in site.steps for i in step["ids"]]
    for epoch in range(STOP_EPOCH + 1 if cell.fault == "early-stop" else EPOCHS):
        used = ids[epoch * SAMPLES :][:SAMPLES]
        if sorted(used) != list(range(SAMPLES)):
            yield f"epoch {epoch} has {len(used)} samples, of which {len(set(used))} differ"
            return


def judge_validations(cell: ComposedCell, sites: list[Notes], folder: Path) -> Iterator[str]:
    """Yields what differs between the sites' validations, and the run's record."""
    last = STOP_EPOCH if cell.fault == "early-stop" else EPOCHS - 1
    models: dict[int, list[Note]] = {}
    for note in (note for site in sites for note in site.validations):
        models.setdefault(note["validated"], []).append(note)
    if sorted(models) != list(range(last + 1)):
        yield f"the sites have validated the epochs {sorted(models)}, and not 0 to {last}"
        return
    for epoch, notes in models.items():
        if any(note["weights"] != notes[0]["weights"] for note in notes):
            yield f"the sites have validated different models after epoch {epoch}"
    with (folder / "versions.csv").open() as file:
        rows = list(csv.DictReader(file))
    name = "loss" if cell.api == "hf" else "val_loss"
    recorded = [float(row[name]) for row in rows if row.get(name)]
    losses = [models[epoch][0]["loss"] for epoch in range(last + 1)]
    if len(recorded) != len(losses) or not all(map(_is_same_loss, recorded, losses)):
        yield f"the run has recorded the losses {recorded}, but the scripts have {losses}"
    if not rows[-1].get(name):
        yield "the run has not ended with the version that the scripts have judged"
    loads_best = cell.fault == "early-stop" and cell.api in ("hf", "lightning")
    expected = models[max(range(last + 1), key=losses.__getitem__) if loads_best else last][0]
    for number, site in enumerate(sites):
        is_present = cell.sites != "cluster" and (cell.fault != "late" or number < 2)
        if site.ended != expected["weights"] and (is_present or not loads_best):
            epoch = expected["validated"]
            yield f"site {number} has ended with another model than that of epoch {epoch}"
        if is_present and site.counted not in (None, last + 1):
            yield f"site {number} has counted {site.counted} validations in its kept variable"


def _is_same_loss(a: float, b: float) -> bool:
    return math.isclose(a, b, rel_tol=1e-4)


def judge_weights(cell: ComposedCell, alone: Notes, site: Notes) -> Iterator[str]:
    """Yields a fault if one machine's model is too far from that of the script alone."""
    has_own_order = cell.loader == "sampler" and cell.api != "steps"
    if cell.is_prepared and has_own_order:
        assert alone.ended is not None and site.ended is not None
        distance = max(abs(a - b) for a, b in zip(alone.ended, site.ended, strict=True))
        if distance > (0.05 if cell.device == "second" else 1e-4):
            yield f"the weights differ from those of the script alone by {distance:.2g}"


def judge(cell: ComposedCell, folder: Path, said: str) -> Iterator[str]:
    """Yields what is wrong with a finished run. `said` is what weir has printed."""
    alone = Notes(folder / "notes-alone")
    sites = [Notes(folder / f"notes-{site}") for site in range(cell.site_count)]
    if cell.fault not in ("none", "late", "early-stop") and not any(
        (folder / name).exists() for name in ("fault", "interrupt")
    ):
        yield "the fault has not happened"
    for site in sites:
        yield from judge_rates(cell, alone, site, said)
    if cell.sites == "one":
        yield from judge_samples(cell, sites[0], said)
        yield from judge_weights(cell, alone, sites[0])
    elif len({str([step["ids"] for step in site.steps[:3]]) for site in sites}) < len(sites):
        yield "two sites have trained on the same batches"
    if cell.fault == "pause" and ORDER_FINDING in said:
        # A resumed simulation repeats the versions after its checkpoint, here with other samples.
        for site in sites:
            site.validations = list({n["validated"]: n for n in site.validations}.values())
    if cell.is_prepared:
        yield from judge_validations(cell, sites, folder / "run")
