import os
from pathlib import Path

import pytest

pytest.importorskip("torch")

DATA = Path(os.environ.get("WEIR_DATA", "data")).absolute()


@pytest.mark.skipif(
    not (DATA / "fashion-mnist").exists(), reason="set WEIR_DATA to the folder of Fashion-MNIST"
)
@pytest.mark.full
def test_as_accurate_as_the_built_in_problem(sim, monkeypatch):
    monkeypatch.setenv("WEIR_DATA", str(DATA))
    changes = ["stop.versions=10", "evaluate.every=5"]
    ours, built_in = (
        sim(config, *changes, partition).summary["metrics"]["test_accuracy"]["best"]
        for config, partition in (
            ("fashion-mnist/fashion.yaml", "problem.args.partition.alpha=100"),
            ("../configs/fashion-fedavg.yaml", "problem.partition.alpha=100"),
        )
    )
    assert built_in > 0.75
    assert abs(ours - built_in) < 0.01
