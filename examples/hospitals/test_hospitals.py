import os
from pathlib import Path

import pytest

DATA = Path(os.environ.get("WEIR_DATA", "data")).absolute()


@pytest.mark.skipif(
    os.environ.get("WEIR_TESTS") != "full" or not (DATA / "fashion-mnist").exists(),
    reason="set WEIR_TESTS=full, and WEIR_DATA to the folder of Fashion-MNIST",
)
def test_accurate_at_epsilon_2(sim, monkeypatch):
    monkeypatch.setenv("WEIR_DATA", str(DATA))
    runs = [sim("hospitals/hospitals.yaml", f"seed={seed}") for seed in (1, 2, 3)]
    assert sum(r.summary["metrics"]["test_accuracy"]["final"] for r in runs) / 3 >= 0.795
