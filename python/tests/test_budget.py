"""Programs read the run's budget, and schedulers follow it. conformance/ has whole scripts."""

import json
import random
import sys
import warnings
from types import SimpleNamespace

import numpy as np
import pytest

torch = pytest.importorskip("torch")

from sites import SCRIPTS, run_weir
from tiers import full
from torch.optim import lr_scheduler as lr

import weir
from weir._join.local_decisions import warn_of_short_schedule
from weir._join.schedulers import (
    FollowingScheduler,
    check_lengths,
    count_scheduler_calls,
    follow_together,
)
from weir._protocol.budget import RoundBudget
from weir._protocol.notices import UnsupportedError, take_findings

LENGTH = 40
SCHEDULERS = {
    "lambda": lambda o: lr.LambdaLR(o, lambda step: min((step + 1) / 5, 1 - step / LENGTH)),
    "multiplicative": lambda o: lr.MultiplicativeLR(o, lambda _: 0.9),
    "step": lambda o: lr.StepLR(o, 7),
    "multi-step": lambda o: lr.MultiStepLR(o, [3, 20]),
    "linear": lambda o: lr.LinearLR(o, 0.1, total_iters=9),
    "polynomial": lambda o: lr.PolynomialLR(o, LENGTH, 2),
    "cosine": lambda o: lr.CosineAnnealingLR(o, LENGTH),
    "restarts": lambda o: lr.CosineAnnealingWarmRestarts(o, 5, 2),
    "cyclic": lambda o: lr.CyclicLR(o, 0.01, 0.1, 6),
    "one cycle": lambda o: lr.OneCycleLR(o, 0.1, LENGTH),
    "sequential": lambda o: lr.SequentialLR(
        o, [lr.LinearLR(o, 0.1, total_iters=5), lr.CosineAnnealingLR(o, LENGTH - 5)], [5]
    ),
    "chained": lambda o: lr.ChainedScheduler([lr.ConstantLR(o, 0.5, 4), lr.ExponentialLR(o, 0.9)]),
}


def build(kind, rate=0.1):
    optimizer = torch.optim.AdamW([torch.zeros(1, requires_grad=True)], rate)
    return optimizer, SCHEDULERS[kind](optimizer)


def take_step(optimizer, scheduler):
    """Returns the settings with which a plain script takes a step."""
    group = optimizer.param_groups[0]
    settings = float(group["lr"]), group["betas"], float(scheduler.get_last_lr()[0])
    optimizer.step()
    scheduler.step()
    return settings


@pytest.mark.parametrize("kind", SCHEDULERS)
@pytest.mark.parametrize("budget", [17, LENGTH, 333])
def test_a_scheduler_stands_where_its_own_steps_would_take_it(kind, budget):
    plain = build(kind)
    expected = [take_step(*plain) for _ in range(LENGTH)]
    optimizer, scheduler = build(kind)
    rng, spent = random.Random(budget), 0
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        following = FollowingScheduler(scheduler, LENGTH)
        while spent < 1.2 * budget:  # a round may reach beyond the next one's beginning
            round = RoundBudget(budget, spent, pace := rng.choice([1, 2.5, 7]))
            following.begin_round(round)
            optimizer.load_state_dict(optimizer.state_dict())  # as keep does
            for step in range(4):
                following.place(round, step)
                position = min(LENGTH - 1, int(2 * (spent + pace * step)) * LENGTH // (2 * budget))
                assert take_step(optimizer, scheduler) == expected[position]
            spent += rng.randrange(12)


@pytest.mark.parametrize("kind", ["lambda", "cosine", "restarts", "one cycle", "step"])
@pytest.mark.parametrize("rate", [lambda: 0.1, lambda: torch.tensor(0.125)])
def test_a_scheduler_returns_from_the_scripts_own_checkpoint(kind, rate):
    optimizer, scheduler = build(kind, rate())
    expected = [take_step(optimizer, scheduler) for _ in range(30)]
    following = FollowingScheduler(scheduler, LENGTH)
    for step in (12, 0, 29):
        following.place(RoundBudget(LENGTH), step)
        assert take_step(optimizer, scheduler) == expected[step]


@pytest.mark.parametrize("kind", SCHEDULERS)
def test_an_edited_rate_outlasts_a_restored_state(kind):
    def build_with(rate):
        optimizer = torch.optim.AdamW([torch.zeros(1, requires_grad=True)], rate)
        if kind == "one cycle":  # it ignores the optimiser's rate
            return optimizer, lr.OneCycleLR(optimizer, rate, LENGTH)
        return optimizer, SCHEDULERS[kind](optimizer)

    old, plain, edited = build_with(0.1), build_with(0.02), build_with(0.02)
    expected = [take_step(*plain) for _ in range(LENGTH)]
    for _ in range(9):
        take_step(*old)
    following = FollowingScheduler(edited[1], LENGTH)
    for item, saved in zip(edited, old, strict=True):
        item.load_state_dict(saved.state_dict())  # as keep does
    for step in range(9, LENGTH):
        following.place(RoundBudget(LENGTH), step)
        assert take_step(*edited) == expected[step]


def test_what_cannot_follow_is_named():
    optimizer, sequential = build("sequential")
    with pytest.raises(UnsupportedError, match="ReduceLROnPlateau depends on a metric"):
        FollowingScheduler(lr.ReduceLROnPlateau(optimizer), 9)
    with pytest.raises(UnsupportedError, match=r"AdamW is no torch\.optim\.lr_scheduler"):
        FollowingScheduler(optimizer, 9)
    take_step(optimizer, sequential)
    with pytest.raises(UnsupportedError, match="SequentialLR has already stepped"):
        FollowingScheduler(sequential, 9)
    with pytest.raises(UnsupportedError, match=r"follow_budget=\{scheduler: 1000\}"):
        check_lengths(True)
    with pytest.raises(UnsupportedError, match=r"SequentialLR has 0\.5 steps"):
        check_lengths({sequential: 0.5})


@pytest.mark.parametrize("stop, expected", [({"steps": 8}, [0, 1, 2, 3, 4, 5, 6, 7]), ({}, None)])
def test_a_trainer_reads_the_share_of_each_step(tmp_path, stop, expected):
    shares = []

    class Counter(weir.Trainer):
        def start(self):
            return {"x": np.zeros(1)}

        def work(self, client, model, round):
            shares.extend(map(round.progress, range(round.steps)))
            return {"x": model["x"] + 1}, weir.Report(1, 1, round.steps)

        def evaluate(self, model):
            return {"loss": 1}

    config = {"clients": {"count": 1}, "local": {"steps": 4}, "stop": {"versions": 2} | stop}
    (tmp_path / "t.yaml").write_text(json.dumps(config | {"aggregate": {"kind": "fedavg"}}))
    weir.simulate(Counter, tmp_path / "t.yaml", out=tmp_path / "run")
    assert shares[:8] == ([step / 8 for step in expected] if expected else [None] * 8)


def train(folder, *changes, status=0, **args):
    command = [sys.executable, str(SCRIPTS / "follows_budget.py")]
    config = {
        "problem": {"kind": "program", "command": command, "isolate": True, "args": args},
        "clients": {"count": 1, "concurrency": 1},
        "local": {"steps": 4},
        "aggregate": {"kind": "fedavg"},
        "stop": {"steps": 20},
    }
    folder.mkdir(exist_ok=True)
    (folder / "t.yaml").write_text(json.dumps(config))
    ended = run_weir(folder, "sim", "t.yaml", "--out=run", *(f"--set={c}" for c in changes))
    assert ended.returncode == status, ended.stderr
    return ended.stderr


def read_rates(folder, client=0):
    """Returns the rate of each step's last attempt."""
    lines = (folder / f"run/trainers/{client}.files/rates").read_text().splitlines()
    return list(dict(map(json.loads, lines)).values())


@full
@pytest.mark.parametrize(
    "changes, args",
    [
        pytest.param([], {"keep": False}, marks=full),
        pytest.param([], {"keep": False, "crash": 9}, marks=full),
        (["local.overlap=2"], {"keep": True, "crash": 9}),
    ],
)
def test_one_client_takes_each_step_of_a_stretched_schedule(tmp_path, changes, args):
    train(tmp_path, *changes, **args)
    rates = read_rates(tmp_path)
    expected = [1 - step // 2 / 10 for step in range(20)]
    if args == {"keep": False, "crash": 9}:  # the new process counts from 0, and begins at step 8
        expected = expected[8:]
    assert rates[: len(expected)] == pytest.approx(expected)


@full
@pytest.mark.parametrize("follow, rate", [(True, 0.5 * 0.6), (False, 0.2)])
def test_an_edited_rate_applies_or_is_named(tmp_path, follow, rate):
    said = train(tmp_path, keep=True, crash=9, rate_after_crash=0.5, follow=follow)
    assert read_rates(tmp_path)[8] == pytest.approx(rate)
    assert ("keep has restored the old one" in said) != follow


@full
def test_short_rounds_are_taken_and_reported(tmp_path):
    changes = "clients={count: 3, concurrency: 3, durations: [1, 1, 6]}", "stop.steps=60"
    train(tmp_path, *changes, "local.shorten_slow_rounds=true", keep=True)
    updates = weir.read(tmp_path / "run").updates()
    slow = updates["steps"][updates["client"] == 2]
    assert slow[-1] == 1 and len(read_rates(tmp_path, 2)) >= slow.sum()


@full
def test_the_setting_needs_a_budget(tmp_path):
    said = train(tmp_path, "stop={steps: 0, versions: 3}", status=1)
    assert "follow_budget needs a budget: set stop.steps" in said


def build_pair():
    optimizer, warm_up = build("linear")
    return optimizer, warm_up, lr.CosineAnnealingLR(optimizer, LENGTH // 10)


def test_the_schedulers_of_an_optimiser_follow_together():
    optimizer, warm_up, decay = build_pair()
    expected = []
    for step in range(1, LENGTH + 1):
        expected.append(take_step(optimizer, warm_up)[0])
        if step % 10 == 0:
            decay.step()
    optimizer, warm_up, decay = build_pair()
    (following,) = follow_together({decay: LENGTH // 10, warm_up: LENGTH})
    for step in (3, 4, 25, 9, 10, 39):
        following.check_own_calls()
        following.place(RoundBudget(LENGTH), step)
        assert take_step(optimizer, warm_up)[0] == expected[step]
    assert not take_findings()


def test_a_scheduler_that_does_not_follow_is_refused():
    optimizer, warm_up, decay = build_pair()
    following = FollowingScheduler(warm_up, LENGTH)
    take_step(optimizer, warm_up)
    decay.step()
    following.check_own_calls()
    with pytest.raises(UnsupportedError, match="something else changes the learning rate"):
        following.place(RoundBudget(LENGTH), 1)


def test_a_script_may_load_its_optimiser_without_its_scheduler():
    optimizer, warm_up = build("linear")
    rates = [take_step(optimizer, warm_up)[0] for _ in range(3)]
    restarted, warm_up = build("linear")
    following = FollowingScheduler(warm_up, LENGTH)
    restarted.load_state_dict(optimizer.state_dict())
    following.check_own_calls()
    following.place(RoundBudget(LENGTH), 1)
    assert take_step(restarted, warm_up)[0] == rates[1]


@pytest.mark.parametrize("accumulated, frequency", [(1, 1), (1, 4), (2, 3), (3, 2), (3, 5), (4, 2)])
def test_lightning_counts_a_frequency_in_batches(accumulated, frequency):
    trainer = SimpleNamespace(num_training_batches=10, accumulate_grad_batches=accumulated)
    count = count_scheduler_calls(trainer, SimpleNamespace(interval="step", frequency=frequency))
    stepped = [batch for batch in range(1, 11) if batch % accumulated == 0 or batch == 10] * 3
    calls = [batch % frequency == 0 for batch in stepped]
    assert list(map(count, range(len(calls)))) == [sum(calls[:n]) for n in range(len(calls))]


@pytest.mark.parametrize(
    "kind, budget, clients, is_named",
    [
        ("linear", 4 * LENGTH, 4, True),
        ("linear", 2 * LENGTH, 4, False),  # the budget for data that all clients share
        ("linear", 4 * LENGTH, 1, False),
        ("cosine", 4 * LENGTH, 4, False),
        ("one cycle", 4 * LENGTH, 4, False),
    ],
)
def test_a_warm_up_in_the_schedule_of_a_shard_is_named(kind, budget, clients, is_named):
    warn_of_short_schedule([FollowingScheduler(build(kind)[1], LENGTH)], budget, clients)
    assert ["takes 25% of the run" in f["text"] for f in take_findings()] == [True] * is_named
