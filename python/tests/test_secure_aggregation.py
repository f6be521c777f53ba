"""The four sites of test_consortium.py form one group. The oracle is FedAvg written by hand.

WEIR_TESTS=full adds the other kinds of trainer, a Flower app, and record-level privacy.
"""

import re
import shutil
import sys
from pathlib import Path

import numpy as np
import pytest
from consortium import SITES, Service, wait_for
from test_consortium import (
    KINDS,
    ROUNDS,
    fedavg_by_hand,
    open_machines,
    require_libraries,
    write_config,
)
from tiers import IS_FULL, full

import weir

SECURE = f"aggregate: {{secure: true}}\nstop: {{versions: {ROUNDS}}}\n"
TRAINERS = Path(__file__).parent / "trainers"


@pytest.fixture(scope="module")
def service(tmp_path_factory):
    with open_machines(Service, tmp_path_factory.mktemp("service")) as machines:
        root = machines.root
        logs = {site: (root / f"{site}.log").read_text() for site in SITES}
        group = [re.search(rf"{site}:[0-9a-f]{{32}}", log)[0] for site, log in logs.items()]
        for site in SITES:
            with open(root / site / "site" / "site.yaml", "a") as file:
                file.write(f"group: [{', '.join(group)}]\n")
            wait_for(lambda s=site: group[0] in machines.run(s, "audit"))
        yield machines


@pytest.mark.parametrize("kind", KINDS if IS_FULL else ["table"])
def test_one_group_equals_fedavg_written_by_hand(kind, service, tmp_path):
    require_libraries(kind)
    folder = service.train(write_config(tmp_path, kind, SECURE))
    record = weir.read(folder)
    assert record.summary["stopped_by"] == "versions", record.summary.get("error")
    expected, accuracies = fedavg_by_hand(service.root, standardise=kind == "table")
    weight, bias = sorted(record.model().values(), key=np.ndim, reverse=True)
    error = np.abs(np.c_[weight, bias] - expected).max()
    print(f"{kind}: largest difference {error:.1e}")
    assert error < 1e-6

    sites = record.summary["sites"]
    assert [(s["group"], s["updates"], s["absences"]) for s in sites] == [(1, ROUNDS, 0)] * 4
    assert [site["metrics"]["test_accuracy"] for site in sites] == pytest.approx(accuracies)
    rows = [sum(SITES.values()), 0, 0, 0] if kind == "stream" else list(SITES.values())
    assert [site.get("rows", 0) for site in sites] == rows
    assert not record.summary.get("warnings")
    assert "4 of 4 sites; masked as oslo+bern+ghent+porto" in service.run("ada", "report", folder)


@full
def test_a_flower_app_is_weighted_by_its_examples(service, tmp_path):
    pytest.importorskip("flwr")
    app = shutil.copytree(TRAINERS / "masked_app", tmp_path / "app")
    (app / "weir.yaml").write_text(
        f"problem: {{command: [{sys.executable}, -m, weir.flower]}}\naggregate: {{secure: true}}\n"
    )
    record = weir.read(service.train(app))
    assert record.summary["stopped_by"] == "versions", record.summary.get("error")
    sizes = np.array(list(SITES.values()))
    (model,) = record.model().values()
    assert model == pytest.approx([3 * np.average(sizes / 1000, weights=sizes)], abs=1e-6)


@full
def test_masks_combine_with_record_level_privacy(service, tmp_path):
    pytest.importorskip("torch")
    shutil.copy(TRAINERS / "masked_private.py", tmp_path)
    config = tmp_path / "run.yaml"
    config.write_text(
        f"problem: {{kind: program, command: [{sys.executable}, masked_private.py]}}\n"
        "aggregate: {secure: true}\nlocal: {lr: 0.2, steps: 5}\nstop: {versions: 20}\n"
        "privacy: {kind: sample, epsilon: 8, delta: 1.0e-5, rate: 0.1, rounds: 4}\n"
    )
    summary = weir.read(service.train(config)).summary
    assert (summary["stopped_by"], summary["versions"]) == ("budget", 4), summary.get("error")
    assert [(site["group"], site["updates"]) for site in summary["sites"]] == [(1, 4)] * 4
