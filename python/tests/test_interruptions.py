"""DiLoCo at three unequal sites equals a hand-written loop, however it is interrupted."""

import json
import os
import runpy
import socket
import subprocess
import sys
import time

import numpy as np
import pytest
from safetensors.numpy import load_file
from tiers import IS_FULL

WEIR = os.environ.get("WEIR_BINARY", "weir")
STOPS, MAX_GAP = (5, 20) if IS_FULL else (1, 1)
VERSIONS = 8 * (STOPS + 1)
NO_RETRIES = "" if IS_FULL else "--set problem.retries=0"  # they would take a minute
SAMPLES = [20, 50, 130]
TRAINER = f"""
import os, time
import numpy as np
import weir

def train(site, x, state):
    rng = np.random.default_rng(site)
    a = rng.normal(site, 1, ({SAMPLES}[site], 6))
    b = a @ rng.normal(size=6)
    m, v, t = state.get("m", 0), state.get("v", 0), state.get("t", 0)
    for t in range(t + 1, t + 6):  # AdamW
        g = a.T @ (a @ x - b) / len(b)
        m, v = 0.9 * m + 0.1 * g, 0.99 * v + 0.01 * g * g
        x = x - 0.002 * (m / (1 - 0.9**t) / (np.sqrt(v / (1 - 0.99**t)) + 1e-8) + 0.1 * x)
    state.update(m=m, v=v, t=t)
    return x

class Site(weir.Trainer):
    def samples(self, client):
        return {SAMPLES}[client]
    def start(self):
        return dict(x=np.zeros(6, "f"))
    def work(self, client, model, round):
        time.sleep({0.15 if IS_FULL else 0.03} * (1 + client.id))
        x = train(client.id, model["x"], client.state)
        if os.path.exists("typo") and client.state["t"] > 20:
            pritn(x)
        return dict(x=x.astype("f")), weir.TrainResult(loss=1.0, samples={SAMPLES}[client.id])
    def evaluate(self, model):
        return dict(loss=1.0)

if __name__ == "__main__":
    weir.serve(Site)
"""
CONFIG = f"""
problem: {{kind: program, command: ["{sys.executable}", train.py], processes: 1}}
clients: {{count: 3}}
aggregate: {{kind: fedavg}}
outer: {{kind: nesterov, lr: 0.7, momentum: 0.9}}
stop: {{versions: {VERSIONS}}}
"""


@pytest.fixture
def start(tmp_path):
    """Returns a function that starts a command of weir beside the trainer and the config."""
    (tmp_path / "train.py").write_text(TRAINER)
    (tmp_path / "run.yaml").write_text(CONFIG)
    processes = []

    def start_command(command):
        processes.append(subprocess.Popen([WEIR, *command.split()], cwd=tmp_path))
        return processes[-1]

    yield start_command
    for process in processes:
        process.kill()
        process.wait()


def check_model(folder, run):
    train = runpy.run_path(str(folder / "train.py"))["train"]
    x, momentum, states = np.zeros(6), 0, [{}, {}, {}]
    for _ in range(VERSIONS):
        change = np.average(
            [train(site, x, states[site]) - x for site in range(3)], axis=0, weights=SAMPLES
        )
        momentum = 0.9 * momentum + change
        x = x + 0.7 * (change + 0.9 * momentum)
    difference = abs(load_file(run / "model.safetensors")["x"] - x).max()
    print("largest difference:", difference)
    assert difference < 1e-5 < abs(x).min()


def test_planned_stops_change_nothing(tmp_path, start):
    sockets = {
        name: socket.create_server(("127.0.0.1", 0)) for name in ("raft", "nats", "routes", "http")
    }
    node = {"id": "server", "host": "127.0.0.1"} | {
        name: s.getsockname()[1] for name, s in sockets.items()
    }
    workers = [{"id": f"site-{i}", "clients": i} for i in range(3)]
    (tmp_path / "cluster.yaml").write_text(json.dumps({"nodes": [node], "workers": workers}))
    for s in sockets.values():
        s.close()
    run, flags = (
        tmp_path / "nodes/run/server/run",
        "--config run.yaml --cluster cluster.yaml --job --id",
    )
    rng = np.random.default_rng(1)

    def count_rows():
        return sum(len(table.read_text().splitlines()) for table in run.glob("versions.csv"))

    for stop in range(STOPS + 1):
        rows, processes = max(2, count_rows()), [start(f"coordinator {flags} server")]
        for site, gap in zip(
            rng.permutation(3), [0, rng.uniform(0, MAX_GAP), MAX_GAP], strict=True
        ):
            time.sleep(gap if stop else 0)
            processes.append(start(f"worker {flags} site-{site}"))
        if stop == STOPS:
            break
        deadline = time.monotonic() + 120
        while count_rows() == rows or count_rows() < 3:
            assert time.monotonic() < deadline
            time.sleep(0.02)
        for process in processes[:: 1 if stop % 2 else -1]:  # the node first, or last
            process.terminate()
            if stop % 3 == 0:
                process.wait(60)
        assert [process.wait(60) for process in processes] == [143] * 4
    assert [process.wait(120) for process in processes] == [0] * 4
    check_model(tmp_path, run)


@pytest.mark.parametrize("command", ["sim", "up --coordinators 1 --workers 1"])
def test_a_corrected_trainer_resumes_with_all_state(tmp_path, start, command):
    (tmp_path / "typo").touch()
    assert start(f"{command} run.yaml --out run {NO_RETRIES}").wait(120) == 1
    (tmp_path / "typo").unlink()
    assert start(f"{command.split()[0]} --resume run").wait(120) == 0
    check_model(tmp_path, tmp_path / "run")


# Its file server is away for some attempts, in rounds and in the set-up of new processes.
SCRIPT = """
import os
from pathlib import Path
import numpy as np
import weir

def is_away(when, attempts):
    with open(when, "a") as f:
        f.write(".")
    return len(Path(when).read_text()) in attempts

class Site(weir.Trainer):
    def setup(self, run):
        if is_away("setup", [2]):
            raise OSError("away")
    def start(self):
        return dict(x=np.zeros(1, "f"))
    def work(self, client, model, round):
        if is_away("work", [2, 3, 4]):
            raise OSError("away")
        if is_away("crash", [3]):
            os._exit(1)
        return dict(x=model["x"] + 1), weir.TrainResult(loss=1.0, samples=1)
    def evaluate(self, model):
        if is_away("evaluate", [2]):
            raise OSError("away")
        return dict(loss=1.0)

weir.serve(Site)
"""


def test_short_errors_end_no_run(tmp_path, start):
    (tmp_path / "train.py").write_text(SCRIPT)
    (tmp_path / "run.yaml").write_text(CONFIG.replace("outer:", "#"))
    sets = "--set clients.count=1 --set stop.versions=4"
    assert start(f"up --coordinators 1 --workers 1 run.yaml --out run {sets}").wait(120) == 0
    assert load_file(tmp_path / "run/model.safetensors")["x"] == 4
    assert (tmp_path / "setup").read_text() == "..."
