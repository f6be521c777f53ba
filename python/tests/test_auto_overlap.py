"""local.overlap: auto with outer.kind: pooled, against the same arithmetic in NumPy."""

import sys
from pathlib import Path

import numpy as np
import pytest
from tiers import full

import weir

pytest.importorskip("torch")
from sites import run_weir

SCRIPT = Path(__file__).parent / "trainers/overlaps.py"
STEPS = [8, 8, 8, 5, 5]  # of each client; the last two rounds share the rest of the budget


def run_script(folder, *changes, verb=("sim",)):
    (folder / "auto.yaml").write_text(f"""
problem: {{kind: program, command: [{sys.executable}, {SCRIPT}], isolate: true, dtype: float64}}
clients: {{count: 2, speed: {{kind: fixed, median: 800ms}}}}
local: {{steps: 8, overlap: auto}}
outer: {{kind: pooled}}
stop: {{steps: {2 * sum(STEPS)}}}
""")
    sets = [f"--set={change}" for change in changes]
    ended = run_weir(folder, *verb, "auto.yaml", "--quiet", "--out=run", *sets)
    assert ended.returncode == 0, ended.stderr
    return weir.read(folder / "run")


def compute_model(early):
    version, buffer = np.zeros(3), np.zeros(3)
    models, momenta, positions = np.zeros((2, 3)), np.zeros((2, 3)), [0, 0]

    def train(client, count):
        for _ in range(count):
            positions[client] += 1
            gradient = models[client] - [client, positions[client] % 5, 1]
            momenta[client] = 0.5 * momenta[client] + gradient
            models[client] -= 0.1 * momenta[client]

    for number, (steps, before) in enumerate(zip(STEPS, early, strict=True)):
        for client in range(2):
            sent = models[client].copy()
            train(client, before)
            models[client] += version - sent
            train(client, steps - before)
        momentum = min(number / (number + 3), 1 - 2 ** (-2 / 3))
        update = version - models.mean(axis=0)
        buffer = momentum * buffer + update
        version = version - (update + momentum * buffer)
    return version


def test_overlap_follows_the_link_through_a_restart(tmp_path):
    args = "problem.args={keep: true, mishaps: {batch18: error}}"  # an overlapped step of round 3
    record = run_script(tmp_path, args, "clients.link.latency=150ms")
    assert (tmp_path / "error").exists()
    # The transfers take three steps, but at most half of a round is overlapped.
    model = compute_model(early=[0, 0, 3, 3, 2])
    np.testing.assert_allclose(record.model()["weight"].ravel(), model, rtol=1e-6)
    assert record.summary["steps"] == 2 * sum(STEPS) and record.summary["overlapped_steps"] == 16


@full
def test_fast_links_have_no_overlap(tmp_path):
    record = run_script(tmp_path, "clients.link.latency=20ms")  # fast for the short rounds too
    np.testing.assert_allclose(record.model()["weight"].ravel(), compute_model([0] * 5), rtol=1e-6)
    assert "overlapped_steps" not in record.summary


@full
def test_a_script_with_its_own_round_length_does_not_overlap(tmp_path):
    record = run_script(tmp_path, "problem.args={every: 8}", "clients.link.latency=150ms")
    assert "overlapped_steps" not in record.summary


@full
def test_a_cluster_measures_its_transfers(tmp_path):
    changes = ["clients={count: 2, link: {latency: 1s}}", "problem.args={sleep: 0.02}"]
    record = run_script(tmp_path, *changes, verb=("up", "--coordinators=1"))
    model = compute_model(early=[0, 0, 4, 4, 2])
    np.testing.assert_allclose(record.model()["weight"].ravel(), model, rtol=1e-6)
