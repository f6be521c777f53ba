"""A key of the section local that a program never reads is named; reading changes nothing."""

import copy
import dataclasses
import pickle

import pytest
from warned import take_warnings

from weir import Round
from weir._protocol import notices
from weir._protocol.unread_keys import UnreadKeys

KEYS = ["local.lr", "local.batch", "local.epochs", "local.schedule"]


def make_round():
    return Round(0, 1, 0, 7, 2.0, {"lr": 0.1, "batch": 8, "epochs": 2.0})


@pytest.mark.parametrize(
    ("work", "unread"),
    [
        (lambda r: r.seed, KEYS),
        (lambda r: r.local["lr"], ["local.batch", "local.epochs"]),
        (lambda r: (r.local.get("batch", 1), r.epochs), ["local.lr", "local.schedule"]),
        (lambda r: list(r.batches(20)), ["local.lr", "local.schedule"]),
        (lambda r: dict(**r.local), []),
        (lambda r, lr="batch": r.local[lr], []),
        (dataclasses.asdict, []),
        (vars, []),
    ],
)
def test_unread_keys_are_named(work, unread):
    notices.take_findings()
    watch = UnreadKeys(KEYS)
    work(watch.watch(make_round(), is_round=True))
    watch.end_round()
    assert take_warnings().partition(":")[0] == ", ".join(unread)


@pytest.mark.parametrize(
    "clone",
    [copy.copy, copy.deepcopy, dataclasses.replace, lambda r: pickle.loads(pickle.dumps(r))],
)
def test_a_watched_round_is_an_ordinary_one(clone):
    watch = UnreadKeys(KEYS)
    round = watch.watch(make_round(), is_round=True)
    assert type(round.local) is dict
    assert repr(round) == repr(make_round())
    assert clone(round) == make_round() == round
    watch.end_round()
    assert type(round) is Round


@pytest.mark.parametrize("is_round", [False, True])
def test_a_new_rate_is_named_as_unused_unless_a_round_reads_it(is_round):
    keys = UnreadKeys(["local.lr_changes"])
    assert keys.watch(make_round(), is_round=is_round).local["lr"] == 0.1
    keys.end_round()
    assert ("the new learning rate is unused" in take_warnings()) != is_round
