from pathlib import Path

import numpy as np
import pytest

torch = pytest.importorskip("torch")

import weir
from weir.testing import assert_pure

import cifar10
import data
import plain


@pytest.fixture(autouse=True)
def images(monkeypatch):
    """Random images in place of the data set."""
    torch.set_num_threads(1)  # another number rounds differently
    x = np.random.default_rng(1).integers(256, size=(400, 3, 32, 32), dtype=np.uint8)
    y = np.arange(400) % 10
    monkeypatch.setattr(cifar10, "load", lambda: (x, y, x[:50], y[:50]))
    monkeypatch.setattr(plain, "load", cifar10.load)
    monkeypatch.setattr(plain, "EVERY", 1)


def test_buffers_stay_with_their_client():
    """A repeated round has the same result, whoever trained in between."""
    assert_pure(cifar10.Cifar)


def test_same_model_as_plain_torch(tmp_path):
    config = Path(__file__).with_name("fedavg.yaml")
    changes = {"stop.versions": 1, "problem.args.every": 1}
    run = weir.simulate(cifar10.Cifar, config, set=changes, out=tmp_path / "run")
    model, _ = plain.repeat(run.folder)
    ours = run.model()
    assert "1.running_var" in ours
    for name, tensor in model.state_dict().items():
        if name in ours:  # all but BatchNorm's counters
            np.testing.assert_allclose(ours[name], tensor, atol=1e-6, err_msg=name)


def test_convert(tmp_path, monkeypatch):
    Image = pytest.importorskip("PIL.Image")
    for name, color in ("train/cat/1.png", 9), ("train/ant/1.png", 5), ("test/cat/1.png", 7):
        (tmp_path / "set" / name).parent.mkdir(parents=True)
        Image.new("RGB", (32, 32), (color, 0, 0)).save(tmp_path / "set" / name)
    with data.tarfile.open(tmp_path / "set.tgz", "w:gz") as tar:
        tar.add(tmp_path / "set", "set")
    monkeypatch.setattr(data, "CACHE", tmp_path / "cache/set.npz")
    data.convert(tmp_path / "set.tgz")
    x, y, test_x, _ = data.load()
    assert y.tolist() == [0, 1] and x[:, 0, 0, 0].tolist() == [5, 9]
    assert test_x.shape == (1, 3, 32, 32)
