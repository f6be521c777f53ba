import pytest

transformers = pytest.importorskip("transformers")

import lora


@pytest.fixture
def news():
    """Skips without the news, and where Hugging Face does not answer."""
    if not lora.NEWS.exists():
        pytest.skip("the README says how to get the news")
    try:
        transformers.AutoConfig.from_pretrained("sentence-transformers/all-MiniLM-L6-v2")
    except OSError as err:
        pytest.skip(str(err))


@pytest.mark.full
def test_only_adapters_travel(sim, news):
    short = ["stop.versions=1", "local.steps=1", "clients.concurrency=1", "problem.args.test=16"]
    record = sim("lora/lora.yaml", *short, "problem.processes=1")
    assert record.summary["parameters"] == 6 * 2 * 8 * (384 + 384) + 8 * 384 + 8
    model = record.model()
    assert all(name.split(".")[-1] in ("a", "b") for name in model if "body" in name)
    assert model["body.encoder.layer.0.attention.self.query.b"].any()
