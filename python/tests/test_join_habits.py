"""One joined client makes the model of its script without weir, whatever the script's habits."""

import math
import subprocess
import sys
from pathlib import Path

import pytest
from tiers import full

torch = pytest.importorskip("torch")

from joins_habits import train

import weir
from weir._join.optimizers import Schedule
from weir._protocol import notices
from weir._round.losses import Losses
from weir.running import binary

SCRIPT = Path(__file__).parent / "trainers/joins_habits.py"
HALVING = ", schedule: {kind: step, factor: 0.5}"


class Alone:
    """Stands for a run of some steps. It does nothing but halve the rate every two, if asked to."""

    def __init__(self, steps, halves=None):
        self.steps, self.done, self.halves = steps, 0, halves

    def attach(self, model, optimizer, **_):
        self.optimizer = optimizer

    def log(self, *_):
        self.done += 1
        if self.halves == "optimizer" and self.done > 1 and self.done % 2:
            self.optimizer.param_groups[0]["lr"] /= 2

    @property
    def local(self):
        return {"lr": 0.1 / 2 ** (self.done // 2)}

    @property
    def over(self):
        return self.done == self.steps


def simulate(folder, script, habit=None, local=""):
    try:
        program = binary()
    except FileNotFoundError as error:
        pytest.skip(str(error))
    (folder / "t.yaml").write_text(f"""
problem:
  {{kind: program, command: [{sys.executable}, {script}], isolate: true, args: {{habit: {habit}}}}}
clients: {{count: 1, concurrency: 1}}
aggregate: {{kind: fedavg}}
evaluate: {{every: 1}}
stop: {{versions: 4}}
local: {{lr: 0.1, {local}}}
""")
    command = [program, "sim", "t.yaml", "--quiet", "--out=run"]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True)


@pytest.mark.parametrize(
    "habit, steps, halves",
    [
        pytest.param("casts", 2, None, marks=full),
        pytest.param("assigns", 3, None, marks=full),
        pytest.param("copies", 2, None, marks=full),
        ("gan", 1, None),
        pytest.param("decays", 2, "optimizer", marks=full),
        pytest.param("sets its rate", 2, "local", marks=full),
    ],
)
def test_habits(tmp_path, habit, steps, halves):
    ended = simulate(tmp_path, SCRIPT, habit, f"steps: {steps}" + (HALVING if halves else ""))
    assert ended.returncode == 0, ended.stderr
    record = weir.read(tmp_path / "run")
    assert set(record.updates()["steps"]) == {steps}
    expected = train(Alone(4 * steps, halves), habit).float().state_dict()
    for name, tensor in record.state_dict().items():
        torch.testing.assert_close(tensor, expected[name], rtol=1e-3, atol=1e-4)


@pytest.mark.parametrize(
    "rate, reads_first, has_scheduler, applies, expected",
    [
        (0.08, False, True, None, 0.04),  # the script only prints the scheduled rate
        (0.05, False, True, None, 0.05),  # its scheduler has taken that rate
        (0.01, True, True, None, 0.01),  # it derives its rate from that one
        (0.01, True, False, None, 0.01),
        (0.08, True, False, True, 0.04),
        (0.1, False, True, False, 0.1),
    ],
)
def test_the_schedule_applies_once(rate, reads_first, has_scheduler, applies, expected):
    optimizer = torch.optim.SGD([torch.zeros(1, requires_grad=True)], lr=0.1)
    if has_scheduler:
        torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.8)
    schedule = Schedule({"lr": 0.1}, applies)
    schedule.note_rates(optimizer)
    schedule.begin_round(0.05)
    assert not reads_first or schedule.local["lr"] == 0.05
    optimizer.param_groups[0]["lr"] = rate
    assert schedule.local["lr"] == 0.05
    schedule.apply(optimizer)
    notices.take_findings()
    assert optimizer.param_groups[0]["lr"] == pytest.approx(expected)


@full
def test_a_layer_unfrozen_later_ends_the_run(tmp_path):
    ended = simulate(tmp_path, SCRIPT, "unfreezes", "steps: 2")
    assert ended.returncode == 1 and "0.weight has changed" in ended.stderr


@pytest.mark.parametrize("dtype", [torch.bfloat16, torch.float16])
def test_losses_are_added_in_a_wide_type_without_skipped_batches(dtype):
    losses = Losses()
    losses.add(torch.tensor(torch.inf, dtype=dtype), 64)
    assert math.isnan(losses.summarize()[0])
    for _ in range(2000):
        loss = torch.tensor(3.0, dtype=dtype)
        losses.add(loss, 64)
        loss /= 4
    assert losses.summarize() == (3, 128_000)


def test_a_script_that_starts_itself_again_is_refused_by_name(tmp_path):
    """As multiprocessing does without a guard for the main module."""
    again = "subprocess.run([sys.executable, '-c', 'import weir; weir.join()'])"
    script = f"import os, subprocess, sys, weir; weir.join(); {again}; os.kill(os.getpid(), 9)"
    (tmp_path / "t.py").write_text(script)
    ended = simulate(tmp_path, "t.py")
    first = ended.stderr.splitlines()[0]
    assert ended.returncode == 1 and "it has started its script again" in first
    assert "out of memory" not in ended.stderr
