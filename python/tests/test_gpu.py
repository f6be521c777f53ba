"""Scripts on a real GPU, with the script alone as the oracle."""

import json
import subprocess
import sys

import numpy as np
import pytest

torch = pytest.importorskip("torch")

from sites import LOOPBACK, SCRIPTS, run_weir

import weir
from weir._torch.transfers import pin_vector

pytestmark = pytest.mark.skipif(not torch.cuda.is_available(), reason="needs a GPU")
DEVICE = "cuda"
HABITS = """plain autocast scaler bf16-weights conv lstm workers data-on-gpu nccl compile
compile-graphs compiled-step"""


@pytest.fixture(autouse=True)
def stay_on_loopback(monkeypatch):
    monkeypatch.setenv("NCCL_SOCKET_IFNAME", LOOPBACK["GLOO_SOCKET_IFNAME"])


def run_habit(folder, habit, how="up"):
    """Trains on two machines, whose links are slow enough for an overlap."""
    command = [sys.executable, str(SCRIPTS / "gpu_habits.py"), habit, DEVICE]
    config = {
        "problem": {"kind": "program", "command": command, "prepared": True, "asynchronous": True},
        "outer": {"kind": "gain"},
        "compress": {"kind": "lloyd", "feedback": "ec", "down": {"kind": "lloyd"}},
        "clients": {
            "count": 2,
            "speed": {"kind": "listed", "unit": "10ms", "times": [1, 1]},
            "link": {"latency": "10ms"},
        },
    }
    (folder / "run.yaml").write_text(json.dumps(config))
    return command, run_weir(folder, how, "run.yaml", "--out=run")


@pytest.mark.parametrize("habit, how", [*((h, "up") for h in HABITS.split()), ("plain", "sim")])
def test_a_habit_ends_near_its_loss_alone(tmp_path, habit, how):
    command, ended = run_habit(tmp_path, habit, how)
    assert ended.returncode == 0, ended.stderr
    subprocess.run(command, cwd=tmp_path, check=True)
    (first, *_, alone), _ = torch.load(tmp_path / "alone.pt")
    (*_, last), validated = torch.load(tmp_path / "run.pt")
    assert first - last >= 0.9 * (first - alone)  # the test of weir run --compare
    run = weir.read(tmp_path / "run")
    assert run.summary["overlapped_steps"] > 0
    for name, saved in run.state_dict().items():
        assert torch.equal(saved.to(validated[name].dtype), validated[name]), name


def test_a_step_in_a_cuda_graph_is_refused(tmp_path):
    _, ended = run_habit(tmp_path, "graph")
    assert ended.returncode and "step the optimiser outside the CUDA graph" in ended.stderr


def test_a_vector_is_pinned_while_it_exists_and_a_failure_does_no_harm():
    vector, model = np.arange(1 << 20, dtype=np.float32), [torch.zeros(1, device=DEVICE)]
    for _ in range(2):  # CUDA refuses the second time
        pin_vector(vector, model)
        assert torch.from_numpy(vector).is_pinned()
        assert torch.from_numpy(vector).to(DEVICE).add(1)[-1] == len(vector)
    address = vector.ctypes.data
    del vector
    assert int(torch.cuda.cudart().cudaHostUnregister(address))  # it is not pinned any more
    with pytest.raises(RuntimeError):  # CUDA reports that failure again
        torch.ones(1, device=DEVICE)
