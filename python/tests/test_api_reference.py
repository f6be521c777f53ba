"""The generated API reference, docs/python-api.md, matches the package."""

import runpy
from pathlib import Path

import weir

GENERATOR = runpy.run_path(str(Path(__file__).parents[1] / "tools" / "api_reference.py"))


def test_page_is_up_to_date():
    assert GENERATOR["PAGE"].read_text("utf-8") == GENERATOR["render"](), (
        "docs/python-api.md is stale: run python python/tools/api_reference.py"
    )


def test_page_covers_the_public_names():
    page = GENERATOR["render"]()
    for name in weir.__all__:
        assert f"\n## weir.{name}\n" in page
    assert "\n### Trainer.setup\n" in page  # a method
    assert "\n| `rng` |" in page  # a property
    assert "\n| `rms` |" in page  # an attribute of a private base class
