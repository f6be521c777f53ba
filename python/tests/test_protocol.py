"""Whole trainer programs, as weir starts them."""

import importlib.util
import os
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

import numpy as np
import pytest
from tiers import full

import weir
from weir._protocol.wire import Wire

HERE = Path(__file__).parent


@pytest.mark.parametrize(
    "name, library",
    [("admm", "numpy"), ("digits", "torch"), pytest.param("regression", "jax", marks=full)],
)
def test_trainer_program(name, library):
    if not importlib.util.find_spec(library):
        pytest.skip(f"{library} is not installed")
    command = [sys.executable, HERE / "host.py", sys.executable, HERE / "trainers" / f"{name}.py"]
    checked = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert checked.returncode == 0, checked.stderr


def test_started_by_hand():
    env = {k: v for k, v in os.environ.items() if k != "WEIR_TRAINER"}
    said = subprocess.run(
        [sys.executable, HERE / "trainers/admm.py"], capture_output=True, text=True, env=env
    )
    assert said.returncode == 2
    assert "weir sim" in said.stderr and "weir up" in said.stderr


@pytest.mark.filterwarnings("ignore:os.fork")  # other tests import JAX, which has threads
def test_forked_children_close_the_socket():
    ours, theirs = socket.socketpair()
    wire = Wire(theirs)
    child = os.fork()
    if child == 0:
        ours.close()
        time.sleep(30)  # as a DataLoader's worker that outlives the trainer
        os._exit(0)
    wire.close()
    ours.settimeout(10)
    try:
        assert ours.recv(1) == b""
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


def test_cancelled_rounds(serve):
    seen = []

    class Waits(weir.Trainer):
        metrics = {}

        def samples(self, client):
            return 1

        def start(self):
            return {"w": np.zeros(2, np.float32)}

        def work(self, client, x, round):
            while not round.cancelled and len(seen) == 0:
                time.sleep(0.01)
            seen.append(round.cancelled)
            return x, weir.Report(loss=0, samples=1)

    host = serve(Waits())
    host.work(client=0, slot=1)
    host.cancel[1] = 1
    host.receive("done")
    host.work(client=0, slot=0)
    host.receive("done")
    assert seen == [True, False]
