import os
from pathlib import Path

import pytest

torch = pytest.importorskip("torch")

import weir

import data
import personal


@pytest.mark.skipif(os.environ.get("WEIR_TESTS") != "full", reason="set WEIR_TESTS=full")
def test_personal_models_are_ahead(tmp_path: Path) -> None:
    archive = Path(os.environ.get("WEIR_DATA", "")) / "cifar10-jpeg/cifar10-jpeg.tar.gz"
    if not data.CACHE.exists():
        if not archive.exists():
            pytest.skip(f"wants CIFAR-10: {data.CACHE}, or {archive.name} in WEIR_DATA")
        data.convert(archive)
    torch.set_num_threads(1)
    config, accuracy = Path(__file__).with_name("personal.yaml"), {}
    for method in "fedavg", "fedper", "fedrep", "ditto":
        short = {"problem.args": {"method": method, "every": 25}, "stop.versions": 10}
        run = weir.simulate(personal.Personal, config, set=short, out=tmp_path / method)
        accuracy[method] = run.summary["metrics"]["accuracy"]["final"]
    assert min(accuracy["fedper"], accuracy["fedrep"], accuracy["ditto"]) > accuracy["fedavg"] + 0.2
    assert weir.read(tmp_path / "fedrep").model().keys() == {"1.weight", "1.bias"}
    assert weir.read(tmp_path / "fedrep").client(7).state["home"]["weight"].shape == (10, 100)
