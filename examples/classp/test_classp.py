import os
from pathlib import Path

import pytest

DATA = Path(os.environ.get("WEIR_DATA", "data")).absolute()


@pytest.mark.skipif(
    not all((DATA / name).exists() for name in ("mnist", "fashion-mnist")),
    reason="set WEIR_DATA to the folder of MNIST and Fashion-MNIST",
)
@pytest.mark.full
def test_forgets_less_than_sgd(sim, monkeypatch):
    monkeypatch.setenv("WEIR_DATA", str(DATA))
    short = "problem.args.switch=10", "stop.versions=20"
    classp, sgd = (
        sim("classp/classp.yaml", *short, *changes).summary["metrics"]
        for changes in ([], ["problem.args.classp=false", "local.lr=0.05"])
    )
    assert classp["digits"]["final"] > sgd["digits"]["final"] + 0.1
    assert classp["clothes"]["final"] > sgd["clothes"]["final"] - 0.03
