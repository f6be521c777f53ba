"""A check that exists only for a warning changes nothing."""

import itertools
import json
import os
import random
import sys
import threading
from pathlib import Path
from typing import Any

import pytest

torch = pytest.importorskip("torch")

import unusual_script as script
from sites import SCRIPTS, run_weir
from tiers import full

import weir
from weir._join.schedulers import FollowingScheduler
from weir._protocol import checks, loaded_modules
from weir._protocol.budget import RoundBudget
from weir._protocol.notices import UnsupportedError, take_findings

AXES = script.LOADERS, list(script.SAMPLERS), script.SCHEDULERS, list(script.BATCHES)
DOUBLE = 0, 2, 3, 1  # in the field of four elements, where xor adds


def list_scripts() -> list[Any]:
    """Returns an orthogonal array: any two values meet in one of sixteen scripts."""
    rows = [(a, b, a ^ b, DOUBLE[a] ^ b) for a in range(4) for b in range(4)]
    cells = ["+".join(axis[i] for axis, i in zip(AXES, row, strict=True)) for row in rows]
    return [cell if i == 2 else pytest.param(cell, marks=full) for i, cell in enumerate(cells)]


def run_script(folder: Path, cell: str, switch: str) -> tuple[list[Any], str]:
    """Returns what the clients and the run have recorded, and weir's messages."""
    command = [sys.executable, str(SCRIPTS / "unusual_script.py"), *cell.split("+"), switch]
    config = {
        "problem": {"kind": "program", "command": command, "isolate": True},
        "clients": {"count": 2, "concurrency": 2},
        "local": {"steps": 2},
        "aggregate": {"kind": "fedavg"},
        "stop": {"steps": 2 * script.LENGTH},
    }
    (folder / "run.yaml").write_text(json.dumps(config))
    ended = run_weir(folder, "sim", "run.yaml", f"--out={switch}")
    assert ended.returncode == 0 and "skipped the check" not in ended.stderr, ended.stderr
    seen = [(folder / switch / f"trainers/{c}.files/seen.json").read_text() for c in (0, 1)]
    digest = weir.read(folder / switch).summary["model_digest"]
    return [*map(json.loads, seen), digest], ended.stderr


@pytest.mark.parametrize("cell", list_scripts())
def test_a_script_trains_the_same_with_and_without_checks(tmp_path: Path, cell: str) -> None:
    checked, warnings = run_script(tmp_path, cell, "on")
    unchecked, no_warnings = run_script(tmp_path, cell, "off")
    assert checked == unchecked
    loader, sampler, *_ = cell.split("+")
    has_epochs = loader != "stream" and sampler in ("plain", "random-length")
    assert ("the warm-up takes" in warnings) == has_epochs
    assert "the warm-up takes" not in no_warnings


@pytest.mark.parametrize("loader", script.LOADERS)
def test_a_cycle_yields_what_its_loader_does_also_after_a_restart(loader: str) -> None:
    for sampler, wrap in itertools.product(script.SAMPLERS.values(), script.BATCHES.values()):
        script.seed_generators()
        plain = script.build_loader(loader, sampler(), wrap)
        expected = [script.read_inputs(batch) for _ in range(2) for batch in plain]
        calls = script.calls.copy()
        script.seed_generators()
        batches = weir.Cycle(script.build_loader(loader, sampler(), wrap))
        assert [script.read_inputs(next(batches)) for _ in range(9)] == expected[:9]
        state = batches.state_dict()
        assert [script.read_inputs(next(batches)) for _ in range(3)] == expected[9:]
        assert script.calls == calls
        if wrap is not script.Augmenting:  # its values follow the present random state
            batches = weir.Cycle(script.build_loader(loader, sampler(), wrap))
            batches.load_state_dict(state)
            assert [script.read_inputs(next(batches)) for _ in range(3)] == expected[9:]
    assert not take_findings()


def test_a_rate_that_changes_before_the_schedulers_step_is_refused() -> None:
    optimizer = torch.optim.SGD([torch.zeros(1, requires_grad=True)], 0.1)
    following = FollowingScheduler(scheduler := torch.optim.lr_scheduler.StepLR(optimizer, 5), 20)
    optimizer.step()
    optimizer.param_groups[0]["lr"] /= 2
    scheduler.step()
    following.check_own_calls()
    with pytest.raises(
        UnsupportedError, match=r"step 1 the script has 0\.05, and the schedule 0\.1"
    ):
        following.place(RoundBudget(20), 3)


def test_a_failing_check_raises_nothing_and_is_named_once(capsys: Any) -> None:
    failing = checks.check(lambda: 1 / 0)
    assert failing() is None and failing() is None
    assert capsys.readouterr().err.count("ZeroDivisionError") == 1


def test_a_child_changes_nothing(tmp_path: Path, capfd: Any) -> None:
    items, state = [1], random.getstate()
    with open(tmp_path / "log", "w") as log:
        log.write("once")

        def change() -> int:
            items.append(random.randrange(2, 3))
            print("again", file=log, flush=True)
            os.write(1, b"output")
            return sum(items)

        assert checks.run_in_child(change) == 3
    assert (items, random.getstate(), capfd.readouterr().out) == ([1], state, "")
    assert (tmp_path / "log").read_text() == "once"


def test_a_child_that_fails_or_hangs_has_no_result(monkeypatch: Any) -> None:
    assert checks.run_in_child(lambda: 1 / 0) is None
    assert checks.run_in_child(sys.exit) is None
    monkeypatch.setattr(checks, "_CHILD_TIMEOUT_SECONDS", 0.01)
    assert checks.run_in_child(threading.Event().wait) is None


def test_a_child_leaves_the_list_of_modules_complete() -> None:
    def count_unknown_faults() -> int:
        return loaded_modules._count_child_page_faults() - loaded_modules._ignored_page_faults

    before = count_unknown_faults()
    checks.run_in_child(list)
    assert count_unknown_faults() == before
