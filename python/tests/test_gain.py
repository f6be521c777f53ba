"""The raised learning rate and the timing of steps, in scripts under outer.kind gain."""

import json
import sys
from contextlib import ExitStack

import pytest

torch = pytest.importorskip("torch")

from sites import run_weir
from tiers import full

import weir
from weir._prepare import step_timer
from weir._prepare.moments import Moments
from weir._prepare.rate_factor import PRIVATE_FIELDS, RateFactor, can_raise_rate


@pytest.mark.parametrize("form", ["plain", "closure", "named"])
def test_only_the_step_sees_the_raised_rate(form):
    weight, seen = torch.zeros(1, requires_grad=True), []
    optimizer = torch.optim.Adam([weight], 0.5, betas=(0.0, 0.0), eps=0.0)  # steps of its rate
    assert all(hasattr(optimizer, name) for name in PRIVATE_FIELDS)

    def note_rate(*_):
        seen.append(optimizer.param_groups[0]["lr"])

    optimizer.register_step_post_hook(note_rate)
    with ExitStack() as hooks:
        factor = RateFactor([optimizer], hooks)
        optimizer.register_step_pre_hook(note_rate)
        factor.begin_round(3.0)
        weight.grad = torch.ones(1)
        optimizer.step(
            *[note_rate] * (form == "closure"), **{"closure": note_rate} if form == "named" else {}
        )
    assert weight.item() == -1.5 and set(seen) == {0.5} and len(seen) == 2 + (form != "plain")
    optimizer.step()
    assert weight.item() == -2


def test_an_optimiser_without_a_usual_rate_keeps_it():
    weights = [torch.zeros(1, requires_grad=True)]
    adaptive = torch.optim.SGD(weights, 1)
    adaptive.param_groups[0]["lr"] = None
    assert can_raise_rate(torch.optim.AdamW(weights))
    assert not any(map(can_raise_rate, (adaptive, torch.optim.Rprop(weights))))
    assert not can_raise_rate(torch.optim.SGD(weights, 0.1, momentum=0.9))


@pytest.mark.parametrize("name", ["Adam", "SGD"])
def test_a_spike_leaves_the_optimiser_with_its_round(name):
    weight = torch.zeros(4, requires_grad=True)
    options = {"momentum": 0.9} if name == "SGD" else {}
    optimizer = getattr(torch.optim, name)([weight], 0.1, **options)
    moments = Moments([optimizer])

    def take_steps(gradient, count):
        before = weight.detach().clone()
        for _ in range(count):
            weight.grad = torch.full((4,), gradient)
            optimizer.step()
        return (before - weight).mean().item(), moments.measure()

    usual, calm = take_steps(1.0, 20)
    _, spike = take_steps(1e4, 1)
    assert spike > 1000 * calm if name == "Adam" else spike is None
    moments.forget_last_round()
    assert take_steps(1.0, 20)[0] == pytest.approx(usual, rel=0.5)


def test_a_compilation_does_not_spoil_the_time_of_a_step(monkeypatch):
    now = 0.0
    monkeypatch.setattr(step_timer.time, "monotonic", lambda: now)
    timer = step_timer.StepTimer(torch.nn.Linear(1, 1))
    for seconds, expected in (([5], 5), ([0.05, 5, 0.05, 0.05], 0.05), ([1] + [0.2] * 99, 0.2)):
        timer.begin_round()
        for step in seconds:
            now += step
            timer.count_step(1)
        assert timer.end_round(len(seconds)) == pytest.approx(expected)


SCRIPT = """
import torch, weir
model = torch.nn.Linear(200, 1, bias=False)
optimizer = torch.optim.{optimizer}(model.parameters(), 0.001)
for step in weir.prepare(model, optimizer).range(400):
    optimizer.zero_grad()
    model(torch.randn(200)).sum().backward()  # the gradients are pure noise
    optimizer.step()
"""


@pytest.mark.parametrize(
    "optimizer, setting, is_raised",
    [
        ("Adam", "seed=1", True),
        ("SGD", "seed=1", False),
        pytest.param("Adam", "outer.raise_rate=false", False, marks=full),
        pytest.param("Rprop", "seed=1", False, marks=full),
    ],
)
def test_weir_run_measures_its_gain_and_says_it(tmp_path, optimizer, setting, is_raised):
    (tmp_path / "t.py").write_text(SCRIPT.format(optimizer=optimizer))
    settings = [f"--set={x}" for x in (setting, "clients.link.latency=0s")]
    ended = run_weir(tmp_path, "run", "--simulate=1,1", *settings, "--", sys.executable, "t.py")
    assert ended.returncode == 0, ended.stderr
    assert ("learning rate raised" in ended.stderr) == (setting != "outer.raise_rate=false")
    summary = weir.read(tmp_path / "runs/t-1").summary
    assert (summary["versions"] > 40) == is_raised, json.dumps(summary["gain"])
    assert 1.5 < summary["gain"]["speed_up"] <= 2 and "the links have no limit" in ended.stderr
    for text in (ended.stdout, (tmp_path / "runs/t-1/report.html").read_text()):
        assert "an estimated 1." in text and "more machines would probably pay" in text
