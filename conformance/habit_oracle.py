"""Compares the notes of a script with habits in a run with those of the unchanged script."""

from __future__ import annotations

import json
import math
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from conformance.habits import HabitCell

Note = dict[str, Any]

# Kinds of findings that a machine's absence may cause. A healthy run has none at all.
ABSENCE_KINDS = ("scheduler_not_caught_up", "absent", "repeated_exits")
_MAX_LOSS_RATIO, _NOISE_LOSS = 1.5, 0.1


class Notes:
    """What one site has noted. Of a validation that was repeated, the last attempt counts."""

    def __init__(self, path: Path) -> None:
        self.lines: list[Note] = list(map(json.loads, path.read_text().splitlines()))
        self.steps = [n for n in self.lines if "step" in n]
        self.validations = {n["validated"]: n for n in self.lines if "validated" in n}
        self.ended: Note = next((n for n in self.lines if "ended" in n), {})


def judge_rates(cell: HabitCell, alone: Notes, site: Notes, *, is_present: bool) -> Iterator[str]:
    """Yields the first step whose rate is not the one that its number has alone."""
    rates = {step["step"]: step["rates"] for step in alone.steps}
    # A number beside a validation may be repeated. Skipped steps and restarts shift a schedule.
    last = max(rates)
    slack = (cell.loop != "epochs") + last + 1 - min(rates) - len(rates) + min(rates) // 2
    slack += (cell.batches == "skip-first") + (cell.extra == "fused")
    slack += not is_present or cell.fault == "own-resume"
    for step in site.steps:
        if step["step"] > last - slack or (step["step"] not in rates and cell.extra == "fused"):
            continue
        near = (rates.get(step["step"] + shift) for shift in range(-slack, slack + 1))
        if not any(other and all(map(math.isclose, step["rates"], other)) for other in near):
            yield f"{step} has another rate than alone, {rates.get(step['step'])}"
            return
    ends = zip(site.ended["ended"], alone.ended["ended"], strict=True)
    if any(abs(own - other) > slack for own, other in ends):
        yield f"the script has ended with {site.ended}, and alone with {alone.ended}"


def judge_validations(cell: HabitCell, alone: Notes, sites: list[Notes]) -> Iterator[str]:
    """Yields validations that are missing, or that have not seen the global model."""
    labels = sorted({label for site in sites for label in site.validations})
    if labels != sorted(alone.validations):
        yield f"the sites have validated at {labels}, and the script at {list(alone.validations)}"
        return
    if cell.sites != "cluster" and list(sites[0].validations) != labels:
        yield f"the fastest site has validated only at {list(sites[0].validations)}"
    for label in labels:
        notes = [site.validations[label] for site in sites if label in site.validations]
        if any(note["weights"] != notes[0]["weights"] for note in notes):
            yield f"the sites have validated different models at {label}"
    last, expected = notes[0]["loss"], alone.validations[labels[-1]]["loss"]
    if last > _MAX_LOSS_RATIO * expected + _NOISE_LOSS:
        yield f"the last loss is {last:.3g}, and alone {expected:.3g}"


def judge_average(alone: Notes, site: Notes) -> Iterator[str]:
    """Yields the first validation at which the average has decayed otherwise than alone."""
    for label, note in site.validations.items():
        own, expected = note["ema"], alone.validations[label]["ema"]
        if not math.isclose(own["decay"], expected["decay"], rel_tol=0.1):
            yield f"at {label}, the average is {own}, and alone {expected}"
            return
    if own["loss"] > _MAX_LOSS_RATIO * expected["loss"] + _NOISE_LOSS:
        yield f"the average ends at {own}, and alone at {expected}"


def judge(cell: HabitCell, folder: Path) -> Iterator[str]:
    """Yields what is wrong with a finished run."""
    alone = Notes(folder / "notes-unchanged")
    if Notes(folder / "notes-alone").lines != alone.lines:
        yield "without a run, the script does not do what the unchanged one does"
    sites = [Notes(folder / f"notes-{site}") for site in range(cell.site_count)]
    has_restart = cell.fault in ("kill", "pause", "own-resume")
    if has_restart and not any((folder / name).exists() for name in ("fault", "interrupt")):
        yield "the fault has not happened"
    summary = json.loads((folder / "run/summary.json").read_text())
    names_lag = any("scheduler_not_caught_up" in f["kind"] for f in summary.get("findings", []))
    for number, site in enumerate(sites):
        is_late = cell.fault == "late" and number == len(sites) - 1
        if is_late and cell.batches == "shrinking" and names_lag:
            continue  # it cannot know the steps of the epochs that it has missed, and weir says so
        is_present = not (is_late or has_restart or cell.sites == "cluster")
        yield from judge_rates(cell, alone, site, is_present=is_present)
    yield from judge_validations(cell, alone, sites)
    if cell.extra == "ema" and list(sites[0].validations) == list(alone.validations):
        yield from judge_average(alone, sites[0])
    is_healthy = cell.fault in ("none", "from-one") and cell.sites != "cluster"
    # The steps of the other scripts take so many batches that an epoch may have a single round.
    must_overlap = (cell.rounds, cell.sites, cell.batches) == ("overlapped", "four", "single")
    if must_overlap and not summary.get("overlapped_steps"):
        yield "no step has overlapped an exchange"
    for found in summary.get("findings", []):
        is_trainers = found["kind"].startswith("trainer") or found["kind"] == "same_batches"
        is_excused = not is_healthy and any(kind in found["kind"] for kind in ABSENCE_KINDS)
        if is_trainers and not is_excused:
            yield f"a correct script has caused the finding {found}"
