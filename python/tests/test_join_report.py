"""A joined script reports what a Trainer can, and hears of the keys that it ignores."""

import subprocess
import sys

import pytest
from tiers import full

import weir
from weir.running import binary

pytest.importorskip("torch")

SCRIPT = """
import torch
import weir

run = weir.join()
model = torch.nn.Linear(2, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=run.local["lr"])
run.attach(model, optimizer)
while not run.over:
    loss = model(torch.ones(4, 2)).square().mean()
    run.log(loss, 4)
    run.report(ess=3)
    run.report(accuracy=0.25)
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()
"""


@full
def test_report_and_unread_key(tmp_path):
    (tmp_path / "train.py").write_text(SCRIPT)
    (tmp_path / "run.yaml").write_text(f"""
problem: {{kind: program, command: ["{sys.executable}", train.py], isolate: true}}
clients: {{count: 1}}
local: {{lr: 0.01, steps: 2, batch: 4}}
staleness: {{kind: ess}}
stop: {{versions: 3}}
""")
    command = [binary(), "sim", "run.yaml", "--quiet", "--out", "run"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    assert "weir: local.batch: set in the config, but not read" in done.stderr
    assert "no effective sample size" not in done.stderr
    assert list(weir.read(tmp_path / "run").updates()["round_accuracy"]) == [0.25] * 3


@full
def test_an_error_in_attach_reaches_the_terminal(tmp_path):
    script = SCRIPT.replace("optimizer)", 'optimizer, evaluate=dict, metrics=["acc"])')
    (tmp_path / "train.py").write_text(script)
    (tmp_path / "run.yaml").write_text(f"""
problem: {{kind: program, command: ["{sys.executable}", train.py], isolate: true}}
clients: {{count: 1}}
local: {{steps: 2}}
stop: {{versions: 3}}
""")
    command = [binary(), "sim", "run.yaml", "--quiet"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120)
    assert done.returncode != 0
    assert "metrics is ['acc']: must be a dict" in done.stderr
    assert "AttributeError" not in done.stderr
