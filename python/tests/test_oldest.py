"""Scripts train with the oldest libraries that the manual names."""

import json
import re
from pathlib import Path

import numpy as np
import pytest

torch = pytest.importorskip("torch")

from sites import SCRIPTS, run_weir
from tiers import find_tool, full

import weir

PAGE = Path(__file__).parents[2] / "docs/install.md"
STEPS, VERSIONS = 4, 3


@pytest.fixture
def environment():
    if not (folder := find_tool("oldest")) or not (folder / "complete").exists():
        pytest.skip("the environment of the oldest libraries is not installed: .ci/run --install")
    return folder


def test_the_environment_has_the_versions_of_the_manual(environment):
    stated = re.findall(r"(?m)^\| `([\w-]+)`[^|]*\| (\d+\.\d+) \|", PAGE.read_text())
    assert len(stated) == 4
    for name, version in stated:
        pattern = f"lib/*/site-packages/{name.replace('-', '_')}-{version}.0.dist-info"
        assert list(environment.glob(pattern)), f"{name} {version}"


@pytest.mark.parametrize(
    "api", ["loop", pytest.param("hf", marks=full), pytest.param("lightning", marks=full)]
)
def test_a_script_trains(environment, tmp_path, api):
    command = [str(environment / "bin/python"), str(SCRIPTS / "joins_oldest.py")]
    config = {
        "problem": {"kind": "program", "command": command, "isolate": True, "args": {"api": api}},
        "clients": {"count": 2, "concurrency": 2},
        "aggregate": {"kind": "fedavg"},
        "local": {"steps": STEPS},
        "evaluate": {"every": 1},
        "stop": {"versions": VERSIONS},
    }
    (tmp_path / "run.yaml").write_text(json.dumps(config))
    ended = run_weir(tmp_path, "sim", "run.yaml", "--quiet", "--out=run", "--set=problem.retries=0")
    assert ended.returncode == 0, ended.stderr
    assert "evaluate" not in ended.stderr
    # Each step takes a client 0.2 of the way to its target. The targets' mean is 0.5.
    distances = 1.5 * 0.8 ** (STEPS * np.arange(VERSIONS + 1))
    assert np.allclose(weir.read(tmp_path / "run").versions()["loss"], 2 * distances**2, rtol=1e-4)
    for client in range(2):
        assert np.allclose(torch.load(tmp_path / f"own-{client}.pt")["x"], 0.5 - distances[-1])
