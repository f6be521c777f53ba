"""The times that a machine of a script for torchrun reports, on a clock that the test moves."""

import random
from types import SimpleNamespace

import pytest

from weir._ddp import round_timer


@pytest.fixture
def time_round(monkeypatch):
    clock = SimpleNamespace(now=0.0, monotonic=lambda: clock.now)
    monkeypatch.setattr(round_timer, "time", clock)
    timer = round_timer.RoundTimer()

    def run(early, late):
        for index, seconds in enumerate([*early, *late]):
            clock.now += seconds
            with timer.end_step(is_early=index < len(early)):
                pass
        return timer.end_round(len(early) + len(late))[1]

    return run


def test_the_delay_of_early_steps_counts_as_the_exchange(time_round):
    time_round([], [0.5] * 4)
    for _ in range(3):
        metrics = time_round([0.75, 1.0], [0.5, 0.5])
    assert metrics == {"step_seconds": 0.5, "exchange_seconds": 0.75, "validation_seconds": 0}


def test_one_stall_does_not_count(time_round):
    time_round([0.5, 0.5], [0.5, 0.5])
    metrics = time_round([0.5, 30], [0.5, 0.5])
    assert metrics == {"step_seconds": 0.5, "exchange_seconds": 0, "validation_seconds": 29.5}


def test_uneven_steps_do_not_lengthen_the_rounds(time_round):
    """The leader lengthens a round whose exchange takes over a tenth of its steps."""
    draws = random.Random(1)
    steps = [[draws.uniform(0.5, 1.5) for _ in range(16)] for _ in range(100)]
    exchanges = [time_round(each[:8], each[8:])["exchange_seconds"] for each in steps]
    assert sum(seconds > 1.6 for seconds in exchanges) <= 5
