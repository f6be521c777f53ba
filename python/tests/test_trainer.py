"""Report and Client serve programs written for either release."""

import copy
import dataclasses
import pickle

import numpy as np
import pytest

import weir
from weir.testing import _Process


def test_a_report_is_a_tuple_of_four():
    report = weir.Report(1.0, 2, accuracy=0.5)
    loss, samples, steps, rms = report
    assert (loss, samples, steps, rms) == (1.0, 2, 0, 0.0) == report
    assert len({weir.Report(1.0, 2), weir.Report._make([1.0, 2, 0, 0.0])}) == 1
    assert np.mean([report, weir.Report(3.0, 4, 2)], axis=0).tolist() == [2, 3, 1, 0]
    assert weir.Report._fields == ("loss", "samples", "steps", "rms")


def test_a_report_keeps_its_further_figures():
    report = weir.Report(1.0, 2, 3, 4.0, 5.0, {"a": 6}, b=7)
    assert (report.ess, report.metrics) == (5.0, {"a": 6, "b": 7})
    six = (1.0, 2, 3, 4.0, 5.0, {"a": 6, "b": 7})
    copies = [pickle.loads(pickle.dumps(report)), copy.deepcopy(report), weir.Report._make(six)]
    assert all(c == report for c in [*copies, weir.Report(**report._asdict())])
    assert report._replace(loss=0.0).metrics == report.metrics
    assert report._replace(ess=1.0) != report
    assert repr(weir.Report(1.0, 2)).endswith("rms=0.0, ess=0.0, metrics={})")
    with pytest.raises(ValueError, match="lss"):
        report._replace(lss=1)


def test_a_client_is_a_dataclass():
    client = weir.Client(0, {"n": 1})
    assert client and str(client) == "Client(id=0, state={'n': 1})"
    assert dataclasses.asdict(client) == {"id": 0, "state": {"n": 1}}
    assert dataclasses.replace(client, state={}) == weir.Client(id=0) != client
    assert pickle.loads(pickle.dumps(client)) == client


def test_a_client_is_a_number():
    client = weir.Client(1, {"n": 1})
    assert client == 1 and client != 2 and "ab"[client] == {1: "b"}[client] == "b"
    assert f"{client}-{client:02d}" == "1-01" and type(client.id) is int


def test_trainers_name_files_and_key_caches_by_the_client():
    seen = {}

    class Caches(weir.Trainer):
        def start(self):
            return {"x": np.zeros(2)}

        def work(self, client, x, round):
            client.state["x"] = x["x"] + round.number
            seen.setdefault(client, []).append((str(client), bool(client)))
            return x, weir.Report(1, 1)

        def validate(self, client, x):
            seen[client].append((str(client), bool(client)))
            return {"loss": 1}, 1

    process = _Process(Caches, weir.Run(2, seed=1, args={}, local={"epochs": 1}))
    process.work(0, process.work(0).state)
    process.worker.validate(process.slot, 0)
    assert seen == {0: [("0", True), ("0", True), ("0", False)]}


@pytest.mark.parametrize(
    "epochs, steps, batch, sizes",
    [
        (1, 0, 4, [4, 4, 2]),
        (1.5, 0, 4, [4, 4, 2, 4, 1]),
        (0, 4, 4, [4, 4, 2, 4]),
        (2, 0, 0, [10, 10]),
    ],
)
def test_a_rounds_batches_follow_the_config(epochs, steps, batch, sizes):
    def make_round():
        return weir.Round(0, 1, 0, 7, epochs, {"batch": batch}, steps)

    got = list(make_round().batches(np.arange(10, 20)))
    assert [len(b) for b in got] == sizes
    first_epoch = weir.batches(np.arange(10, 20), batch or 10, make_round().rng)
    assert np.array_equal(np.concatenate(got)[:10], np.concatenate(list(first_epoch)))
    assert not list(make_round().batches(0))
