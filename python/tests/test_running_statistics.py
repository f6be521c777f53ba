"""BatchNorm's running statistics on a prepared script's timeline."""

import json
import sys

import pytest

torch = pytest.importorskip("torch")

from sites import run_weir

import weir
from weir._prepare.running_statistics import RunningStatistics

BATCH = torch.tensor([[3.0], [3.2]])

# All batches are equal, so the mean shows for how many steps the layer has forgotten its zero.
SCRIPT = """
import torch, weir
model = torch.nn.BatchNorm1d(1, momentum=0.01)
optimizer = torch.optim.SGD(model.parameters(), 0.01)
loader = weir.prepare(model, optimizer, range(50))
for epoch in loader.epochs(2):
    for _ in loader:
        optimizer.zero_grad()
        (model(torch.tensor([[0.0], [2.0]])) - torch.randn(2, 1)).square().mean().backward()
        optimizer.step()
    loader.report(val_loss=1.0)
"""


def simulate_mean(folder, *, is_asynchronous):
    (folder / "t.py").write_text(SCRIPT)
    problem = {"kind": "program", "command": [sys.executable, "t.py"], "prepared": True}
    speed = {"kind": "listed", "unit": "1s", "times": [1, 1, 2]}
    config = {
        "problem": problem | {"asynchronous": is_asynchronous},
        "outer": {"kind": "gain" if is_asynchronous else "pooled"},
        "clients": {"count": 3, "speed": speed, "link": {"latency": "2ms"}},
    }
    (folder / "run.yaml").write_text(json.dumps(config))
    ended = run_weir(folder, "sim", "run.yaml", "--out=run")
    assert ended.returncode == 0, ended.stderr
    return float(weir.read(folder / "run").state_dict("final")["running_mean"])


@pytest.mark.parametrize("is_asynchronous", [True, False])
def test_a_run_ends_with_the_statistics_of_the_script_alone(tmp_path, is_asynchronous):
    mean = simulate_mean(tmp_path, is_asynchronous=is_asynchronous)
    assert mean == pytest.approx(1 - 0.99**100, abs=0.01)


def train(layer, steps, factor, change=lambda layer: None):
    statistics = RunningStatistics(layer)
    statistics.begin_round()
    for _ in range(steps):
        layer(BATCH)
    change(layer)
    statistics.extrapolate_to_timeline(factor)
    return [float(layer.running_mean), float(layer.running_var)]


@pytest.mark.parametrize("momentum", [0.001, 0.1, 0.9, 1.0, None])
@pytest.mark.parametrize(("steps", "factor"), [(0, 3), (1, 40), (4, 2.5), (300, 2)])
def test_few_steps_stand_for_many(momentum, steps, factor):
    alone = train(torch.nn.BatchNorm1d(1, momentum=momentum), int(steps * factor), 1)
    shared = train(torch.nn.BatchNorm1d(1, momentum=momentum), steps, factor)
    assert shared == pytest.approx(alone, rel=1e-3)


@pytest.mark.parametrize("change", [torch.nn.Module.eval, torch.nn.BatchNorm1d.reset_running_stats])
def test_a_layer_that_the_script_has_stopped_or_reset_stays_as_it_is(change):
    layers = torch.nn.BatchNorm1d(1), torch.nn.BatchNorm1d(1)
    assert train(layers[0], 2, 3, change) == train(layers[1], 2, 1, change)
