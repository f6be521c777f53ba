"""Each of the five methods in configs/pipeline.yaml changes what a PyTorch trainer learns."""

import subprocess
import sys
from pathlib import Path

from tiers import full

import weir
from weir.running import binary

pytestmark = full

ROOT = Path(__file__).parents[2]
REMOVALS = {
    "nothing": [],
    "local SGD": ["local.steps=1"],
    "EControl": ["compress.feedback=none"],
    "FedFix": ["aggregate={kind: fedbuff, weights: unbiased}"],
    "CO2's penalty": ["staleness.kind=constant"],
    "HeteRo-Select": ["selection={kind: size}"],
}


def train(tmp_path, command, sets):
    """Returns the digest of the model."""
    trainer = f'["{sys.executable}", "{ROOT}/cli/start/train.py"]'
    sets = [f"problem={{kind: program, command: {trainer}, processes: 1}}", *sets]
    words = [f"--set={s}" for s in [*sets, "stop.versions=12"]]
    words += ["--workers=1"] if command == "up" else []
    done = subprocess.run(
        [binary(), command, ROOT / "configs/pipeline.yaml", "--quiet", *words],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        timeout=300,
    )
    assert done.returncode == 0, done.stderr
    return weir.read(tmp_path / done.stdout.strip()).summary["model_digest"]


def test_in_the_simulator(tmp_path):
    digests = {name: train(tmp_path, "sim", sets) for name, sets in REMOVALS.items()}
    assert len(set(digests.values())) == len(REMOVALS), digests


def test_on_a_cluster(tmp_path):
    """Any two runs of a cluster differ, unless they have these settings."""
    durations = [round(0.05 + 0.013 * client, 3) for client in range(30)]
    # Error feedback shows only once a client has trained twice.
    exact = [f"clients={{count: 30, concurrency: 20, durations: {durations}}}"]
    digests = {}
    for name, sets in REMOVALS.items():
        sets = exact + sets + ["selection.weights.diversity=0"] * (name != "HeteRo-Select")
        digests[name] = train(tmp_path, "up", sets)
        assert digests[name] == train(tmp_path, "sim", sets), name
    assert len(set(digests.values())) == len(REMOVALS), digests
