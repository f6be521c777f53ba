import os
import runpy
from pathlib import Path

import pytest

HERE = Path(__file__).parent


def test_method_sections_are_the_shipped_ones():
    yaml = pytest.importorskip("yaml")
    own = yaml.safe_load((HERE / "five-methods.yaml").read_text())
    shipped = yaml.safe_load((HERE / "../../configs/thin-links.yaml").read_text())
    for section in "selection", "compress", "aggregate", "staleness":
        assert own[section] == shipped[section]


@pytest.mark.skipif(os.environ.get("WEIR_TESTS") != "full", reason="set WEIR_TESTS=full")
def test_export_is_the_measured_model(sim, tmp_path):
    transformers = pytest.importorskip("transformers")
    news = runpy.run_path(str(HERE / "news.py"))
    if not news["NEWS"].exists():
        pytest.skip("the README says how to get the news")
    summary = sim("thin-links/five-methods.yaml", "stop.versions=1", "local.steps=2").summary
    assert summary["parameters"] > 20e6
    (export,) = tmp_path.glob("*/export")
    loaded = news["News"]()
    loaded.model = transformers.AutoModelForSequenceClassification.from_pretrained(export)
    loaded.model.requires_grad_(False)
    loaded.tokenizer = transformers.AutoTokenizer.from_pretrained(export)
    assert loaded.evaluate()["loss"] == pytest.approx(summary["metrics"]["loss"]["final"], abs=1e-5)
