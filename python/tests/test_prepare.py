"""The parts of weir.prepare, and weir run. conformance/composed.py has whole scripts in runs."""

import json
import random
import sys
import types

import pytest

torch = pytest.importorskip("torch")

from sites import run_weir
from tiers import full
from torch.optim import lr_scheduler as lr
from torch.utils.data import DataLoader, DistributedSampler, Subset, WeightedRandomSampler

import weir
from weir._prepare.boundaries import Boundaries
from weir._prepare.data import SiteBatches
from weir._prepare.data_description import describe_data
from weir._prepare.kept import adapt_kept
from weir._prepare.schedulers import TimelineSchedulers
from weir._prepare.validations import Validations
from weir._protocol.notices import UnsupportedError, take_findings


def make_optimizer():
    return torch.optim.SGD([torch.zeros(1, requires_grad=True)], 0.1)


@pytest.fixture
def own_classes():
    """Schedulers of classes that no other test uses, since weir intercepts a class's step."""
    kinds = lr.LinearLR, lr.StepLR, lr.ReduceLROnPlateau
    return [type(kind.__name__, (kind,), {}) for kind in kinds]


def test_alone_the_loader_is_the_scripts_own():
    plain = DataLoader(range(5), 2)
    loader = weir.prepare(None, None, plain)
    assert list(loader.epochs(2)) == [0, 1] and len(loader) == 3 and loader.dataset is plain.dataset
    assert [batch.tolist() for batch in loader] == [[0, 1], [2, 3], [4]]
    assert [(step, int(batch[0])) for step, batch in loader.steps(4)] == [*enumerate([0, 2, 4, 0])]
    loader.report(val_loss=torch.tensor(1.0))


def test_boundaries_are_the_multiples_of_every_interval():
    rng = random.Random(1)
    for _ in range(200):
        b = Boundaries(
            rng.randint(1, 60), rng.randint(1, 20), rng.randrange(8), (rng.randint(1, 30),)
        )
        expected = [
            p
            for p in range(1, b.steps + 1)
            if p == b.steps
            or 0 in (p % b.epoch, p % b.intervals[0], p % b.epoch % b.in_epoch if b.in_epoch else 1)
        ]
        assert [p for p in range(b.steps + 1) if b.includes(p)] == expected


def test_a_late_site_catches_up_with_steps_and_epochs(own_classes):
    def build():
        optimizer = make_optimizer()
        return (
            optimizer,
            own_classes[0](optimizer, 0.1, total_iters=25),
            own_classes[1](optimizer, 1),
        )

    optimizer, warm_up, decay = build()
    for step in range(1, 24):
        optimizer.step()
        warm_up.step()
        if step % 10 == 0:
            decay.step()
    late, *schedulers = build()
    following = TimelineSchedulers(late, schedulers)
    following.begin_iteration()
    schedulers[0].step()  # a dry step shows which scheduler an iteration steps
    following.end_iteration()
    following.move_to(23, epoch=10)
    assert late.param_groups[0]["lr"] == optimizer.param_groups[0]["lr"]


def test_what_depends_on_a_sites_own_count_is_refused(own_classes):
    optimizer = make_optimizer()
    first, second, plateau = (
        kind(optimizer, *[1] * (i == 1)) for i, kind in enumerate(own_classes)
    )
    following = TimelineSchedulers(optimizer, [first, second, plateau])
    following.begin_iteration()
    with pytest.raises(UnsupportedError, match=r"ReduceLROnPlateau\.step gets a value within"):
        plateau.step(1.0)
    first.step()
    following.end_iteration()
    following.begin_iteration()
    second.step()
    with pytest.raises(UnsupportedError, match="SequentialLR"):
        following.end_iteration()
    following.record_missed_validation()
    assert [finding["subject"] for finding in take_findings()] == ["ReduceLROnPlateau"]


@pytest.mark.parametrize(
    "options",
    [
        lambda: {"shuffle": True},
        lambda: {"shuffle": True, "generator": torch.Generator().manual_seed(1)},
        lambda: {"sampler": DistributedSampler(range(50), 1, 0)},
        lambda: {"sampler": WeightedRandomSampler([1] * 50, 50)},
    ],
)
def test_every_site_has_its_own_order(options):
    def read_first_batch(client):
        torch.manual_seed(client)  # as a round does
        return str(next(SiteBatches(DataLoader(range(50), 10, **options()), client)))

    assert len(set(map(read_first_batch, range(3)))) == 3


def test_a_split_is_identified_in_any_order():
    splits = [describe_data(DataLoader(Subset(range(9), i))) for i in ([1, 2], [2, 1], [1, 3])]
    assert splits[0] == splits[1] != splits[2]


def test_a_cancelled_round_does_not_hide_a_missed_validation():
    validations = Validations()
    before_the_round = validations.state_dict()
    validations.has_missed = True
    validations.load_state_dict(before_the_round)
    assert validations.has_missed


def test_keep_restores_variables_dicts_and_objects():
    class Stopper:
        pass

    best, scores, stopper = 1, {"loss": 1}, Stopper()
    stopper.waited = 1
    kept = adapt_kept(["best", scores, stopper], sys._getframe())
    states = [item.state_dict() for item in kept]
    best = scores["loss"] = stopper.waited = 2
    for item, state in zip(kept, states, strict=True):
        item.load_state_dict(state)
    assert (best, scores["loss"], stopper.waited) == (1, 1, 1)
    with pytest.raises(UnsupportedError, match="'bset', which is no variable"):
        adapt_kept(["bset"], sys._getframe())
    with pytest.raises(UnsupportedError, match="give the name of its variable"):
        adapt_kept([0.5], sys._getframe())


def test_keep_restores_attributes_and_names_missing_ones():
    trainer = types.SimpleNamespace(best=1, stopper=types.SimpleNamespace(waited=1), epoch=1)
    names = ["trainer.best", "trainer.stopper.waited", "trainer.bset"]
    (kept,) = adapt_kept(names, sys._getframe())
    take_findings()
    state = kept.state_dict()
    assert [finding["subject"] for finding in take_findings()] == ["trainer.bset"]
    trainer.best = trainer.stopper.waited = trainer.epoch = 2
    kept.load_state_dict(state)
    assert (trainer.best, trainer.stopper.waited, trainer.epoch) == (1, 1, 2)
    with pytest.raises(UnsupportedError, match="'self', which is no variable"):
        adapt_kept(["self.best"], sys._getframe())


def test_the_starter_runs_on_simulated_machines(tmp_path, monkeypatch):
    monkeypatch.setenv("OMP_NUM_THREADS", "1")  # other tests use the other cores
    assert run_weir(tmp_path, "init", "--prepare").returncode == 0
    ended = run_weir(
        tmp_path, "run", "--simulate=1,1", "--compare", "--", sys.executable, "train.py"
    )
    assert ended.returncode == 0, ended.stderr
    assert "final val_loss" in ended.stdout and "The machines paid" in ended.stdout
    assert (ended.stdout + ended.stderr).count("epoch 3: validation loss") == 1
    record = weir.read(tmp_path / "runs/train-1")
    assert record.summary["steps"] == 4 * 313 and (record.folder / "config.yaml").exists()
    assert 'load_into(model, "best")' in ended.stdout
    best = torch.load(tmp_path / "best.pt")
    assert all(torch.equal(best[name], x) for name, x in record.state_dict("best").items())


SCRIPT = """
import os, torch, weir
from torch.utils.data import DataLoader, random_split
client = int(os.environ["WEIR_FOLDER"][-7])
data, held_out = random_split(torch.randn(60, 1), [40, 20])
model = torch.nn.Linear(1, 1)
optimizer = torch.optim.SGD(model.parameters(), 0.1)
{before}
loader = weir.prepare(model, optimizer, DataLoader(data, shuffle=True))
for epoch in loader.epochs(2):
    for i, x in enumerate(loader):
        model(x).square().sum().backward()
        optimizer.step()
        optimizer.zero_grad()
        {inside}
    {after}
"""


@pytest.mark.parametrize(
    "parts, message",
    [
        pytest.param({}, None, marks=full),  # the split has no seed of its own
        ({"before": "data = data.dataset[: 40 + client]"}, "few-sites.yaml"),
        ({"before": "data.dataset += client"}, "differ from those of machine"),
        pytest.param({"before": "weir.per_machine(data.dataset.add_(client))"}, None, marks=full),
        pytest.param({"before": "data.indices[0] = 100 + client"}, "other samples", marks=full),
        pytest.param({"before": "raise SystemExit"}, "loader = weir.prepare(model", marks=full),
        pytest.param({"inside": "if i == 3: break"}, "loader.steps(n)", marks=full),
        pytest.param({"after": "model.weight.data += 1"}, "changes the model's", marks=full),
        pytest.param({"after": "optimizer.step()"}, "outside the loader", marks=full),
        pytest.param(
            {"inside": "torch.optim.SGD(model.parameters(), 1).step()"},
            "second optimiser",
            marks=full,
        ),
    ],
)
def test_a_script_that_would_train_wrongly_is_refused(tmp_path, parts, message):
    (tmp_path / "t.py").write_text(
        SCRIPT.format(**dict.fromkeys(("before", "inside", "after"), "") | parts)
    )
    problem = {"kind": "program", "command": [sys.executable, "t.py"], "prepared": True}
    (tmp_path / "t.yaml").write_text(json.dumps({"problem": problem, "clients": {"count": 2}}))
    ended = run_weir(tmp_path, "sim", "t.yaml")
    assert ended.returncode == (0 if message is None else 1), ended.stderr
    assert (message or "") in ended.stderr
