"""Whatever a trainer does to its torch module, the saved model is the measured one."""

import copy

import numpy as np
import pytest

torch = pytest.importorskip("torch")

from torch import nn
from warned import take_warnings

import weir
from weir._protocol import notices, semantics
from weir._protocol.notices import UnsupportedError
from weir._protocol.trainer_runner import Worker
from weir.testing import assert_pure

X = torch.randn(16, 4, generator=torch.Generator().manual_seed(0)) + 3


class Centre(nn.Module):
    """Assigns its running mean anew."""

    def __init__(self):
        super().__init__()
        self.register_buffer("mean", torch.zeros(4))

    def forward(self, x):
        if self.training:
            self.mean = 0.5 * self.mean + 0.5 * x.mean(0)
        return x - self.mean


def network():
    torch.manual_seed(1)
    frozen = nn.Linear(4, 4).requires_grad_(False)
    model = nn.Sequential(Centre(), frozen, nn.Linear(4, 4), nn.BatchNorm1d(4), nn.Linear(4, 4))
    model[4].weight = model[2].weight
    return model


def step(model, client):
    model.zero_grad()
    loss = model(X.to(next(model.parameters())) * (1 + client)).sub(1).square().mean()
    loss.backward()
    with torch.no_grad():
        for parameter in model.parameters():
            if parameter.grad is not None:
                parameter -= 0.1 * parameter.grad
    return loss.item()


def nothing(self, *_):
    pass


class Habits(weir.Trainer):
    """Trains for one step, with something before and after it."""

    before = after = prepare = measuring = nothing

    def setup(self, run):
        self.model = network()
        self.prepare()

    def work(self, client, round):
        self.before(client, round)
        loss = step(self.model, client.id)
        self.after(client, round)
        return weir.Report(loss, 16)

    def evaluate(self):
        self.measuring()
        return {"loss": self.model(X).square().mean().item()}

    def validate(self, client):
        return self.evaluate(), 16


class Process:
    """A trainer whose rounds alternate between two slots, as weir's do."""

    def __init__(self, rules=semantics.NEWEST, **habits):
        self.trainer = type("Trainer", (Habits,), habits)()
        self.worker = Worker(self.trainer, weir.Run(3, 1, {}, {}), rules)
        self.layout = self.worker.model.layout
        self.vectors = np.zeros((2, self.layout.dim), np.float32)
        self.slots = [self.worker.model.slot(v) for v in self.vectors]
        self.worker.model.start(self.slots[0])
        self.x, self.version = self.vectors[0].copy(), 0

    def work(self, rounds=1):
        for _ in range(rounds):
            slot = self.version % 2
            self.vectors[slot], self.vectors[1 - slot] = self.x, 7
            round = weir.Round(
                self.version % 3, self.version + 1, self.version, self.version, 1, {}
            )
            self.version += 1
            self.report, _ = self.worker.work(self.slots[slot], round, bytearray())
            assert (self.vectors[1 - slot] == 7).all(), "it wrote into a slot that is weir's"
            self.x = self.vectors[slot].copy()
        return self

    def evaluate(self):
        self.vectors[0] = self.x
        return self.worker.evaluate(self.slots[0])["loss"]

    def tensors(self):
        views = zip(self.layout.tensors, self.layout.views(self.x), strict=True)
        return {t.name: torch.tensor(view) for t, view in views}


def replace(make):
    return lambda self, *_: setattr(self, "model", make(self.model))


def assign(self, *_):
    tensors = {name: t.clone() for name, t in self.model.state_dict().items()}
    self.model.load_state_dict(tensors, assign=True)
    self.model[4].weight = self.model[2].weight


def swap(self, *_):
    spare = getattr(self, "spare", None) or copy.deepcopy(self.model)
    spare.load_state_dict(self.model.state_dict())
    self.model, self.spare = spare.train(), self.model


HABITS = {
    "none": {},
    "copies": {"before": replace(copy.deepcopy)},
    "copies afterwards": {"after": replace(copy.deepcopy)},
    "copies to evaluate": {"measuring": replace(copy.deepcopy)},
    "casts": {"before": replace(nn.Module.double)},
    "casts and back": {"before": replace(nn.Module.double), "after": replace(nn.Module.float)},
    "assigns": {"before": assign},
    "assigns its own": {
        "before": lambda self, *_: self.model.load_state_dict(self.model.state_dict(), assign=True),
    },
    "swaps two models": {"before": swap},
    "wraps": {"before": replace(lambda m: m if hasattr(m, "module") else nn.DataParallel(m))},
    "replaces a layer": {
        "before": lambda self, *_: self.model.__setitem__(3, copy.deepcopy(self.model[3]))
    },
}


@pytest.mark.parametrize("habit", HABITS)
def test_habits_give_the_model_of_a_plain_loop(habit):
    process, expected = Process(**HABITS[habit]), network()
    for version in range(5):
        process.work()
        step(expected.train(), version % 3)
        loss = expected.eval()(X).square().mean().item()
        assert process.evaluate() == pytest.approx(loss, rel=1e-3)
    for name, tensor in process.tensors().items():
        torch.testing.assert_close(tensor, expected.state_dict()[name], rtol=1e-3, atol=1e-4)


def test_a_failed_round_does_not_hide_a_replaced_model():
    def fail_once(self, client, round):
        if round.version == 0:
            self.model = copy.deepcopy(self.model)
            raise KeyError

    process, plain = Process(before=fail_once), Process()
    with pytest.raises(KeyError):
        process.work()
    plain.version = 1
    assert np.array_equal(process.work().x, plain.work().x)


def test_a_cast_to_16_bits_is_no_training():
    process = Process(
        work=lambda self, *_: (self.model.bfloat16(), weir.Report(1, 1))[1],
    )
    start = process.x.copy()
    assert np.array_equal(process.work(3).x, start)
    assert process.evaluate() == Process().evaluate()


def late(change):
    return lambda self, client, round: change(self.model) if round.version >= 4 else None


def untie(model):
    model[4].weight = nn.Parameter(model[2].weight.detach() + 1)


REFUSED = {
    "unfreezes": (lambda m: m[1].requires_grad_(True), r"1\.weight has changed.*frozen"),
    "assigns data": (lambda m: setattr(m[1].bias, "data", m[1].bias + 1), r"1\.bias has changed"),
    "another layer": (
        lambda m: m.__setitem__(1, copy.deepcopy(m[2]).requires_grad_(False)),
        r"1\.weight has changed",
    ),
    "adds": (lambda m: m.append(nn.Linear(4, 4)), r"5\.weight was added"),
    "removes": (lambda m: m.__setitem__(3, nn.Identity()), r"3\.weight is no longer in the model"),
    "resizes": (lambda m: m.__setitem__(4, nn.Linear(4, 2)), r"2\.weight and 4\.weight are no"),
    "reshapes": (lambda m: setattr(m[0], "mean", torch.zeros(1, 4)), r"0\.mean has changed its"),
    "unties": (untie, r"2\.weight and 4\.weight are no longer one"),
}


@pytest.mark.parametrize("habit", REFUSED)
def test_changes_that_would_not_be_saved_are_named(habit):
    change, says = REFUSED[habit]
    process = Process(before=late(change)).work(4)
    with pytest.raises(UnsupportedError, match=says):
        process.work().evaluate()
    with pytest.raises(AssertionError, match=says):
        assert_pure(type(process.trainer))


def test_a_write_through_data_is_found_before_it_is_measured():
    process = Process(before=late(lambda m: m[1].bias.data.add_(1))).work(5)
    with pytest.raises(UnsupportedError, match=r"1\.bias has changed"):
        process.evaluate()
    with pytest.raises(AssertionError, match=r"1\.bias has changed"):
        assert_pure(type(process.trainer))


def test_a_write_that_the_sample_misses_is_found_later():
    def prepare(self):
        self.model.table = nn.Parameter(torch.zeros(10_000), requires_grad=False)

    habits = {"prepare": prepare, "before": late(lambda m: m.table.data[1].add_(1))}
    notices.take_findings()
    Process(**habits).work(8)
    assert take_warnings().startswith("table is frozen, but has changed")


def test_the_run_ends_and_not_the_round(serve):
    host = serve(
        type("T", (Habits,), {"before": lambda s, *_: s.model[1].bias.add_(1).requires_grad_()})()
    )
    host.work(client=0)
    answer = host.receive("failed")
    assert answer["slot"] == -1 and answer["error"].startswith("1.bias has changed")


def add_target(self):
    self.model[0].target = copy.deepcopy(self.model[2]).requires_grad_(False)


def refresh(self, *_):
    self.model[0].target.load_state_dict(self.model[2].state_dict())


def average_through_data(self, *_):
    self.model[0].target.weight.data.lerp_(self.model[2].weight.data, 0.5)


def alias(self, *_):
    self.model[0].target.weight.data = self.model[2].weight.data


def add_embedding(self):
    self.model[0].table = nn.Embedding(3, 4, max_norm=0.1).requires_grad_(False)


DERIVED = {
    "target network": {"prepare": add_target, "after": refresh},
    "moving average": {"prepare": add_target, "after": average_through_data},
    "shared storage": {"prepare": add_target, "after": alias},
    "embedding": {
        "prepare": add_embedding,
        "after": lambda s, *_: s.model[0].table(torch.arange(3)),
    },
    "anchor": {"before": lambda s, *_: s.model.register_buffer("w", s.model[2].bias.data.clone())},
}


@pytest.mark.parametrize("habit", DERIVED)
def test_tensors_that_a_round_derives_are_no_loss(habit):
    notices.take_findings()
    process, plain = Process(**DERIVED[habit]), Process()
    for _ in range(5):
        assert process.work().evaluate() == plain.work().evaluate()
    assert np.array_equal(process.x, plain.x)
    (warning,) = take_warnings().splitlines()
    assert "neither synchronised nor saved" in warning


@pytest.mark.parametrize("change", [refresh, average_through_data])
def test_a_round_does_not_see_the_target_network_of_another(change):
    def check(self, *_):
        assert self.model[0].target.weight.equal(network()[2].weight)

    Process(prepare=add_target, before=check, after=change).work(6)
    notices.take_findings()


def test_a_teacher_may_live_in_the_clients_state():
    def teach(self, client, round):
        if "teacher" in client.state:
            self.model[0].target.load_state_dict(client.state["teacher"])
        average_through_data(self)
        client.state["teacher"] = copy.deepcopy(self.model[0].target.state_dict())

    assert (
        Process(prepare=add_target, after=teach).work(4).evaluate() == Process().work(4).evaluate()
    )


def test_frozen_parameters_may_be_statistics():
    process = Process(statistics=["1.b*"], before=lambda s, *_: s.model[1].bias.add_(1)).work(2)
    assert process.layout.tensors[-1].role == "mean"
    torch.testing.assert_close(process.tensors()["1.bias"], network()[1].bias + 2)


def test_keras_statistics_travel_and_rounds_differ_in_dropout(monkeypatch):
    monkeypatch.setenv("KERAS_BACKEND", "torch")
    keras = pytest.importorskip("keras")
    dropped = []

    def setup(self, run):
        layers = keras.layers.BatchNormalization(momentum=0.5), keras.layers.Dropout(0.5)
        self.model = keras.Sequential([keras.Input((4,)), *layers])

    def work(self, client, round):
        dropped.append(self.model(X, training=True) == 0)
        return weir.Report(1, 16)

    tensors = Process(setup=setup, work=work).work(2).tensors()
    (mean,) = (t for name, t in tensors.items() if name.endswith("moving_mean"))
    torch.testing.assert_close(mean, 0.75 * X.mean(0))
    assert not dropped[0].equal(dropped[1])


def test_a_frozen_layer_may_be_the_clients_own():
    def keep(self, client, round):
        self.model[1].bias.fill_(client.id)
        client.state["own"] = {"bias": self.model[1].bias.clone()}

    process = Process(before=keep).work(3)
    process.worker.validate(process.slots[0], 0)
    with pytest.raises(UnsupportedError, match=r"1\.bias has changed"):
        process.evaluate()  # it would measure the last client's


class Counts(nn.Module):
    def __init__(self, matters):
        super().__init__()
        self.matters = matters
        self.register_buffer("steps", torch.tensor(0))

    def forward(self, x):
        self.steps += self.training
        return x + self.steps * self.matters


def test_an_integer_buffer_that_matters_is_named():
    idle = Process(prepare=lambda self: self.model.append(Counts(False)))
    assert idle.work(2).evaluate() == Process().work(2).evaluate()
    process = Process(prepare=lambda self: self.model.append(Counts(True))).work(2)
    with pytest.raises(UnsupportedError, match=r"5\.steps: .* the metric loss depends on it"):
        process.evaluate()


def add_constants(self):
    self.model.register_buffer("mask", torch.full((4, 4), -torch.inf).triu(1))
    self.model.register_buffer("positions", torch.rand(4))
    self.model[1].register_buffer("packed", torch.ones(4, 4, dtype=torch.int32))
    self.model[1].register_buffer("scales", torch.rand(4))


def test_constants_stay_at_home_and_are_not_copied():
    process = Process(prepare=add_constants)
    constants = [process.trainer.model.get_buffer(n) for n in ("mask", "1.packed", "1.scales")]
    versions = [t._version for t in constants]
    names = process.work(3).tensors().keys()
    assert "positions" in names and not names & {"mask", "1.packed", "1.scales"}
    assert [t._version for t in constants] == versions


def test_observers_are_refused_with_advice_that_works():
    def prepare(self):
        self.model.append(torch.ao.quantization.MovingAverageMinMaxObserver())

    with pytest.raises(UnsupportedError, match=r"5\.min_val has changed.*passing one batch"):
        Process(prepare=prepare).work()
    process = Process(prepare=lambda self: (prepare(self), self.model(X)))
    before = process.tensors()["5.max_val"]
    assert process.work(2).tensors()["5.max_val"] != before


def test_a_cache_may_grow():
    def prepare(self):
        self.model.register_buffer("cache", torch.zeros(1), persistent=False)

    def grow(self, client, round):
        assert len(self.model.cache) == round.number
        self.model.cache = torch.zeros(round.number + 1)

    Process(prepare=prepare, before=grow).work(3)


def test_earlier_runs_keep_their_layout():
    assert {"mask", "1.scales"} <= Process(rules=3, prepare=add_constants).work(2).tensors().keys()


def test_a_round_leaves_eval_mode():
    process = Process(prepare=lambda self: self.model.eval()).work()
    assert process.trainer.model[3].training
    notices.take_findings()


@pytest.mark.parametrize("weight, loss", [(1.0, None), (1e20, np.inf)])
def test_a_skipped_batch_does_not_cost_the_round(weight, loss):
    def work(self, client, round):
        self.model[2].bias.data.fill_(weight)
        return weir.Report(np.inf, 16, accuracy=1)

    report = Process(work=work).work().report
    assert (report.loss, report.metrics) == (loss, {"accuracy": 1})
    assert bool(take_warnings()) == (loss is None)


def test_assert_pure_finds_updates_that_are_zero():
    def work(self, client, round):
        return weir.Report(step(copy.deepcopy(self.model), client.id), 16)

    with pytest.raises(AssertionError, match="leave every trained parameter as it was"):
        assert_pure(type("Copies", (Habits,), {"work": work}))


def test_cuda_has_a_seed_before_setup(monkeypatch):
    seeds = []
    monkeypatch.setattr(torch.cuda, "manual_seed_all", seeds.append)
    process = Process(setup=lambda self, run: vars(self).update(seeds=[*seeds], model=network()))
    assert process.trainer.seeds[-1] == 1
