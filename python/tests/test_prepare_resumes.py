"""A script that resumes from its own checkpoint, in a run whose processes have all restarted."""

import json
import signal
import subprocess
import sys
import time

import pytest

pytest.importorskip("torch")

import weir
from weir.running import binary

SCRIPT = """
import pathlib, signal, torch, weir
from torch.utils.data import DataLoader
torch.manual_seed(0)
x, model = torch.randn(120, 4), torch.nn.Linear(4, 1)
optimizer = torch.optim.SGD(model.parameters(), 0.05)
scheduler = torch.optim.lr_scheduler.StepLR(optimizer, 1, 0.5)
parts, start = [model, optimizer, scheduler], 0
if pathlib.Path("own.pt").exists():
    start, states = torch.load("own.pt")
    for part, state in zip(parts, states):
        part.load_state_dict(state)
loader = weir.prepare(model, optimizer, DataLoader(x, 2, shuffle=True), scheduler)
for epoch in loader.epochs(start, 4):
    for batch in loader:
        if start == 0 and epoch == 2 and loader.step > 150:
            pathlib.Path("waits").touch()
            signal.pause()
        optimizer.zero_grad()
        (model(batch) - 1).square().mean().backward()
        optimizer.step()
    with open("epochs", "a") as log:
        print(epoch, scheduler.get_last_lr()[0], file=log)
    loader.report(val_loss=(model(x) - 1).square().mean().item())
    scheduler.step()
    torch.save((epoch + 1, [part.state_dict() for part in parts]), "own.pt")
"""


@pytest.mark.parametrize("command", ["sim", "up"])
def test_a_paused_run_takes_the_script_that_begins_later(tmp_path, command):
    (tmp_path / "t.py").write_text(SCRIPT)
    problem = {"kind": "program", "command": [sys.executable, "t.py"], "prepared": True}
    config = {"problem": problem, "clients": {"count": 1}}
    saving = ["--set=checkpoint.every=1ms"] if command == "sim" else []
    (tmp_path / "t.yaml").write_text(json.dumps(config))
    words = [binary(), command, "-q"]
    with subprocess.Popen([*words, "t.yaml", "--out=run", *saving], cwd=tmp_path) as first:
        while not (tmp_path / "waits").exists():
            assert first.poll() is None
            time.sleep(0.05)
        first.send_signal(signal.SIGTERM)
    resumed = subprocess.run(
        [*words, "--resume=run"], cwd=tmp_path, capture_output=True, text=True, timeout=300
    )
    assert resumed.returncode == 0, resumed.stderr
    rates = [f"{epoch} {0.05 / 2**epoch}" for epoch in range(4)]
    assert (tmp_path / "epochs").read_text().splitlines() == rates
    assert weir.read(tmp_path / "run").summary["steps"] == 240
