"""Judges a script's run without weir: python -m conformance.script_oracle CELL FOLDER.

It prints what is wrong, and then ends with status 1.
"""

from __future__ import annotations

import json
import math
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import torch

from conformance import scripts
from conformance.ending_oracle import LOSS_TOLERANCE, read_model, read_rows
from conformance.models.with_bert import make_model, make_texts, measure_loss
from conformance.scripts import OWN_STEPS, SITES, ScriptCell

OWN_METRICS = {"sft": "mean_token_accuracy", "dpo": "rewards/margins"}
"""A metric that each of TRL's trainers adds in its method `log`."""


def are_equal(a: dict[str, Any], b: dict[str, Any]) -> bool:
    """Returns whether two models have the same bits."""
    return a.keys() == b.keys() and all(torch.equal(a[name], b[name]) for name in a)


def judge_steps(cell: ScriptCell, folder: Path) -> Iterator[str]:
    """Yields the sites that have skipped a step, or have taken one at a wrong rate."""
    updates = read_rows(folder / "updates.csv")
    sent = [
        sum(int(row["steps"]) for row in updates if row["client"] == str(site) and row["version"])
        for site in range(SITES)
    ]
    if cell.follows_budget and not (sum(sent) >= scripts.BUDGET and sent[0] > OWN_STEPS):
        yield f"the sites have sent {sent} steps: the fast one must train beyond its own length"
    if not cell.follows_budget and sent != [OWN_STEPS] * SITES:
        yield f"the sites have sent {sent} steps, and not {OWN_STEPS} each"
    for site in range(SITES):
        lines = (folder.parent / f"steps-{site}").read_text().splitlines()
        notes = {note["step"]: note for note in map(json.loads, lines)}  # the last attempt counts
        if missing := set(range(sent[site])) - notes.keys():
            yield f"site {site} has skipped the steps {sorted(missing)}"
        for step, note in notes.items():
            place = note["progress"] * OWN_STEPS + 1e-9 if cell.follows_budget else step
            rate = scripts.LEARNING_RATE * scripts.scale_rate(min(int(place), OWN_STEPS - 1))
            if not math.isclose(note["lr"], rate, rel_tol=1e-9):
                yield f"site {site} has taken step {step} at the rate {note['lr']}, not {rate}"
        if cell.follows_budget and site == 0:
            shares = [notes[step]["progress"] for step in range(sent[site]) if step in notes]
            if shares[0] != 0 or shares[-1] < 0.9:
                yield f"the steps of site 0 cover the shares {shares[0]} to {shares[-1]}"


def measure_model(cell: ScriptCell, tensors: dict[str, Any]) -> dict[str, float]:
    """Returns the metrics that a new process finds for a saved model, by the run's names."""
    if cell.kind not in OWN_METRICS:
        model = make_model().eval()
        model.load_state_dict(tensors)
        return {"loss": measure_loss(model, make_texts(9, 8))}
    from conformance.models.with_trl import make_trl_trainer

    arguments = {"output_dir": "oracle", "report_to": [], "disable_tqdm": True, "use_cpu": True}
    trainer = make_trl_trainer(cell.kind, 0, arguments)
    trainer.model.load_state_dict(tensors)
    trainer.pop_callback(sys.modules["transformers"].PrinterCallback)
    trainer.evaluate()
    logged = trainer.state.log_history[-1]
    return {n.replace("/", "_"): logged[f"eval_{n}"] for n in ("loss", OWN_METRICS[cell.kind])}


def judge(cell: ScriptCell, folder: Path) -> Iterator[str]:
    """Yields what is wrong with a finished run."""
    summary = json.loads((folder / "summary.json").read_text())
    if summary["stopped_by"] != (reason := "steps" if cell.follows_budget else "finished"):
        yield f"the run was stopped by {summary['stopped_by']}, not by {reason}"
    yield from judge_steps(cell, folder)
    final = read_model(folder / "model.safetensors")
    for name, value in measure_model(cell, final).items():
        reported = summary["metrics"].get(name, {}).get("final", math.nan)
        if not math.isclose(value, reported, rel_tol=LOSS_TOLERANCE, abs_tol=1e-6):
            yield f"the run reports {name} as {reported}, but its model has {value}"
    for site in range(SITES):
        if not are_equal(read_model(folder / f"trainers/{site}.files/model.safetensors"), final):
            yield f"site {site} has saved another model than the final one"
    if (plain := folder.parent / "plain" / "run").exists():
        emas = [f"trainers/{site}.files/ema.safetensors" for site in range(SITES)]
        for name in ["model.safetensors", *emas * (cell.kind == "ema")]:
            if not are_equal(read_model(folder / name), read_model(plain / name)):
                yield f"{name} differs from that of a run without kills"
    print(f"{summary['versions']} versions, stopped by {summary['stopped_by']}", file=sys.stderr)


def main() -> None:
    """Judges the run that the arguments name."""
    errors = list(judge(ScriptCell(*sys.argv[1].split("/")[1:]), Path(sys.argv[2])))
    assert "weir" not in sys.modules
    if errors:
        print("\n".join(errors))
        sys.exit(1)


if __name__ == "__main__":
    main()
