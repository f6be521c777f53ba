"""A trainer whose loss falls until an event, and whose gain rises after it."""

import contextlib
import json
import os
import sys
import time
from pathlib import Path

import numpy as np

import weir

EVENT, EVALUATOR, STOP = (os.environ[name] for name in ("EVENT", "EVALUATOR", "STOP"))
LOSS_AFTER_EVENT = 10


def find_event_version(newest):
    """Returns the version at which the event takes effect. The first process to ask decides."""
    if os.path.exists("event-is-due") and not os.path.exists("event"):
        with contextlib.suppress(FileExistsError):
            os.symlink(str(newest + 2), "event")
    return int(os.readlink("event")) if os.path.islink("event") else sys.maxsize


class Trainer(weir.Trainer):
    metrics = {"loss": "down", "gain": "up"}

    def setup(self, run):
        if os.path.exists("broken"):
            raise OSError("the file server is away")
        self.errors = [0, 0, 0]
        self.evaluated, self.evaluated_after_event = set(), set()

    def samples(self, client):
        return 10

    def start(self):
        return {"x": np.zeros(4, np.float32)}

    def work(self, client, model, round):
        if client.id == 2 and EVENT == "crashes":
            Path("worker-of-client-2").write_text(os.environ["WORKER_PID"])
        is_after_event = round.version >= find_event_version(round.version)
        awaits_operator = EVENT == "retired" and not os.path.exists("retired")
        time.sleep(0.05 if is_after_event and not awaits_operator else 0.25)
        step = self.apply_event(client.id) if is_after_event else 1
        return {"x": model["x"] + step}, weir.Report(loss=1.0, samples=10, steps=1)

    def apply_event(self, client):
        if EVENT == "trainers-break":
            Path("broken").touch()
            os._exit(1)
        self.errors[client] += 1
        is_failing = EVENT == "all-fail" or (EVENT == "one-fails" and client == 2)
        if is_failing or (EVENT == "short-error" and self.errors[client] <= 4):
            raise OSError("the file server is away")
        return np.nan if EVENT == "one-diverges" and client == 2 else 1

    def evaluate(self, model, version):
        since = version - find_event_version(version)
        self.evaluated.add(version)
        if len(self.evaluated - {0}) >= 2:
            Path("evaluated-twice").touch()
        if since < 0:
            return {"loss": 1 / (1 + version), "gain": 0}
        if EVENT == "evaluation-fails":
            raise OSError("the test set is away")
        self.evaluated_after_event.add(version)
        Path("evaluated-after-event").touch()
        if len(self.evaluated_after_event) >= 50 and STOP in ("target", "patience"):
            Path("overdue").touch()
        # A final loss above 100 would count as a divergence.
        return {"loss": LOSS_AFTER_EVENT + since / 1000, "gain": since}

    def validate(self, client, model, version):
        factor = 1 if EVALUATOR == "shared-test-set" else 1 + client.id / 4
        return {name: factor * x for name, x in self.evaluate(model, version).items()}, 10


def describe(run):
    """Prints the facts of a run's folder."""
    if not (run / "summary.json").exists():
        print("stopped_by: none")
        return
    summary = json.loads((run / "summary.json").read_text())
    event = find_event_version(summary["versions"])
    print("stopped_by:", summary.get("stopped_by") or "none")
    best = summary.get("best_model")
    print("best-model:", "none" if not best else "early" if best["version"] < event else "late")
    kept = [int(path.stem) for path in run.glob("models/[0-9]*.safetensors")]
    kept += [best["version"]] if best and (run / best["file"]).exists() else []
    print("has-early-model:", any(version < event for version in kept))
    if summary.get("stopped_by") == "time":
        print("trains-after-event:", summary["versions"] > event + 10)


def average(model, updates, state):
    return model + updates.weight @ updates.delta


if sys.argv[1:2] == ["--describe"]:
    describe(Path(sys.argv[2]))
else:
    weir.serve(Trainer, combine=average)
