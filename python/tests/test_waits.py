"""A delay on a real cluster is charged to the phase in which it happens."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

import weir
from weir.running import binary

VERSIONS = 40  # so many that the start of a function's program, which is charged too, weighs little
PROGRAM = """
import os, time
import numpy as np
import weir

def pause(place):
    time.sleep(float(os.environ.get("DELAY_" + place, 0)))

class Model(weir.Trainer):
    def start(self):
        return {"x": np.ones(1000, "f")}
    def work(self, client, x, round):
        pause("work")
        return {"x": x["x"] * 0.9}, weir.TrainResult(loss=1.0, samples=1)
    def evaluate(self, x):
        pause("evaluate")
        return {"loss": float(x["x"][0])}

def combine(model, updates, state):
    pause("combine")
    return model + updates.weight @ updates.delta

def select(clients, count, state):
    pause("select")
    return np.flatnonzero(clients.idle)[:count]

weir.serve(Model, combine=combine, select=select)
"""


def run_cluster(folder: Path, delays: dict[str, float], *sets: str) -> dict[str, float]:
    """Returns the seconds of each phase of a version."""
    (folder / "train.py").write_text(PROGRAM)
    config = {
        "problem": {"kind": "program", "command": [sys.executable, "train.py"], "processes": 1},
        "clients": {"count": 1},
        "aggregate": {"kind": "fedavg"},
        "stop": {"versions": VERSIONS},
        "evaluate": {"every": 1},
    }
    (folder / "run.yaml").write_text(json.dumps(config))
    env = os.environ | {f"DELAY_{place}": str(delay) for place, delay in delays.items()}
    up = [binary(), "up", "run.yaml", "--out=run", "--coordinators=1", "--workers=1", "--quiet"]
    subprocess.run(up + [f"--set={s}" for s in sets], cwd=folder, env=env, check=True)
    report = subprocess.check_output([binary(), "report", "run", "--json"], cwd=folder)
    run = json.loads(report)["runs"][0]
    assert run["code"] == weir.read(folder / "run").summary["code_digest"]
    waits = run["waits"]
    return {k: share * waits["seconds"] / run["versions"] for k, share in waits["phases"].items()}


def test_a_function_is_charged_at_least_its_sleep(tmp_path: Path) -> None:
    phases = run_cluster(tmp_path, {"combine": 0.1}, "aggregate.combine=program", "stop.versions=2")
    assert phases["function"] >= 0.1 / 2  # no round follows the second call


@pytest.mark.skipif(os.environ.get("WEIR_TESTS") != "full", reason="measures real time")
@pytest.mark.parametrize("delay", [0.5])
@pytest.mark.parametrize(
    ("place", "sets", "multiples"),
    [
        ("work", [], {"compute": 1}),
        ("work", ["clients.count=3"], {"compute": 1, "process": 2}),
        ("evaluate", [], {"evaluation": 1}),
        ("combine", ["aggregate.combine=program"], {"function": 1}),
        (
            "combine",
            ["aggregate.combine=program", "aggregate.kind=fedasync", "clients.count=3"],
            {"function": 1},
        ),
        ("select", ["selection.kind=program"], {"function": 1}),
        ("link", ["clients.link.up={rate}bit"], {"upload": 1}),
        ("link", ["clients.link.down={rate}bit"], {"download": 1}),
    ],
)
def test_a_delay_is_charged_to_its_phase(
    tmp_path: Path, place: str, sets: list[str], multiples: dict[str, int], delay: float
) -> None:
    phases = run_cluster(
        tmp_path, {place: delay}, *(s.format(rate=int(32000 / delay)) for s in sets)
    )
    charged = {phase: round(seconds / delay, 2) for phase, seconds in phases.items()}
    print(place, sets, delay, {phase: n for phase, n in charged.items() if n})
    assert charged == pytest.approx({p: multiples.get(p, 0) for p in phases}, rel=0.15, abs=0.15)
