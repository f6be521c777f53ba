"""The steps that follow a prepared script's update, and the optimiser's state in the background."""

import csv
import json
import os
import signal
import subprocess
import sys
from contextlib import ExitStack
from unittest.mock import MagicMock

import pytest

torch = pytest.importorskip("torch")

from sites import run_weir

import weir
from weir._prepare.boundaries import Boundaries
from weir._prepare.moments import Moments
from weir._prepare.requests import TimelineRequests
from weir._prepare.schedulers import TimelineSchedulers
from weir._prepare.timeline import Timeline
from weir._protocol.notices import take_findings
from weir._round.large_state import LargeState

# Every step adds 1 to the weight, so that the model counts the steps that have reached it.
COUNTER = """
import torch, weir
model = torch.nn.Linear(1, 1, bias=False)
torch.nn.init.zeros_(model.weight)
optimizer = torch.optim.SGD(model.parameters(), 1)
loader = weir.prepare(model, optimizer, range(60))
taken = 0
for epoch in loader.epochs(2):
    for _ in loader:
        model.weight.grad = -torch.ones(1, 1)
        optimizer.step()
        taken += 1
    loader.report(val_loss=1 / taken)
open(f"taken-{loader.machine}", "w").write(str(taken))
"""


def test_every_step_reaches_the_model_once(tmp_path):
    (tmp_path / "t.py").write_text(COUNTER)
    problem = {"kind": "program", "command": [sys.executable, "t.py"], "prepared": True}
    config = {
        "problem": problem | {"asynchronous": True},
        "outer": {"kind": "gain"},  # updates that agree get neither momentum nor a higher rate
        "clients": {
            "count": 2,
            "speed": {"kind": "listed", "unit": "1s", "times": [1, 1]},
            "link": {"latency": "2ms"},
        },
    }
    (tmp_path / "run.yaml").write_text(json.dumps(config))
    ended = run_weir(tmp_path, "sim", "run.yaml", "--out=run")
    assert ended.returncode == 0, ended.stderr
    record, taken = weir.read(tmp_path / "run"), int((tmp_path / "taken-0").read_text())
    assert record.summary["overlapped_steps"] > taken / 2
    assert float(record.state_dict("final")["weight"]) == taken
    with (tmp_path / "run/updates.csv").open() as file:
        reported = sum(int(row["steps"]) for row in csv.DictReader(file))
    # The first round takes two steps to measure one, and only the first machine's count.
    assert reported == 2 * (taken - 1) - 1


def make_adam(steps):
    weight = torch.ones(3, requires_grad=True)
    optimizer = torch.optim.Adam([weight], 0.1)
    for _ in range(steps):
        weight.grad = torch.ones(3)
        optimizer.step()
    return optimizer


def count_steps(optimizer):
    return sum(int(state["step"]) for state in optimizer.state.values())


@pytest.fixture
def hooks(tmp_path, monkeypatch):
    monkeypatch.setenv("WEIR_KEEP", str(tmp_path))
    take_findings()
    with ExitStack() as stack:
        yield stack


def restart(saved, hooks):
    optimizer = make_adam(0)
    LargeState([optimizer], hooks).load_state_dict(saved)
    return optimizer


def test_after_a_crash_the_rate_is_exact_and_the_moments_have_an_age(hooks):
    optimizer = make_adam(2)
    state = LargeState([optimizer], hooks)
    state.record_update(10)
    state._due = 0
    state.write_if_due()
    optimizer.step()  # the file must have the state from before this step
    state._writer.join()
    optimizer.param_groups[0]["lr"] = 0.05
    state.record_update(30)
    state.write_if_due()
    restarted = restart(state.state_dict(), hooks)
    assert (count_steps(restarted), restarted.param_groups[0]["lr"]) == (2, 0.05)
    assert "at step 30 with its optimiser's state of step 10" in take_findings()[0]["text"]


def test_a_pause_loses_nothing(hooks):
    state = LargeState([make_adam(3)], hooks)
    state.record_update(30)
    state.flush()
    assert count_steps(restart(state.state_dict(), hooks)) == 3 and not take_findings()


@pytest.mark.parametrize("has_file", [False, True])
def test_moments_that_have_diverged_are_neither_written_nor_kept(hooks, has_file):
    optimizer = make_adam(0)
    state, (weight,) = LargeState([optimizer], hooks), optimizer.param_groups[0]["params"]
    for gradient in [1.0] * has_file + [float("nan")]:
        weight.grad = torch.full((3,), gradient)
        optimizer.step()
        state.record_update(10)
        state.flush()
    state.load_state_dict(state.state_dict())  # as after a round that has not counted
    assert count_steps(optimizer) == has_file and not take_findings()
    assert all(moments["exp_avg"].isfinite().all() for moments in optimizer.state.values())


def test_a_loaders_ended_worker_does_not_interrupt_the_write(hooks):
    def raise_as_torch_does(*_):
        raise RuntimeError("DataLoader worker is killed by signal: Terminated")

    hooks.callback(
        signal.signal, signal.SIGCHLD, signal.signal(signal.SIGCHLD, raise_as_torch_does)
    )
    optimizer = make_adam(3)
    state = LargeState([optimizer], hooks)
    optimizer.register_state_dict_pre_hook(lambda _: signal.raise_signal(signal.SIGCHLD))
    state.record_update(30)
    state.flush()
    assert count_steps(restart(state.state_dict(), hooks)) == 3
    assert signal.getsignal(signal.SIGCHLD) is raise_as_torch_does


def test_a_full_disk_only_warns(hooks, tmp_path):
    (tmp_path / "optimizers.partial").symlink_to("/dev/full")
    state = LargeState([make_adam(3)], hooks)
    state.record_update(30)
    state.flush()
    assert [finding["kind"] for finding in take_findings()] == ["optimizer_state_unsaved"]


def test_a_terminated_script_writes_its_moments_and_ends(hooks):
    script = (
        "import contextlib, signal, test_prepare_overlap as t\n"
        "t.LargeState([t.make_adam(3)], contextlib.ExitStack()).record_update(30)\n"
        "signal.raise_signal(signal.SIGTERM)"
    )
    paths = {"PYTHONPATH": os.pathsep.join(sys.path)}
    ended = subprocess.run([sys.executable, "-c", script], env=os.environ | paths)
    assert ended.returncode == -signal.SIGTERM
    assert count_steps(restart({"position": 30, "settings": [{}]}, hooks)) == 3


def test_a_process_that_starts_in_the_last_validation_continues_in_the_last_epoch(hooks):
    site = MagicMock(welcome={"asynchronous": True})
    model = torch.nn.Linear(1, 1)
    schedulers = TimelineSchedulers(torch.optim.SGD(model.parameters(), 1), [])
    timeline = Timeline(site, model, schedulers, MagicMock())
    hooks.enter_context(timeline.hooks)
    timeline.boundaries, timeline._variables = Boundaries(108, 36), None
    timeline.load_state_dict({"unvalidated": 72, "batches_per_step": 0})
    # weir asks for the validation of the last version, which this machine has not trained.
    requests = timeline._requests = TimelineRequests.__new__(TimelineRequests)
    requests._site, requests._kept, requests.held_weights = site, MagicMock(), MagicMock()
    requests._has_restored, requests._newest_version = False, -1
    validation = {"op": "validate", "version": 16, "spent": 108}, bytearray()
    requests.requests = MagicMock(
        final_version=16, **{"wait_for_round.side_effect": [validation, None]}
    )
    assert timeline.begin_stretch() and timeline.boundary == 108


def test_negative_numbers_under_the_name_of_a_second_moment_are_not_measured():
    weights = torch.nn.Parameter(torch.zeros(2))
    optimizer = torch.optim.SGD([weights])
    optimizer.state[weights]["exp_avg_sq"] = torch.tensor([-3.0, 1.0])
    assert Moments([optimizer]).measure() is None
    optimizer.state[weights]["exp_avg_sq"] = torch.tensor([7.0, 1.0])
    assert Moments([optimizer]).measure() == 2
