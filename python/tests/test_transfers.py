"""What the rounds of a prepared script move between its device and the host."""

import json
import sys
from itertools import pairwise

import pytest

torch = pytest.importorskip("torch")

from sites import SCRIPTS, run_weir

import weir

needs_gpu = pytest.mark.skipif(not torch.cuda.is_available(), reason="needs a GPU")
MODEL_SIZE = 256 * 256
TIMED_STEPS = 32  # weir waits for each of a process's first steps, to time it


@pytest.mark.parametrize("device", ["emulated", pytest.param("cuda", marks=needs_gpu)])
def test_a_round_copies_the_model_once_in_each_direction_and_no_step_waits(tmp_path, device):
    command = [sys.executable, str(SCRIPTS / "counts_transfers.py"), device]
    config = {
        "problem": {"kind": "program", "command": command, "prepared": True, "asynchronous": True},
        "outer": {"kind": "gain", "raise_rate": False},
        "clients": {
            "count": 2,
            "speed": {"kind": "listed", "unit": "20ms", "times": [1, 1]},
            "link": {"latency": "20ms"},
        },
    }
    (tmp_path / "run.yaml").write_text(json.dumps(config))
    ended = run_weir(tmp_path, "up", "run.yaml", "--out=run")
    assert ended.returncode == 0, ended.stderr
    run = weir.read(tmp_path / "run")
    updates = run.updates()
    counted = updates["steps"] > 0
    assert run.summary["overlapped_steps"] > 0
    assert updates["norm"][counted] / 256 == pytest.approx(updates["steps"][counted], rel=1e-3)

    steps = json.loads((tmp_path / "steps-0.json").read_text())
    rounds = sum(updates["client"] == 0)
    for moved in zip(*steps, strict=True):
        copies = sum(count // MODEL_SIZE for count in moved)
        assert rounds - 2 <= copies < 1.5 * rounds  # the last validation has some too
    # The step that follows a download is timed singly too, since it may start the loader's workers.
    within_rounds = [
        out
        for (_, downloaded), (out, into) in pairwise(steps[TIMED_STEPS:])
        if max(downloaded, out, into) < MODEL_SIZE
    ]
    assert len(within_rounds) > len(steps) / 2 and not any(within_rounds)
