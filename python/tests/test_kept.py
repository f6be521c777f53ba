"""A kept model and its clients' states give the metrics that the run reported for it."""

import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

import weir
from weir.running import binary

# The personal part passes its optimum and overfits, so that no two versions measure the same.
TRAINER = """
import os, time, numpy as np, weir
try:  # one worker comes back late
    os.remove("delay")
    time.sleep(2)
except FileNotFoundError:
    pass
class Personal(weir.Trainer):
    def start(self):
        return {"w": np.zeros(1, np.float32)}
    def work(self, client, model, round):
        client.state["own"] = client.state.get("own", 0.0) + 0.2 + 0.01 * client.id
        return {"w": model["w"] + 0.001}, weir.Report(1.0, 10)
    def validate(self, client, model):
        return {"loss": (float(model["w"][0]) + client.state.get("own", 0.0) - 1) ** 2}, 10
weir.serve(Personal)
"""


@pytest.fixture
def config(tmp_path: Path) -> Path:
    (tmp_path / "train.py").write_text(TRAINER)
    path = tmp_path / "run.yaml"
    path.write_text(f"""
problem: {{kind: program, command: [{sys.executable}, train.py], processes: 1}}
clients: {{count: 4, speed: {{kind: fixed, median: 20ms}}}}
evaluate: {{by: clients, every: 1}}
checkpoint: {{best: loss, every: 3}}
stop: {{patience: 4}}
""")
    return path


def run_weir(*args: object) -> None:
    try:
        subprocess.run([binary(), *map(str, args), "--quiet"], check=True, timeout=120)
    except FileNotFoundError as error:
        pytest.skip(str(error))


def check_kept_models(folder: Path) -> weir.Record:
    """Computes the loss of every kept and evaluated model from the saved files."""
    run = weir.read(folder)
    reported, best = run.versions()["loss"], run.summary["best_model"]["version"]
    periodic = range(3, run.summary["versions"] + 1, 3)
    assert 0 < best < run.summary["versions"]
    versions = {"final": run.summary["versions"], "best": best} | {v: v for v in periodic}
    for which, version in versions.items():
        own = np.array([run.client(i, which).state.get("own", 0.0) for i in range(4)])
        assert own.any(), which
        if which in ("final", "best") or not np.isnan(reported[version]):
            loss = np.mean((float(run.model(which)["w"][0]) + own - 1) ** 2)
            assert loss == pytest.approx(reported[version], rel=1e-5), which
    kept = {int(path.stem) for path in folder.glob("models/*.clients")}
    assert kept == {best, *periodic}
    return run


@pytest.mark.parametrize("policy", ["fedavg", "fedbuff"])
def test_simulation(config: Path, policy: str) -> None:
    out = config.parent / "out"
    run_weir("sim", config, "--out", out, f"--set=aggregate.kind={policy}")
    run = check_kept_models(out)
    shutil.rmtree(out / "models" / "3.clients")
    with pytest.raises(FileNotFoundError, match="no client states of version 3"):
        run.client(0, 3)


def test_rounds_after_the_last_version_are_not_saved(config: Path) -> None:
    out = config.parent / "out"
    sets = ["aggregate.kind=fedavg", "stop={patience: 0, time: 7500ms}"]
    text = config.read_text().replace("speed: {kind: fixed, median: 20ms}", "DURATIONS")
    config.write_text(text.replace("DURATIONS", "durations: [0.1, 0.2, 0.3, 1]"))
    run_weir("sim", config, "--out", out, *(f"--set={s}" for s in sets))
    assert check_kept_models(out).client(0).state["own"] == pytest.approx(7 * 0.2)


@pytest.mark.parametrize("policy", ["fedavg", "fedasync"])
def test_cluster_and_its_continuation(config: Path, policy: str) -> None:
    out = config.parent / "out"
    processes = ["--coordinators=1", "--workers=2"]
    run_weir("up", config, "--out", out, *processes, f"--set=aggregate.kind={policy}")
    first = check_kept_models(out)
    versions = first.summary["versions"]
    own = np.array([first.client(i).state.get("own", 0.0) for i in range(4)])
    (config.parent / "delay").touch()
    run_weir("up", "--resume", out, "--set=stop.patience=9")
    second = check_kept_models(out)
    assert list(second.versions()["version"]) == list(range(second.summary["versions"] + 1))
    assert second.summary["versions"] > versions
    gained = np.array([second.client(i).state.get("own", 0.0) for i in range(4)]) - own
    assert gained.min() >= 0
    # An asynchronous run may end before the two clients of the late worker have trained again.
    assert np.count_nonzero(gained) >= (4 if policy == "fedavg" else 2)
    assert second.clients()["version"][0] == 0
