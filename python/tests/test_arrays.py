"""Trainers with start(): models that are dicts of arrays."""

import re

import numpy as np
import pytest
from admm import Share
from warned import list_texts

import weir
from weir._protocol import state_codec
from weir._protocol.array_model import match_statistics, read_statistics
from weir._protocol.notices import UnsupportedError


class Mean(weir.Trainer):
    """Moves the model to the client's number."""

    def start(self):
        return {"a": np.zeros((2, 3)), "b": np.ones(5)}

    def work(self, client, x, round):
        client.state["seen"] = x["b"]
        return {k: v + client.id for k, v in x.items()}, weir.Report(loss=1, samples=1)

    def evaluate(self, x):
        return {"loss": x["b"].mean()}


def test_description(serve):
    host = serve(Mean())
    assert host.model["dim"] == 16 + 5
    assert host.model["samples"] == 1 and host.model["unweighted"]
    assert host.model["metrics"] == [{"name": "loss", "larger": False}]
    assert [(t["name"], t["shape"], t["at"]) for t in host.model["tensors"]] == [
        ("a", [2, 3], 0),
        ("b", [5], 16),
    ]


def test_state_holds_what_the_client_saw(serve):
    host = serve(Mean())
    host.send(op="start", slot=1)
    host.receive("started")
    host.work(client=2, slot=1)
    host.receive("done")
    np.testing.assert_array_equal(host.slots[1], [2] * 6 + [0] * 10 + [3] * 5)
    assert state_codec.decode(bytearray(host.state))["seen"].tolist() == [1] * 5


def test_admm_converges(serve):
    host = serve(Share(), clients=5)
    x, states = host.slots[0], [b""] * 5
    residuals = []
    for number in range(1, 60):
        z, total = x.copy(), 0
        for client in range(5):
            x[:] = z
            host.work(client, state=states[client], number=number)
            host.receive("done")
            states[client], total = host.state, total + x
        x[:] = total / 5
        host.send(op="evaluate", slot=0)
        residuals.append(host.receive("measured")["metrics"]["residual"])
    assert residuals[-1] < 1e-3 * residuals[0]


def returns(answer):
    class Wrong(Mean):
        def work(self, client, x, round):
            return answer

    return Wrong


REPORT = weir.Report(1, 1)
GOOD = {"a": np.zeros((2, 3)), "b": np.zeros(5)}


@pytest.mark.parametrize(
    "answer, says",
    [
        (None, "work returned no pair: return the new model and a weir.Report"),
        ((GOOD, 1.0), r"work returned 1.0: return weir.Report\(loss=..., samples=...\)"),
        (({"a": 1}, REPORT), r"work returned the tensors \['a'\]: the model has \['a', 'b'\]"),
        (
            (GOOD | {"b": np.zeros(4)}, REPORT),
            r"work returned 'b' with the shape \(4,\): it has \(5,\)",
        ),
    ],
)
def test_wrong_answers(serve, answer, says):
    host = serve(returns(answer)())
    host.work(client=1)
    with pytest.raises(AssertionError, match=says):
        host.receive("done")


def test_a_loss_that_is_no_number_is_for_weir_to_judge(serve):
    host = serve(returns((GOOD, weir.Report(float("nan"), 1)))())
    host.work(client=1)
    assert host.receive("done")["loss"] is None


def test_no_parameters(serve):
    class Empty(Mean):
        def start(self):
            return {}

    with pytest.raises(AssertionError, match="the model has no parameters that are trained"):
        serve(Empty())


def test_no_model(serve):
    with pytest.raises(
        AssertionError, match=r"set self\.model to a torch module in setup, or define start\(\)"
    ):
        serve(weir.Trainer())


def test_own_errors_have_a_traceback(serve):
    class Broken(Mean):
        def work(self, client, x, round):
            raise KeyError("missing")

    host = serve(Broken())
    host.work(client=1)
    answer = host.receive("failed")
    assert re.fullmatch(r"test_arrays\.py:\d+: KeyError: 'missing'", answer["error"])
    assert answer["traceback"].splitlines()[1].endswith("in work")


def test_batches():
    parts = list(weir.batches(np.arange(10, 17), 3, np.random.default_rng(1)))
    assert [len(p) for p in parts] == [3, 3, 1]
    assert sorted(np.concatenate(parts)) == list(range(10, 17))


class Normalised(Mean):
    statistics = ("bn.*",)

    def start(self):
        return {"bn.var": np.ones(2, np.float16), "w": np.zeros(3), "bn.mean": np.zeros(2)}

    def work(self, client, x, round):
        assert list(x) == ["bn.var", "w", "bn.mean"]
        return {**x, "bn.var": np.zeros(2, np.float16)}, weir.Report(loss=1, samples=1)


def test_statistics_follow_the_parameters(serve):
    tensors = serve(Normalised()).model["tensors"]
    assert [(t["name"], t["role"], t["at"]) for t in tensors] == [
        ("w", "param", 0),
        ("bn.var", "mean", 16),
        ("bn.mean", "mean", 32),
    ]


def test_rounding_makes_no_variance_negative(serve):
    host = serve(Normalised())
    host.slots[0][16:18] = 0.9999  # 1 in float16
    host.work(client=0)
    host.receive("done")
    assert host.slots[0][16:18].tolist() == [0, 0]


def test_match_statistics():
    names = ["w", "var[0]", "bn.mean"]
    assert match_statistics(["var[0]", "*.mean"], names) == {"var[0]", "bn.mean"}
    assert match_statistics("bn.*", names) == {"bn.mean"}
    assert match_statistics({"rounds": 3}, names) == set()
    with pytest.raises(ValueError, match=r"'norm' matches no tensor.*w, var"):
        match_statistics(["norm"], names)


@pytest.mark.parametrize("start, warns", [(1.7e9, True), (1.7, False)])
def test_float64_that_float32_cannot_carry_is_named(serve, start, warns):
    class Intercept(Mean):
        def start(self):
            return {"b": np.array([start])}

        def work(self, client, x, round):
            return {"b": x["b"] + 20.1}, REPORT

    host = serve(Intercept())
    host.slots[0][:] = start
    host.work(client=0)
    assert ("b is float64" in list_texts(host.receive("done"))) == warns


def test_a_trainers_own_attribute_statistics_marks_nothing(serve):
    host = serve(type("Own", (Normalised,), {"statistics": ["mean", "std"]})(), rules=3)
    assert {t["role"] for t in host.model["tensors"]} == {"param"}


def test_statistics_that_match_no_tensor_are_refused():
    trainer = type("Own", (Normalised,), {"statistics": ["mean", "std"]})()
    with pytest.raises(UnsupportedError, match="'mean' matches no tensor"):
        read_statistics(trainer, ["weight"], 5)


def test_client_0_is_true_and_a_report_has_four_fields(serve):
    seen = []

    class Reads(Mean):
        def work(self, client, model, round):
            report = weir.Report(1.0, 1, ess=2.0)
            seen.append((bool(client), len(report), client == 0, report.ess))
            return model, report

    host = serve(Reads())
    host.work(client=0)
    host.receive("done")
    assert seen == [(True, 4, True, 2.0)]
