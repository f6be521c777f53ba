"""Trainers with a torch module."""

import numpy as np
import pytest

torch = pytest.importorskip("torch")

from digits import Digits
from torch import nn

import weir
from weir._protocol.state_codec import decode
from weir._torch.torch_model import Module
from weir.testing import _Process


class Step(weir.Trainer):
    """Trains for one step on data of the client's own scale, and changes everything that it can."""

    def setup(self, run):
        self.model = nn.Sequential(nn.Linear(4, 3), nn.BatchNorm1d(3), nn.Linear(3, 1))
        self.model[2].bias.requires_grad = False
        self.model.register_buffer("mask", torch.ones(3), persistent=False)

    def work(self, client, round):
        assert self.model.training and self.model[0].weight.grad is None
        assert self.model[1].num_batches_tracked == 0 and self.model.mask.sum() == 3
        self.model.mask.zero_()
        loss = self.model(torch.randn(8, 4) * (1 + client.id)).square().mean()
        loss.backward()
        torch.optim.SGD([p for p in self.model.parameters() if p.requires_grad], lr=0.1).step()
        return weir.Report(loss.item(), samples=8, steps=1)

    def evaluate(self):
        assert not self.model.training and not torch.is_grad_enabled()
        return {"loss": self.model(torch.ones(2, 4)).mean()}


def start(host, slot=0):
    host.send(op="start", slot=slot)
    host.receive("started")
    return host.slots[slot].copy()


def tensor(host, name, vector):
    (found,) = (t for t in host.model["tensors"] if t["name"] == name)
    return vector[found["at"] : found["at"] + int(np.prod(found["shape"]))]


def test_roles(serve):
    roles = {t["name"]: t["role"] for t in serve(Step()).model["tensors"]}
    assert roles == {
        "0.weight": "param",
        "0.bias": "param",
        "1.weight": "param",
        "1.bias": "param",
        "2.weight": "param",
        "1.running_mean": "mean",
        "1.running_var": "mean",
    }


def test_nothing_passes_from_client_to_client(serve):
    host = serve(Step())
    x, results = start(host), []
    for client in (0, 1, 0):
        host.slots[0][:] = x
        host.work(client)
        host.receive("done")
        host.send(op="evaluate", slot=0)
        host.receive("measured")
        results.append(host.slots[0].copy())
    assert np.array_equal(results[0], results[2]) and not np.array_equal(results[0], results[1])


def test_local_buffers_stay_with_their_client(serve):
    trainer = Step()
    trainer.buffers = "local"
    host = serve(trainer)
    assert "1.running_mean" not in {t["name"] for t in host.model["tensors"]}
    start(host)
    host.work(client=0)
    host.receive("done")
    state, after = host.state, trainer.model[1].running_var.clone()
    host.work(client=1)
    host.receive("done")
    trainer.work = lambda client, round: weir.Report(0, 1)  # leaves the model as it was loaded
    host.work(client=0, state=state, number=2)
    host.receive("done")
    assert torch.equal(trainer.model[1].running_var, after)


def test_pretrained_models_train_with_dropout(serve):
    """Models of libraries arrive in eval mode. What is frozen, or was set to it alone, stays so."""

    def body():
        return nn.Sequential(nn.Linear(4, 4), nn.BatchNorm1d(4), nn.Sequential(nn.Dropout()))

    class Pretrained(Step):
        def setup(self, run):
            tuned, features, norm = body(), body(), nn.BatchNorm1d(4)
            tuned[1].requires_grad_(False)
            features.requires_grad_(False)
            self.model = nn.Sequential(tuned.eval(), features.eval(), norm.eval(), nn.Linear(4, 1))

        def work(self, client, round):
            self.modes = {name for name, m in self.model.named_modules() if m.training}
            return weir.Report(1, 1)

    trainer = Pretrained()
    host = serve(trainer)
    for _ in range(2):
        host.work(client=0)
        host.receive("done")
        assert trainer.modes == {"", "0", "0.0", "0.2", "0.2.0", "3"}
        host.send(op="evaluate", slot=0)
        host.receive("measured")


def test_a_low_precision_model_counts_from_what_it_started_from(serve):
    class Half(Step):
        def setup(self, run):
            self.model = nn.Linear(100, 1, bias=False).bfloat16()

        def work(self, client, round):
            with torch.no_grad():
                self.model.weight[0, :50] += 1
            return weir.Report(1, 1)

    host = serve(Half())
    x = np.linspace(0.1, 0.2, 100, dtype=np.float32)  # not numbers of bfloat16
    host.slots[0][:] = x
    host.work(client=0)
    host.receive("done")
    change = host.slots[0] - x
    assert np.all(change[50:] == 0)
    np.testing.assert_allclose(change[:50], 1, atol=2**-8)


def test_float64_needs_a_float64_vector(serve):
    class Double(Step):
        def setup(self, run):
            self.model = nn.Linear(2, 1).double()

    with pytest.raises(AssertionError, match='weight is float64: set dtype = "float64"'):
        serve(Double())


def test_learns(serve):
    host = serve(Digits(), clients=4)
    x = start(host)
    for version in range(8):
        total = 0
        for client in range(4):
            host.slots[0][:] = x
            host.work(client, number=version + 1)
            host.receive("done")
            total = total + host.slots[0]
        x = total / 4
    host.slots[0][:] = x
    host.send(op="evaluate", slot=0)
    assert host.receive("measured")["metrics"]["test_accuracy"] > 0.7


def test_trains_in_shared_memory():
    """Tensors that share memory with others still do, and evaluations leave the slot alone."""
    model, tied = nn.Linear(3, 4), nn.Linear(2, 2)
    tied.bias = nn.Parameter(tied.weight.data[0])
    module = Module(nn.Sequential(model, tied), "mean", "float32")
    slot = module.slot(np.arange(module.layout.dim, dtype=np.float32))
    module.move(slot)
    assert model.weight.data_ptr() == slot[0].data_ptr()
    with torch.no_grad():
        tied.bias += 1
        model.weight += 1
    assert torch.equal(tied.weight[0], tied.bias)
    module.store(slot)
    assert slot[0][0, 0] == 1
    module.load(slot)
    with torch.no_grad():
        model.weight += 1
    assert slot[0][0, 0] == 1 and model.weight[0, 0] == 2


def test_a_client_is_measured_with_its_own_buffers():
    class Own(Step):
        buffers = "local"

        def validate(self, client):
            return {"loss": self.model[1].running_mean.sum()}, 1

    process = _Process(Own, weir.Run(2, seed=1, args={}, local={"epochs": 1}))
    state = process.work(client=1).state
    (own, _), (initial, _) = (
        process.worker.validate(process.slot, 1, bytearray(s)) for s in (state, b"")
    )
    assert own["loss"] == decode(bytearray(state))["weir.buffers"]["1.running_mean"].sum() != 0
    assert initial["loss"] == 0
