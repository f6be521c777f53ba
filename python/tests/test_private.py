"""Record-level privacy: the step of DP-SGD, its noise, and the trainers that are refused."""

import math
import re
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from tiers import full

import weir
from weir._protocol.notices import UnsupportedError
from weir._protocol.trainer_runner import Worker
from weir.running import binary

pytest.importorskip("torch")

import torch
from private_trainers import Memoriser, ZeroGradients
from torch import nn
from torch.nn.functional import cross_entropy
from torch.utils.data import TensorDataset

NOISELESS = {"noise_multiplier": 0.0, "clip": 0.5, "rate": 1.0, "steps": 1}


def make_items(count=9):
    generator = torch.Generator().manual_seed(1)
    x = torch.randn(count, 4, generator=generator) * torch.logspace(-2, 1, count)[:, None]
    return x, torch.arange(count) % 3


class Small(weir.Trainer):
    chunk = 256

    def setup(self, run):
        self.model = nn.Sequential(nn.Linear(4, 5), nn.Tanh(), nn.Linear(5, 3))
        self.data = TensorDataset(*make_items())

    def losses(self, batch):
        return cross_entropy(self.model(batch[0]), batch[1], reduction="none")

    def work(self, client, round):
        optimizer = torch.optim.SGD(self.model.parameters(), lr=1)
        return weir.train_private(
            self.model, optimizer, self.data, round, self.losses, chunk=self.chunk
        )


class Process:
    """A trainer's process in a private run."""

    def __init__(self, trainer, kind="sim"):
        self.trainer = trainer
        self.worker = Worker(trainer, weir.Run(1, 1, {}, {"lr": 1}, kind), private=True)
        self.vector = np.zeros(self.worker.model.layout.dim, np.float32)
        self.slot = self.worker.model.slot(self.vector)

    def update(self, **plan):
        """Does a round from the initial model, and returns the update tensor by tensor."""
        self.worker.model.start(self.slot)
        start = [t.clone() for t in self.slot]
        round = weir.Round(0, 1, 0, seed=7, epochs=0, local={"lr": 1}, privacy=NOISELESS | plan)
        self.report, _ = self.worker.work(self.slot, round, bytearray())
        return torch.cat([(a - b).reshape(-1) for a, b in zip(start, self.slot, strict=True)])


def clip_one_by_one(process, items, clip):
    """Returns the sum of the items' clipped gradients at the initial model."""
    process.worker.model.start(process.slot)
    total = 0
    for x, y in items:
        loss = process.trainer.losses((x[None], y[None])).sum()
        gradients = torch.autograd.grad(loss, list(process.trainer.model.parameters()))
        flat = torch.cat([g.reshape(-1) for g in gradients])
        total = total + flat * min(1, clip / flat.norm())
    return total


@pytest.mark.parametrize("clip", [0.5, 1.5, 100])
@pytest.mark.parametrize(("chunk", "is_list"), [(256, False), (2, True)])
def test_a_step_is_the_mean_of_clipped_gradients(clip, chunk, is_list):
    process = Process(Small())
    items = list(zip(*make_items(), strict=True))
    process.trainer.chunk = chunk
    if is_list:
        process.trainer.data = items
    update = process.update(clip=clip)
    assert torch.allclose(update, clip_one_by_one(process, items, clip) / 9, atol=1e-6)
    assert (process.worker.privacy.noisy_steps, process.worker.privacy.items) == (1, 9)


@pytest.mark.parametrize("value", [math.nan, math.inf])
def test_an_item_whose_gradient_is_not_finite_counts_as_zero(value):
    process, (x, y) = Process(Small()), make_items()
    x[0] = value
    process.trainer.data = TensorDataset(x, y)
    update, others = process.update(), zip(x[1:], y[1:], strict=True)
    assert torch.allclose(update, clip_one_by_one(process, others, 0.5) / 9, atol=1e-6)
    assert math.isfinite(process.report.loss)


@pytest.mark.parametrize("kind", ["sim", "cluster"])
def test_batches_are_poisson_samples(kind):
    batches = {}

    class Recording(Small):
        def losses(self, batch):
            batches.setdefault(self.model[2].bias._version, []).append(int(batch[2]))  # by step
            return self.model[2].bias

    process = Process(Recording(), kind)
    process.trainer.data = TensorDataset(*make_items(1000), torch.arange(1000))
    process.update(rate=0.1, steps=200)
    sizes, uses = (
        np.array([len(b) for b in batches.values()]),
        np.bincount(np.concatenate([*batches.values()])),
    )
    # All are binomial. The limits are more than six standard errors wide.
    assert abs(sizes.mean() - 100) < 5
    assert 40 < sizes.var() < 170
    assert 12 < uses.var() < 25


@pytest.mark.parametrize("rate", [0.1, 1e-9])  # at 1e-9 every batch is empty
def test_the_noise_of_a_cluster_is_gaussian_and_secret(rate):
    process = Process(ZeroGradients(), "cluster")
    plan = {"noise_multiplier": 3.0, "clip": 0.5, "rate": rate, "steps": 4}
    first, second = (
        process.update(**plan).double() / (3 * 0.5 * 2 / (rate * ZeroGradients.items))
        for _ in range(2)
    )
    assert abs(first.std() - 1) < 0.02
    assert abs(first.mean()) < 0.03
    assert abs((first * second).mean()) < 0.03  # 1 if the noise followed from the round's seed
    one_step = process.update(**plan | {"steps": 1}).double()
    assert abs((one_step**4).mean() / one_step.var() ** 2 - 3) < 0.15


@pytest.mark.parametrize(("kind", "repeats"), [("sim", True), ("cluster", False)])
def test_only_a_simulation_repeats_batches_and_augmentations(kind, repeats):
    import random

    draws = []

    class Augmenting(Small):
        def losses(self, batch):
            draws[-1].append(
                (int(batch[2]), random.random(), np.random.rand(), float(torch.rand(1)))
            )
            return super().losses(batch)

    process = Process(Augmenting(), kind)
    process.trainer.data = TensorDataset(*make_items(200), torch.arange(200))
    for _ in range(2):
        draws.append([])
        process.update(rate=0.5)
    first, second = (np.array(items[:40]).T for items in draws)
    assert [np.array_equal(a, b) for a, b in zip(first, second, strict=True)] == [repeats] * 4


class Ignores(Small):
    def work(self, client, round):
        return weir.Report(1.0, 9, steps=1)


class TrainsTwice(Small):
    def work(self, client, round):
        super().work(client, round)
        return super().work(client, round)


class ChangesBefore(Small):
    def work(self, client, round):
        self.model[0].bias.data += self.data[0][0][0]
        return super().work(client, round)


class ChangesAfter(Small):
    def work(self, client, round):
        report = super().work(client, round)
        self.model[0].bias.data += self.data[0][0][0]
        return report


class KeepsState(Small):
    def work(self, client, round):
        client.state["mean"] = self.data.tensors[0].mean()
        return super().work(client, round)


class AveragesLosses(Small):
    def losses(self, batch):
        return super().losses(batch).mean()


class ReturnsANumber(Small):
    def losses(self, batch):
        return super().losses(batch).item()


class SplitsItems(Small):
    def losses(self, batch):
        rows = batch[0].repeat_interleave(2, 0)
        return self.model(rows).reshape(len(batch[0]), -1).sum(1)


class BypassesALayer(Small):
    def losses(self, batch):
        return self.model[2](batch[0] @ self.model[0].weight.T + self.model[0].bias).sum(1)


@pytest.mark.parametrize("trainer", [AveragesLosses, SplitsItems, BypassesALayer])
def test_any_form_of_an_items_loss_is_clipped_whole(trainer):
    process, items = Process(trainer()), zip(*make_items(), strict=True)
    assert torch.allclose(process.update(), clip_one_by_one(process, items, 0.5) / 9, atol=1e-6)


class HasBatchNorm(Small):
    def setup(self, run):
        super().setup(run)
        self.model[1] = nn.BatchNorm1d(5, affine=False, track_running_stats=False)


class RenormalisesUsedRows(Small):
    def setup(self, run):
        super().setup(run)
        self.model = nn.Embedding(3, 8, max_norm=0.1)

    def losses(self, batch):
        return self.model(batch[1]).sum(1)


class HasHalfPrecision(Small):
    def setup(self, run):
        super().setup(run)
        self.model.bfloat16()


class HasArrays(weir.Trainer):
    def start(self):
        return {"x": np.zeros(3, np.float32)}


@pytest.mark.parametrize(
    ("trainer", "reason"),
    [
        (Ignores, "must train with weir.train_private"),
        (TrainsTwice, "called twice"),
        (ChangesBefore, "0.bias was changed before"),
        (ChangesAfter, "0.bias was changed after"),
        (KeepsState, "client.state"),
        (ReturnsANumber, "must return a tensor"),
        (HasBatchNorm, "1 is a BatchNorm1d"),
        (RenormalisesUsedRows, "weight changes in the forward pass"),
        (HasHalfPrecision, "bfloat16"),
        (HasArrays, "Flower apps"),
    ],
)
def test_a_trainer_that_would_void_the_guarantee_is_refused(trainer, reason):
    with pytest.raises(UnsupportedError, match=reason) as refusal:
        Process(trainer()).update()
    # A site discloses these reasons by their phrases.
    table = Path(__file__).parents[2] / "protocol" / "disclose.go"
    if table.exists():
        phrases = re.findall(r'(?m)^\t\{"([^"]+)", "', table.read_text())
        assert any(phrase in str(refusal.value) for phrase in phrases)


def test_several_ranks_are_refused(monkeypatch):
    monkeypatch.setattr(torch.distributed, "is_initialized", lambda: True)
    monkeypatch.setattr(torch.distributed, "get_world_size", lambda: 2)
    with pytest.raises(UnsupportedError, match="several ranks"):
        Process(Small())


def test_a_private_trainer_does_not_train_without_the_config():
    worker = Worker(Small(), weir.Run(1, 1, {}, {}))
    slot = worker.model.slot(np.zeros(worker.model.layout.dim, np.float32))
    with pytest.raises(UnsupportedError, match=r"needs privacy\.kind: sample"):
        worker.work(slot, weir.Round(0, 1, 0, 0, 0, {}), bytearray())


def test_a_trainer_can_serve_a_second_run():
    trainer = Small()
    assert torch.equal(Process(trainer).update(), Process(trainer).update())


def test_a_failed_round_leaves_nothing_to_the_next():
    class Unreadable(Small):
        is_broken = True

        def losses(self, batch):
            losses = super().losses(batch)
            if self.is_broken:
                raise OSError("a scan cannot be read")
            return losses

    process = Process(Unreadable())
    with pytest.raises(OSError, match="scan"):
        process.update()
    process.trainer.is_broken = False
    assert torch.equal(process.update(), Process(Small()).update())


@pytest.mark.parametrize(("kind", "blank"), [("sim", 1), ("cluster", 1), ("cluster", 8)])
def test_an_item_that_raises_an_error_counts_as_zero(kind, blank, capsys):
    process, (x, y) = Process(Small(), kind), make_items()
    y[:blank] = 4711  # no such class
    process.trainer.data = TensorDataset(x, y)
    update, others = process.update(), zip(x[blank:], y[blank:], strict=True)
    assert (update - clip_one_by_one(process, others, 0.5) / 9).abs().max() < 1e-6
    assert "item 0 raised IndexError" in capsys.readouterr().err


@pytest.mark.parametrize("fault", ["label", "value"])
def test_a_site_without_a_usable_item_ends_the_run(fault):
    process, (x, y) = Process(Small(), "cluster"), make_items()
    broken = (x, y + 4711) if fault == "label" else (x * math.nan, y)
    process.trainer.data = TensorDataset(*broken)
    with pytest.raises(UnsupportedError, match="no item has a finite loss") as refusal:
        process.update()
    assert "4711" not in str(refusal.value)
    # A round that draws only broken items says nothing of the others.
    process.trainer.data = TensorDataset(
        torch.cat([broken[0], x[:1]]), torch.cat([broken[1], y[:1]])
    )
    assert not process.update(rate=1e-9).any()


@pytest.mark.parametrize("kind", ["sim", "cluster"])
@pytest.mark.parametrize("reduction", ["none", "mean"])
def test_a_loss_with_squeeze_is_clipped_by_item(kind, reduction):
    batches = []

    class Squeezes(Small):
        def losses(self, batch):
            batches.append(batch[0])
            logits = self.model(batch[0]).squeeze()
            return nn.functional.nll_loss(logits.log_softmax(1), batch[1], reduction=reduction)

    update = Process(Squeezes(), kind).update(clip=1.5)
    assert torch.allclose(update, Process(Small(), kind).update(clip=1.5), atol=1e-6)
    assert [len(batch) for batch in batches] == [1, 2] * 9  # no item changes another's batch
    assert all(torch.equal(batch[0], batch[-1]) for batch in batches)


def test_a_failed_retry_does_not_change_the_draws_of_other_items():
    draws = []

    class Draws(Small):
        def losses(self, batch):
            if len(batch[0]) == 1:
                draws.append(float(torch.rand(1)))
            else:
                torch.rand(1)
            return super().losses(batch)

    process, (x, y) = Process(Draws()), make_items()
    process.update()
    process.trainer.data = TensorDataset(x, torch.cat([y[:1] + 4711, y[1:]]))
    process.update()
    assert draws[:9] == draws[9:]


class HasFrozenStatistics(Small):
    def setup(self, run):
        super().setup(run)
        self.model[1] = nn.BatchNorm1d(5).eval()
        self.model[1].running_mean += 0.25
        self.model.register_buffer("centre", torch.tensor([0.5, 0.25, 0.1, 0.7]))

    def losses(self, batch):
        return super().losses((batch[0] - self.model.centre, batch[1]))


def test_constant_buffers_and_frozen_statistics_stay_as_they_are():
    process = Process(HasFrozenStatistics())
    update, items = process.update(), zip(*make_items(), strict=True)
    trained, buffers = update.split([len(update) - 14, 14])
    assert torch.allclose(trained, clip_one_by_one(process, items, 0.5) / 9, atol=1e-6)
    assert not buffers.any()


def test_statistics_that_thaw_in_a_round_are_refused():
    class Thaws(HasFrozenStatistics):
        def losses(self, batch):
            self.model.train()
            return super().losses(batch)

    with pytest.raises(UnsupportedError, match="1 is a BatchNorm1d"):
        Process(Thaws()).update()


@pytest.fixture
def config(tmp_path):
    """Returns a function that writes a config for one client."""
    try:
        binary()
    except FileNotFoundError as error:
        pytest.skip(str(error))

    def write(text):
        script = Path(__file__).parent / "trainers" / "private_trainers.py"
        command = f"problem: {{kind: program, command: [{sys.executable}, {script}]}}\n"
        (tmp_path / "run.yaml").write_text(f"{command}clients: {{count: 1}}\n{text}")
        return tmp_path / "run.yaml"

    return write


ONE_ROUND = """
privacy: {kind: sample, epsilon: 2, delta: 1e-5, clip: 0.5, rate: 0.02, rounds: 30}
local: {steps: 10, lr: 0.3}
stop: {versions: 1}
"""
# lr·z·C·√steps/(q·n), with the z for which Opacus's Rényi accountant gives this ε.
DEVIATION = 0.3 * 1.1189027 * 0.5 * math.sqrt(10) / (0.02 * ZeroGradients.items)


def test_an_update_has_the_deviation_that_epsilon_needs(config, tmp_path):
    weights = weir.simulate(ZeroGradients, config(ONE_ROUND), out=tmp_path / "run").model()
    assert abs(weights["weight"].std() / DEVIATION - 1) < 0.02


@full
def test_two_cluster_runs_have_independent_noise(config, tmp_path):
    path, models = config(ONE_ROUND), []
    for name in ("first", "second"):
        command = [binary(), "up", path, "--coordinators=1", "--workers=1", "-q", "--out", name]
        subprocess.run(command, cwd=tmp_path, check=True, timeout=300)
        models.append(weir.read(tmp_path / name).model()["weight"].ravel() / DEVIATION)
    print(f"deviations {np.std(models, 1)}, correlation {np.corrcoef(models)[0, 1]:.4f}")
    assert np.allclose(np.std(models, 1), 1, atol=0.02)
    assert abs(np.corrcoef(models)[0, 1]) < 0.03


def attack_membership(weights):
    """Returns the accuracy of the best threshold on the loss at telling members from others."""
    x, y = Memoriser.draw_candidates()
    losses = cross_entropy(x @ torch.tensor(weights["weight"]).T, y, reduction="none")
    is_member = (losses.argsort() < Memoriser.members).numpy()
    right = np.cumsum(is_member) + Memoriser.members - np.cumsum(~is_member)
    return right.max() / len(y)


def test_membership_inference_stays_within_the_bound(config, tmp_path):
    local = "local: {steps: 10, lr: 20}\naggregate: {kind: fedavg}\nstop: {versions: 3}\n"
    private = "privacy: {kind: sample, epsilon: 1, delta: 1e-5, rate: 0.25}\n"
    exposed, protected = (
        attack_membership(weir.simulate(Memoriser, config(text), out=tmp_path / name).model())
        for name, text in (("exposed", local), ("protected", local + private))
    )
    bound = (math.e + 1e-5) / (math.e + 1)  # (e^ε + δ)/(e^ε + 1): Kairouz, Oh and Viswanath 2015
    print(f"attack: {exposed:.3f} without privacy, {protected:.3f} with it; bound {bound:.3f}")
    assert exposed > 0.95
    assert protected < bound
