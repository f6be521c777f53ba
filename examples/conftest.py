"""Runs the examples as a reader does: with the program weir."""

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

import weir
from weir.running import binary

HERE = Path(__file__).parent
os.environ["PATH"] = f"{Path(sys.executable).parent}:{os.environ['PATH']}"  # python in the configs
os.environ["PYTHONPATH"] = f"{HERE.parent}/python:{HERE.parent}/python/tests/startup"


def pytest_configure(config: pytest.Config) -> None:
    """Declares the marks of the slow tests and of the unhealthy runs."""
    config.addinivalue_line("markers", "full: takes too long for each change")
    config.addinivalue_line(
        "markers", "warns: cuts a run short, or makes it learn badly on purpose"
    )


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Skips the slow tests outside the full tier."""
    if item.get_closest_marker("full") and os.environ.get("WEIR_TESTS") != "full":
        pytest.skip("set WEIR_TESTS=full")


@pytest.fixture
def sim(tmp_path: Path, request: pytest.FixtureRequest) -> Callable[..., weir.Record]:
    """Returns a function that simulates an example's config, with changes to its keys.

    With `by="up"` a cluster runs it. The run must print no warning, unless it has changes and
    belongs to an experiment: a test with the mark `full` or `warns`.
    """
    try:
        program = binary()
    except FileNotFoundError as error:
        pytest.skip(str(error))

    def simulate(config: str, *changes: str, by: str = "sim") -> weir.Record:
        out = tmp_path / f"run-{len(list(tmp_path.iterdir()))}"
        command = [program, by, HERE / config, "--quiet", f"--out={out}"]
        command += ["--coordinators=1", "--workers=2"] if by == "up" else []
        run = subprocess.run(
            [*command, *(f"--set={c}" for c in changes)], capture_output=True, text=True
        )
        assert run.returncode == 0, run.stderr
        is_experiment = any(map(request.node.get_closest_marker, ("full", "warns")))
        assert (changes and is_experiment) or "warning:" not in run.stderr + run.stdout, run.stderr
        return weir.read(out)

    return simulate
