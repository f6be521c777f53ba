"""problem.start with files that the libraries themselves have written."""

import json
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import torch
from tiers import full
from torch import nn

import weir
from weir.running import binary

save_file = pytest.importorskip("safetensors.torch").save_file
INPUTS = torch.randn(16, 4, generator=torch.Generator().manual_seed(0))


def make_model() -> nn.Module:
    model = nn.Sequential(nn.Linear(4, 3), nn.BatchNorm1d(3), nn.Linear(3, 2))
    model[0].requires_grad_(False)
    return model


def measure(model: nn.Module) -> dict[str, float]:
    with torch.no_grad():
        return {"loss": model.eval()(INPUTS).square().mean().item()}


class Head(weir.Trainer):
    step = 0.01

    def setup(self, run):
        self.model = make_model()

    def work(self, client, round):
        self.model(INPUTS)
        self.model[2].bias.data += self.step
        return weir.Report(1.0, 16)

    def evaluate(self):
        return measure(self.model)


@pytest.fixture
def trained() -> nn.Module:
    torch.manual_seed(99)
    model = make_model()
    model(INPUTS)  # moves the statistics and the counter
    return model


@pytest.fixture
def config(tmp_path: Path) -> Path:
    try:
        binary()
    except FileNotFoundError as error:
        pytest.skip(str(error))
    path = tmp_path / "run.yaml"
    path.write_text("problem: {kind: program}\nclients: {count: 2}\nstop: {versions: 1}\n")
    return path


def start_from(config: Path, file: Path, out: str = "out") -> weir.Record:
    settings = {"problem.start": str(file)}
    return weir.simulate(Head, config, set=settings, out=config.parent / out, progress=False)


def start_warnings(run: weir.Record) -> list[str]:
    return [w for w in run.summary.get("warnings") or [] if w.startswith("problem.start")]


@pytest.mark.parametrize("dtype", [torch.float32, torch.bfloat16, torch.float16, torch.float64])
def test_version_0_is_the_model_of_the_file(config, trained, dtype):
    file = config.with_name("model.safetensors")
    save_file(trained.to(dtype).state_dict(), file)
    run = start_from(config, file)
    assert run.versions()["loss"][0] == pytest.approx(measure(trained.float())["loss"], rel=1e-6)
    assert start_warnings(run) == []


def test_changed_statistics_do_not_hide_that_nothing_is_trained(config):
    still = type("Still", (Head,), {"step": 0})
    with pytest.raises(RuntimeError, match="updates were zero"):
        weir.simulate(still, config, out=config.parent / "out", progress=False)
    assert weir.read(config.parent / "out").model()["1.running_mean"].any()


def test_shards_and_what_is_left_out(config, trained):
    tensors = trained.state_dict() | {"pooler.weight": torch.ones(2)}
    del tensors["0.bias"]
    shards = {n: f"model-0000{1 + i % 2}-of-00002.safetensors" for i, n in enumerate(tensors)}
    for shard in set(shards.values()):
        save_file({n: t for n, t in tensors.items() if shards[n] == shard}, config.with_name(shard))
    config.with_name("model.safetensors.index.json").write_text(json.dumps({"weight_map": shards}))
    left_out, lacking = start_warnings(start_from(config, config.parent))
    assert "left out 1 tensor" in left_out and left_out.endswith("pooler.weight")
    assert "lacks 1 frozen tensor" in lacking and lacking.endswith("0.bias")
    with pytest.raises(RuntimeError, match="one shard of a checkpoint: name its folder"):
        start_from(config, config.with_name(shards["0.weight"]), "shard")


def test_frozen_tensor_of_another_shape(config, trained):
    file = config.with_name("model.safetensors")
    save_file(trained.state_dict() | {"0.weight": torch.ones(3, 5)}, file)
    with pytest.raises(Exception, match=r"0.weight has the shape \(3, 5\): must be \(3, 4\)"):
        start_from(config, file)


def test_the_advised_line_converts_a_pt_file(config, trained):
    torch.save(trained.state_dict(), config.with_name("model.pt"))
    with pytest.raises(RuntimeError, match="is a PyTorch file") as refusal:
        start_from(config, config.with_name("model.pt"), "refused")
    exec(str(refusal.value).split('python -c "')[1].split('"')[0])
    run = start_from(config, config.with_name("model.safetensors"))
    assert run.versions()["loss"][0] == pytest.approx(measure(trained)["loss"], rel=1e-6)


@full
def test_every_client_of_a_cluster_has_the_frozen_layer(config, trained):
    save_file(trained.state_dict(), config.with_name("model.safetensors"))
    config.write_text(f"""
problem: {{kind: program, command: [{sys.executable}, {__file__}], isolate: true,
          start: model.safetensors}}
clients: {{count: 2, speed: {{kind: fixed, median: 10ms}}}}
aggregate: {{kind: fedavg}}
local: {{steps: 1}}
stop: {{versions: 1}}
""")
    out = config.parent / "out"
    command = [binary(), "up", config, "--out", out, "--coordinators=1", "--workers=2", "--quiet"]
    subprocess.run(command, check=True, timeout=300)
    run, loss = weir.read(out), measure(trained)["loss"]
    np.testing.assert_allclose(run.updates()["loss"], [loss, loss], rtol=1e-5)


if __name__ == "__main__":  # the script of the test above
    joined, network = weir.join(), make_model()
    optimizer = torch.optim.SGD(network[2].parameters(), lr=0.1)
    joined.attach(network, optimizer)
    while not joined.over:
        joined.log(measure(network)["loss"])
        optimizer.step()
