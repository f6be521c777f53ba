"""A script that owns its learning rate follows a new local.lr, and keeps its optimiser's state."""

import json
import sys

import pytest

pytest.importorskip("torch")

from sites import run_weir
from tiers import full

import weir

SCRIPT = """
import torch, weir
model = torch.nn.Linear(1, 1, bias=False)
torch.nn.init.ones_(model.weight)
optimizer = torch.optim.SGD(model.parameters(), lr=0.02, momentum=0.5)
run = weir.join()
run.attach(model, optimizer, keep=[])
while not run.over:
    optimizer.zero_grad()
    loss = model.weight.square().sum() / 2
    loss.backward()
    optimizer.step()
    run.step()
"""


@full
@pytest.mark.parametrize("command", ["sim", "up"])
def test_a_script_with_its_own_rate_equals_a_loop_by_hand(tmp_path, command):
    config = {
        "problem": {"kind": "program", "command": [sys.executable, "t.py"], "isolate": True},
        "clients": {"count": 1},
        "local": {"steps": 2},
        "aggregate": {"kind": "fedavg"},
        "stop": {"versions": 3},
    }
    (tmp_path / "t.py").write_text(SCRIPT)
    (tmp_path / "t.yaml").write_text(json.dumps(config))
    later = "--resume=run", "--set=stop.versions=5", "--set=local.lr=0.01"
    for args in ("t.yaml", "--out=run"), later:
        ended = run_weir(tmp_path, command, *args)
        assert ended.returncode == 0, ended.stderr
    assert "multiplied by 0.2," in ended.stderr and "unused" not in ended.stderr
    x, momentum = 1.0, 0.0
    for rate in [0.02] * 6 + [0.004] * 4:
        momentum = 0.5 * momentum + x
        x -= rate * momentum
    assert weir.read(tmp_path / "run").model()["weight"].item() == pytest.approx(x, abs=1e-6)
