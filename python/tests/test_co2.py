"""CO2 in weir, against a plain loop over the equations of docs/communication.md#co2."""

import subprocess
import sys

import numpy as np
import pytest

import weir
from weir.running import binary

TRAINER = """
import numpy as np
import weir

SIZES = [10, 20, 40, 80]


def train_locally(x, client):
    random = np.random.default_rng(client)
    curvature, centre = random.uniform(0.2, 2, 6), random.normal(size=6)
    for _ in range(3):
        x = x - 0.1 * curvature * (x - centre)
    return x


class Quadratic(weir.Trainer):
    def start(self):
        return {"x": np.full(6, 3, "float32")}

    def samples(self, client):
        return SIZES[client]

    def work(self, client, model, round):
        return {"x": train_locally(model["x"], client.id)}, weir.Report(1.0, SIZES[client.id])

    def evaluate(self, model):
        return {"loss": float(model["x"] @ model["x"])}


if __name__ == "__main__":
    weir.serve(Quadratic)
"""
VERSIONS, ALPHA, BETA, PHI = 8, 0.5, 0.3, 1.0


def run_plain_loop(is_late=True, newer_starts=()):
    """Round t starts from version t - 2, and its average makes version t from version t - 1.

    `newer_starts` has the pairs (client, t) that start from version t - 1.
    """
    trainer = {"__name__": "trainer"}
    exec(TRAINER, trainer)
    versions, momentum = [np.full(6, 3.0)], 0
    for t in range(1, VERSIONS + 1):
        x, last_x = versions[t - 1], versions[max(t - 2, 0)]
        starts = [last_x if is_late and (c, t) not in newer_starts else x for c in range(4)]
        updates = [start - trainer["train_locally"](start, c) for c, start in enumerate(starts)]
        gap = 1 + np.abs(x - last_x) / (ALPHA * PHI)  # docs/communication.md#co2
        momentum = BETA * momentum + np.average(updates, axis=0, weights=trainer["SIZES"]) / gap
        versions.append(x - ALPHA * np.clip(momentum, -PHI, PHI))
    return versions[-1]


def run_co2(command, clients, tmp_path):
    (tmp_path / "train.py").write_text(TRAINER)
    (tmp_path / "co2.yaml").write_text(f"""
problem: {{kind: program, command: ["{sys.executable}", train.py], processes: 1}}
clients: {clients}
aggregate: {{kind: co2}}
outer: {{lr: {ALPHA}, momentum: {BETA}, phi: {PHI}, clip: elementwise, penalty: gap-elementwise}}
stop: {{versions: {VERSIONS}}}
""")
    done = subprocess.run(
        [binary(), command, "co2.yaml", "--quiet"],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert done.returncode == 0, done.stderr
    return weir.read(tmp_path / done.stdout.strip())


UNEQUAL = "{count: 4, speed: {kind: lognormal, median: 60ms, sigma: 0.8}, link: {latency: 10ms}}"


@pytest.mark.parametrize(
    ("command", "clients"),
    [("sim", UNEQUAL), ("up", "{durations: [0.12, 0.09, 0.03, 0.1]}")],
    ids=["sim", "up"],
)
def test_co2_follows_its_equations(command, clients, tmp_path):
    x = run_co2(command, clients, tmp_path).model()["x"]
    np.testing.assert_allclose(x, run_plain_loop(), rtol=0, atol=1e-5)
    assert np.abs(x - run_plain_loop(is_late=False)).max() > 0.01


def test_co2_follows_its_equations_in_real_time(tmp_path):
    """A worker that stalls for a whole round downloads a newer version. None takes an older one."""
    run = run_co2("up", UNEQUAL, tmp_path)
    updates = run.updates()
    rows = zip(updates["client"], updates["seq"], updates["base"], strict=True)
    newer_starts = {(client, t) for client, t, base in rows if base == t - 1}
    x = run.model()["x"]
    np.testing.assert_allclose(x, run_plain_loop(newer_starts=newer_starts), rtol=0, atol=1e-5)
    assert np.abs(x - run_plain_loop(is_late=False)).max() > 0.01
