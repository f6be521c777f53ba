"""The model of a run is that of PyTorch."""

import subprocess
from collections import OrderedDict

import numpy as np
import pytest

import weir
from weir.running import binary

torch = pytest.importorskip("torch")
from torch import nn

CONFIG = """
problem: {{dataset: '{data}', model: {model}, partition: {{kind: iid}}}}
clients: {{count: 4}}
local: {{lr: 0.05, epochs: 2}}
stop: {{versions: 20}}
"""


def train(folder, data, model, network):
    """Trains a model, and returns it as a PyTorch network, with the accuracy that weir measured."""
    try:
        program = binary()
    except FileNotFoundError as error:
        pytest.skip(str(error))
    (folder / "own.yaml").write_text(CONFIG.format(data=data, model=model))
    command = [program, "sim", "own.yaml", "--out", "run", "--quiet"]
    subprocess.run(command, check=True, cwd=folder)
    record = weir.read(folder / "run")
    network = nn.Sequential(*network)
    network.load_state_dict(record.state_dict())
    return network, record.summary["metrics"]["test_accuracy"]["final"]


@pytest.mark.parametrize("classes", [2, 3])
@pytest.mark.parametrize("kind", ["logistic", "mlp", "cnn"])
def test_images(tmp_path, kind, classes):
    random = np.random.default_rng(1)
    y = random.integers(0, classes, 600)
    x = random.normal(size=(600, 20, 24)).astype(np.float32)
    x[np.arange(600), 5 * y] += 2  # the class is the line that is bright
    test = {"x_test": x[400:], "y_test": y[400:]}
    np.savez_compressed(tmp_path / "set.npz", x_train=x[:400], y_train=y[:400], **test)

    outputs = 1 if classes == 2 else classes  # one: the log-odds of class 1
    model, network = {
        "logistic": ("{kind: logistic}", [nn.Linear(480, outputs)]),
        "mlp": (
            "{kind: mlp, hidden: [16, 8], activation: selu}",
            [nn.Linear(480, 16), nn.SELU(), nn.Linear(16, 8), nn.SELU(), nn.Linear(8, outputs)],
        ),
        "cnn": (
            "{kind: cnn}",
            [
                *(nn.Conv2d(1, 16, 5), nn.ReLU(), nn.MaxPool2d(2)),
                *(nn.Conv2d(16, 32, 5), nn.ReLU(), nn.MaxPool2d(2)),
                *(nn.Flatten(), nn.Linear(192, outputs)),
            ],
        ),
    }[kind]
    network, accuracy = train(tmp_path, "npz:set.npz", model, network)
    shape = (-1, 1, 20, 24) if kind == "cnn" else (-1, 480)
    with torch.no_grad():
        scores = network(torch.tensor(x[400:]).reshape(shape))
    found = scores[:, 0] > 0 if classes == 2 else scores.argmax(1)
    assert accuracy == pytest.approx(np.mean(found.numpy() == y[400:]))
    assert accuracy > 1.5 / classes


def test_text(tmp_path):
    text = "the quick brown fox jumps over the lazy dog. " * 50
    (tmp_path / "text").write_text(text)
    symbols = sorted({"\n", *text})
    n = len(symbols)
    layers = [nn.Embedding(n, 3), nn.Flatten(), nn.Linear(12, 32), nn.ReLU(), nn.Linear(32, n)]
    model = "{kind: char, context: 4, embedding: 3, hidden: [32]}"
    network, accuracy = train(tmp_path, "text:text", model, layers)
    numbers = torch.tensor([symbols.index(c) for c in text])
    test = range(len(text) - len(text) // 10, len(text))  # the last tenth
    with torch.no_grad():
        scores = network(torch.stack([numbers[i - 4 : i] for i in test]))
    right = scores.argmax(1) == numbers[list(test)]
    assert accuracy == pytest.approx(right.float().mean().item())
    assert accuracy > 0.2


class Language(nn.Module):
    """A model with all that a state dict has: tied weights, statistics, counters, frozen parts."""

    def __init__(self, wraps=False):
        super().__init__()
        self.embed, self.head = nn.Embedding(7, 4), nn.Linear(4, 7, bias=False)
        self.head.weight = self.embed.weight
        self.inner = nn.Sequential(nn.Linear(4, 4), nn.BatchNorm1d(4))
        self.frozen = nn.Linear(4, 4).requires_grad_(False)
        self.register_buffer("positions", torch.arange(5))
        if wraps:
            # As torch.compile does, whose import takes seconds.
            self.inner[0] = nn.Sequential(OrderedDict(_orig_mod=self.inner[0]))
            self.inner = nn.DataParallel(self.inner)


class Trained(weir.Trainer):
    def setup(self, run):
        self.model = nn.DataParallel(Language(wraps=True))

    def work(self, client, round):
        with torch.no_grad():
            for parameter in self.model.parameters():
                if parameter.requires_grad:  # a change of a frozen one would not be saved
                    parameter.fill_(0.5)
        return weir.Report(1, 1)

    def evaluate(self):
        return {"loss": 1}


def test_loads_where_its_library_expects_it(tmp_path):
    config = tmp_path / "one.yaml"
    config.write_text(
        "problem: {kind: program}\n"
        "clients: {count: 1}\naggregate: {kind: fedavg}\nstop: {versions: 1}"
    )
    try:
        record = weir.simulate(Trained, config, out=tmp_path / "run")
    except FileNotFoundError as error:
        pytest.skip(str(error))
    left_out = {"frozen.weight", "frozen.bias", "positions"}  # they are as setup made them
    model = Language()
    tensors = {name: torch.tensor(t) for name, t in record.model().items()}
    assert set(model.load_state_dict(tensors, strict=False).missing_keys) == left_out
    assert model.inner[0].weight[0, 0] == 0.5 and model.head.weight is model.embed.weight

    safetensors = pytest.importorskip("safetensors.torch")
    model = Language()
    missing, unexpected = safetensors.load_model(
        model, tmp_path / "run/model.safetensors", strict=False
    )
    assert set(missing) == left_out and not unexpected
    assert torch.allclose(model.head.weight, torch.tensor(0.5))
