"""Aggregation rules: what they get, and what they may return."""

import logging
import os

import numpy as np
import pytest

import weir
from weir._protocol import semantics
from weir._protocol.layout import Layout
from weir.rules import Combiner
from weir.running import _memory


def combine(rule, kept=b"", statistics=False, rules=semantics.NEWEST):
    """Calls a rule on two updates of a model with 5 trained numbers, a gap and a statistic."""
    layout = Layout([("a", (2, 2), "param"), ("b", (1,), "param"), ("m", (3,), "mean")], "float64")
    memory, at, dim = _memory(), 4096, layout.dim if statistics else layout.tensors[2].at
    delta = np.arange(2.0 * dim).reshape(2, dim)
    os.pwrite(memory, delta.tobytes(), at)
    report = {"loss": None, "rms": 0, "samples": 3, "steps": 4, "ess": 0}
    updates = {
        "at": at,
        "client": [7, 1],
        "samples": [10, 30],
        "staleness": [0, 2],
        "weight": [0.25, 0.75],
        "report": [report, report],
    }
    if statistics:  # older binaries name no length
        updates["dim"] = dim
    run = weir.Run(clients=9, seed=1, args={}, local={})
    vector = np.ones(layout.dim)
    combiner = Combiner(rule, memory, layout, run, rules)
    try:
        after = combiner.combine(vector, {"updates": updates, "version": 3}, bytearray(kept))
    finally:
        os.close(memory)
    return vector, delta, after


def test_what_a_rule_gets():
    def rule(model, updates, state):
        assert len(updates) == 2 and list(updates.client) == [7, 1] and updates.run.clients == 9
        assert list(updates.samples) == [10, 30] and list(updates.staleness) == [0, 2]
        assert updates.report[0] == weir.Report(loss=None, samples=3, steps=4)
        state["calls"] = state.get("calls", 0) + 1
        state["model"] = model  # as it was, though the slot will hold the next one
        next = model + updates.weight @ updates.delta
        next[updates.part["b"]] = state["calls"]
        return next

    vector, delta, state = combine(rule)
    assert np.array_equal(vector[:4], 1 + 0.25 * delta[0, :4] + 0.75 * delta[1, :4])
    assert not vector[4:8].any() and not vector[9:16].any()  # between the tensors
    assert vector[8] == 1 and np.all(vector[16:] == 1)  # weir averages statistics
    assert combine(rule, state)[0][8] == 2

    def remembers(model, updates, state):
        assert np.all(state["model"] == 1)
        return model

    combine(remembers, state)


def test_a_rule_gets_statistics():
    def largest(model, updates, state):
        assert updates.part["m"] == slice(16, 19)
        return model + updates.delta.max(axis=0)

    vector, delta, _ = combine(largest, statistics=True)
    assert np.array_equal(vector[16:], 1 + delta[1, 16:])
    assert not vector[9:16].any()


def test_a_rule_that_knows_only_the_parameters(capsys):
    def rule(model, updates, state):
        model += 1
        return model + np.full(16, 2.0)

    vector, _, _ = combine(rule, statistics=True)
    assert np.all(vector[:4] == 4) and np.all(vector[16:] == 1)  # weir averages those
    assert "it gets only the parameters" in capsys.readouterr().err
    with pytest.raises(ValueError, match=r"the model is float64 of shape \(19,\)"):
        combine(lambda model, updates, state: model[1:], statistics=True)


@pytest.mark.parametrize(
    ("rule", "message"),
    [
        (lambda model, updates, state: None, r"line \d+\) returned None: return the next model"),
        (lambda model, updates, state: model[1:], r"returned float64 of shape \(15,\): the model"),
        (lambda model, updates, state: model > 0, r"returned bool of shape"),
        (lambda model, updates, state: state.update(f=open) or model, r"state\['f'\] is a"),
    ],
)
def test_mistakes(rule, message):
    with pytest.raises((TypeError, ValueError), match=message):
        combine(rule)


def clip(model, updates, state):
    state["calls"] = state.get("calls", 0) + 1
    norms = np.linalg.norm(updates.delta, axis=1)
    return model + state["calls"] * (updates.weight / norms) @ updates.delta


def test_statistics_do_not_change_what_a_rule_does_to_the_parameters():
    def compute_expected(delta, calls):
        return 1 + calls * (np.array([0.25, 0.75]) / np.linalg.norm(delta, axis=1)) @ delta

    state = b""
    for calls in 1, 2:
        vector, delta, state = combine(clip, state, statistics=True)
        np.testing.assert_allclose(vector[:4], compute_expected(delta[:, :16], calls)[:4])
        np.testing.assert_allclose(vector[16:], compute_expected(delta, calls)[16:])
    vector, delta, _ = combine(clip, statistics=True, rules=4)
    np.testing.assert_allclose(vector[:4], compute_expected(delta, 1)[:4])


@pytest.mark.parametrize(("wanted", "lengths"), [(None, [16, 19]), (True, [19]), (False, [16])])
def test_a_rule_may_state_whether_it_takes_statistics(wanted, lengths, capsys):
    seen = []

    def rule(model, updates, state):
        seen.append(len(model))
        print("called")
        return model

    rule.with_statistics = wanted
    combine(rule, statistics=True)
    assert seen == lengths and capsys.readouterr().out == "called\n"


@pytest.mark.parametrize("wanted", [None, True, False])
def test_a_rule_logs_once_for_each_version(wanted, tmp_path, caplog):
    def rule(model, updates, state):
        with open(tmp_path / "log", "a") as file, (tmp_path / "log").open("ab") as again:
            print("text", file=file, flush=True)
            again.write(b"bytes")
        logging.warning("combined")
        return clip(model, updates, state)

    rule.with_statistics = wanted
    vector, _, _ = combine(rule, statistics=True)
    assert (tmp_path / "log").read_text() == "text\nbytes" and caplog.messages == ["combined"]
    if wanted is None:
        assert np.array_equal(vector, combine(clip, statistics=True)[0])
