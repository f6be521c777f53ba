"""weir.join, with the program weir."""

import difflib
import importlib.util
import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from tiers import IS_FULL, full

pytest.importorskip("torch")

import weir
from weir.running import binary

HERE = Path(__file__).parent
SCRIPTS = HERE / "trainers"
GPT = HERE.parents[1] / "examples/gpt-shakespeare"


@pytest.fixture
def sim(tmp_path):
    """Returns a function that simulates five rounds of the script with two clients."""
    try:
        program = binary()
    except FileNotFoundError as error:
        pytest.skip(str(error))
    config = tmp_path / "joins.yaml"
    config.write_text(f"""
problem: {{kind: program, command: [{sys.executable}, {SCRIPTS / "joins.py"}], isolate: true}}
clients: {{count: 2, concurrency: 2}}
aggregate: {{kind: fedavg}}
evaluate: {{every: 1}}
stop: {{versions: 5}}
""")

    def simulate(*changes, steps=4):
        command = [program, "sim", config, "--quiet", f"--out={tmp_path / 'run'}"]
        if steps:
            command.append(f"--set=local.steps={steps}")
        command += [f"--set={c}" for c in changes]
        return subprocess.run(command, capture_output=True, text=True)

    return simulate


def test_clients_agree(sim, tmp_path):
    ended = sim()
    assert ended.returncode == 0, ended.stderr
    record = weir.read(tmp_path / "run")
    # Each step takes a client 0.2 of the way to its target; the targets' mean is 0.5.
    loss = record.versions()["loss"]
    assert np.allclose(loss[1:] / loss[:-1], 0.8**8)
    assert set(record.updates()["steps"]) == {4} and set(record.updates()["samples"]) == {8}
    first = record.updates()["loss"][record.updates()["client"] == 1][0]
    assert first > record.updates()["loss"][-1] > 0
    for client in range(2):
        log = (tmp_path / f"run/trainers/{client}.log").read_text()
        assert f"client {client} has made 20 steps" in log


@full
def test_clients_evaluate(sim, tmp_path):
    ended = sim("evaluate.by=clients", "stop.versions=2")
    assert ended.returncode == 0, ended.stderr
    loss = weir.read(tmp_path / "run").versions()["loss"]
    assert len(loss) == 3 and np.allclose(loss[1:] / loss[:-1], 0.8**8)


@full
def test_pipeline(sim, tmp_path):
    ended = sim("local.pipeline=1", "problem.args={every: 2}")
    assert ended.returncode == 0, ended.stderr
    assert set(weir.read(tmp_path / "run").updates()["steps"]) == {2}


@pytest.mark.parametrize(
    "libraries, script",
    [(["transformers", "accelerate"], "joins_hf.py"), (["lightning"], "joins_lightning.py")],
)
@full
def test_callbacks(sim, tmp_path, libraries, script):
    for library in libraries:
        if not importlib.util.find_spec(library):
            pytest.skip(f"{library} is not installed")
    script = SCRIPTS / script
    ended = sim(f"problem.command=[{sys.executable}, {script}]")
    assert ended.returncode == 0, ended.stderr
    record = weir.read(tmp_path / "run")
    assert record.versions()["loss"][-1] < record.versions()["loss"][0]
    assert record.updates()["loss"][-1] > 0
    for client in range(2):
        assert "made 20 steps" in (tmp_path / f"run/trainers/{client}.log").read_text()


SETTINGS = {
    "hf as it is": 16,
    "hf accumulates": 64,
    "hf logs every step": 16,
    "hf own loss": 16,
    "hf finds its batch size": 12,
    "lightning as it is": 16,
    "lightning with two optimisers": 32,
    "lightning accumulates": 64,
    "lightning in mixed precision": 16,
    "lightning by hand": 16,
}
QUICK = {"hf accumulates"}


@pytest.mark.parametrize("setting", SETTINGS)
def test_losses_are_those_of_the_script(sim, tmp_path, setting):
    """The loss of every step, whatever the library divides, scales and logs."""
    for library in ["accelerate", "lightning"]:
        if not importlib.util.find_spec(library):
            pytest.skip(f"{library} is not installed")
    if setting not in QUICK and not IS_FULL:
        pytest.skip("set WEIR_TESTS=full for all settings")
    ended = sim(
        f"problem.command=[{sys.executable}, {SCRIPTS / 'joins_settings.py'}]",
        f"problem.args={{setting: {setting}}}",
        "clients.count=1",
        "clients.concurrency=1",
        "stop.versions=2",
    )
    assert ended.returncode == 0, ended.stderr
    updates = weir.read(tmp_path / "run").updates()
    assert np.allclose(updates["loss"], 8, rtol=1e-6)
    assert set(updates["samples"]) == {SETTINGS[setting]}


def test_clients_count_by_their_data(sim, tmp_path):
    """Client 0 has 900 samples and wants 0, client 1 has 100 and wants 1."""
    ended = sim("problem.args={samples: [900, 100]}", "stop.versions=1", steps=200)
    assert ended.returncode == 0, ended.stderr
    record = weir.read(tmp_path / "run")
    assert np.allclose(next(iter(record.model().values())), 0.1, atol=1e-6)


@full
def test_what_nobody_said_is_missing(sim, tmp_path):
    """A script that says neither its losses nor its size has no loss of 0, and no bias of 0."""
    ended = sim("problem.args={silent: true}")
    assert ended.returncode == 0, ended.stderr
    record = weir.read(tmp_path / "run")
    assert np.isnan(record.updates()["loss"]).all()
    assert np.isnan(record.versions()["window_loss"]).all()
    assert record.summary["bias"]["total_variation"] is None


@full
def test_crash_begins_the_loop_anew(sim, tmp_path):
    ended = sim("problem.args={mishap: crash}", f"problem.folder={tmp_path}")
    assert ended.returncode == 0, ended.stderr
    record = weir.read(tmp_path / "run")
    assert (tmp_path / "crashed").exists()
    assert len(record.updates()["client"]) == 10
    assert "keep is not set, and the script of client 1 has started at round 3" in ended.stderr
    assert "client 1 has made 12 steps" in (tmp_path / "run/trainers/1.log").read_text()


@pytest.mark.parametrize(
    "change, said, status",
    [
        # Only client 1 fails, and only once: its loop begins anew.
        ("problem.args={mishap: error}", "KeyError: 'no luck'", 0),
        pytest.param(
            "problem.args={mishap: end}", "the script has ended before the run", 0, marks=full
        ),
        ("problem.isolate=false", "set problem.isolate: true", 1),
    ],
)
def test_errors(sim, change, said, status):
    ended = sim(change)
    assert ended.returncode == status
    assert said in ended.stderr


def test_rounds_have_a_length(sim):
    assert "set local.steps in the config" in sim(steps=0).stderr


def test_started_by_hand():
    env = {k: v for k, v in os.environ.items() if k != "WEIR_TRAINER"}
    said = subprocess.run(
        [sys.executable, SCRIPTS / "joins.py"], capture_output=True, text=True, env=env
    )
    assert said.returncode == 2
    assert "isolate: true" in said.stderr and "weir sim" in said.stderr


def test_example_changes_ten_lines():
    before, after = [(GPT / name).read_text().splitlines() for name in ("single.py", "train.py")]
    changes = [line for line in difflib.ndiff(before, after) if line[0] in "+-"]
    assert len(changes) <= 10, "\n".join(changes)
