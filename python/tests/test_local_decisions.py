"""Findings for a joined script's habits, and the loading of a partly frozen model."""

import json
import sys
from types import SimpleNamespace

import pytest

torch = pytest.importorskip("torch")

from sites import run_weir
from tiers import full

import weir
from weir._join.local_decisions import refuse_early_stopping
from weir._protocol.notices import UnsupportedError, take_findings
from weir._round.skipped_steps import SkippedSteps


def test_early_stopping_is_refused_if_it_would_take_one_of_several_clients_out():
    def check(stopper, clients=2, is_over=False):
        refuse_early_stopping([SimpleNamespace(), stopper], clients, is_over=is_over)

    kind = type("Patience", (type("EarlyStoppingCallback", (), {}),), {})
    check(kind(), clients=1)
    check(kind(), is_over=True)
    check(weir.per_machine(kind()))
    with pytest.raises(UnsupportedError, match=r"Patience .* set stop\.patience"):
        check(kind())


@pytest.mark.parametrize("loss, is_named", [(float("nan"), True), (1.0, False)])
def test_batches_without_a_step_are_named_if_their_loss_is_not_finite(loss, is_named):
    sent = []
    skipped = SkippedSteps(0, lambda: sent.extend(take_findings()))
    for _ in range(500):
        skipped.record_loss(torch.tensor(loss))
    assert [finding["kind"] for finding in sent] == ["steps_skipped"] * is_named


SCRIPT = """
import copy, torch, weir
run = weir.join()
torch.manual_seed(0)
model = torch.nn.Sequential(torch.nn.Linear(4, 4).requires_grad_(False), torch.nn.Linear(4, 1))
optimizer = torch.optim.SGD(model[1].parameters(), 0.1)
scaler = torch.amp.GradScaler("cpu", 2.0**100)
run.attach(model, optimizer)
own, batches = copy.deepcopy(model.state_dict()), 0
while not run.over:
    overflow = float("inf") if (batches := batches + 1) <= 60 else 1
    optimizer.zero_grad()
    scaler.scale(model(torch.ones(4)).square().sum() * overflow).backward()
    scaler.step(optimizer)
    scaler.update()
torch.save(model.state_dict(), run.folder / "final.pt")
model.load_state_dict(own)
"""


def simulate(folder, script):
    (folder / "t.py").write_text(script)
    config = {
        "problem": {"kind": "program", "command": [sys.executable, "t.py"], "isolate": True},
        "clients": {"count": 2},
        "local": {"steps": 2},
        "stop": {"versions": 2},
    }
    (folder / "t.yaml").write_text(json.dumps(config))
    return run_weir(folder, "sim", "t.yaml", "--out=run")


SAVES_BEST = """
import torch, weir
run = weir.join()
model, path = torch.nn.Linear(4, 1), run.folder / "best.pt"
optimizer = torch.optim.SGD(model.parameters(), 0.1)
run.attach(model, optimizer, keep=[])
while not run.over:
    optimizer.zero_grad()
    model(torch.ones(4)).square().sum().backward()
    optimizer.step()
    run.step()
    if not path.exists():
        torch.save(model.state_dict(), path)
model.load_state_dict(torch.load(path))
"""


@pytest.mark.parametrize("is_meant", [False, pytest.param(True, marks=full)])
def test_a_script_that_ends_with_its_own_checkpoint_fails_the_run(tmp_path, is_meant):
    ended = simulate(tmp_path, SAVES_BEST + "weir.per_machine(model)" * is_meant)
    assert ended.returncode == (not is_meant), ended.stderr
    assert ("replaced the final global model" in ended.stderr) != is_meant
    assert weir.read(tmp_path / "run").model()


def test_a_script_with_frozen_layers_skipped_steps_and_a_checkpoint_of_its_own(tmp_path):
    ended = simulate(tmp_path, SCRIPT)
    assert ended.returncode == 0, ended.stderr
    said = [line for line in ended.stderr.splitlines() if line.startswith("weir:")]
    for words in ("GradScaler has skipped 50 steps", "replaced the final global model"):
        assert sum(words in line for line in said) == 1, ended.stderr
    assert 'weir.read("run").load_into(model)' in ended.stdout
    torch.manual_seed(0)
    model = torch.nn.Sequential(torch.nn.Linear(4, 4), torch.nn.Linear(4, 1))
    loaded = weir.read(tmp_path / "run").load_into(model).state_dict()
    final = torch.load(tmp_path / "run/trainers/0.files/final.pt")
    assert all(torch.equal(loaded[name], x) for name, x in final.items())
    model[0].reset_parameters()
    with pytest.raises(ValueError, match=r"frozen tensor 0\.weight has other values"):
        weir.read(tmp_path / "run").load_into(model)
    with pytest.raises(ValueError, match=r"lacks 2 of the run's 2 tensors, such as 1\.bias"):
        weir.read(tmp_path / "run").load_into(torch.nn.Linear(4, 1))
