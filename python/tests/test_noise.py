"""On a cluster, the noise of Opacus does not follow from the config's seed."""

import subprocess
import sys

import numpy as np
import pytest

import weir
from weir._torch.opacus_noise import NoiseGuard
from weir.running import binary

pytest.importorskip("opacus")

import torch

TRAINER = """
import torch, weir
from opacus import PrivacyEngine
from torch.utils.data import DataLoader, TensorDataset

class Private(weir.Trainer):
    def setup(self, run):
        self.model = torch.nn.Linear(8, 1, bias=False)
    def work(self, client, round):
        model, optimizer, loader = PrivacyEngine().make_private(
            module=self.model, optimizer=torch.optim.SGD(self.model.parameters(), lr=1),
            data_loader=DataLoader(TensorDataset(torch.zeros(1, 8))),
            noise_multiplier=10.0, max_grad_norm=1.0)
        for (x,) in loader:
            model(x).mean().backward()
            optimizer.step()
        model.to_standard_module()
        return weir.Report(loss=1.0, samples=1)
    def evaluate(self):
        return {"loss": 1.0}
weir.serve(Private)
"""


def test_a_simulation_does_not_know_the_noise_of_a_cluster(tmp_path):
    (tmp_path / "train.py").write_text(TRAINER)
    (tmp_path / "run.yaml").write_text(f"""
problem: {{kind: program, command: [{sys.executable}, train.py], processes: 1}}
clients: {{count: 1}}
aggregate: {{kind: fedavg}}
coordinator: {{nodes: 1}}
stop: {{versions: 1}}
""")
    try:
        for command in ("sim", "up"):
            arguments = [binary(), command, "run.yaml", "--quiet", "--out", command]
            subprocess.run(arguments, cwd=tmp_path, check=True, timeout=300)
    except FileNotFoundError as error:
        pytest.skip(str(error))
    simulated, real = (weir.read(tmp_path / run).model()["weight"] for run in ("sim", "up"))
    assert np.linalg.norm(simulated - real) > 1  # about 40; 0 with the same noise


@pytest.mark.parametrize(("kind", "repeats"), [("sim", True), ("cluster", False)])
def test_only_a_simulation_repeats_its_noise(kind, repeats):
    def draw():
        torch.manual_seed(1)
        NoiseGuard(kind).begin_round()
        return torch.randn(10_000)

    first, second = draw(), draw()
    assert torch.equal(first, second) == repeats
    assert abs(float(first.std()) - 1) < 0.1


def test_a_round_that_imports_opacus_is_refused(monkeypatch):
    guard = NoiseGuard("cluster")
    with monkeypatch.context() as before:
        before.delitem(sys.modules, "opacus")
        guard.begin_round()
        guard.check_round()
    with pytest.raises(RuntimeError, match="privacy noise"):
        guard.check_round()
