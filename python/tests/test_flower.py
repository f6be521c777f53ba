"""Flower apps, run by the program weir. The oracle is Flower's own loop, in this process.

WEIR_FLOWER_ALL=1 compares every strategy in both APIs, and tries every refusal.
"""

import copy
import json
import os
import runpy
import shutil
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

pytest.importorskip("flwr")

from flwr.app import Context, RecordDict

import weir
from weir.flower.metrics import from_columns, rank_directions, to_columns
from weir.flower.model import Model
from weir.running import binary

APP = Path(__file__).parent / "flower_app"
CLIENTS = 5
STRATEGIES = (
    "FedAvg FedProx FedAvgM FedAdam FedYogi FedAdagrad FedMedian FedTrimmedAvg Krum".split()
)
full = pytest.mark.skipif(not os.environ.get("WEIR_FLOWER_ALL"), reason="needs WEIR_FLOWER_ALL=1")


@pytest.fixture
def app(tmp_path, monkeypatch):
    shutil.copytree(APP, tmp_path / "app")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", f"{Path(sys.executable).parent}:{os.environ['PATH']}")
    return tmp_path / "app"


def edit_project(app, old, new):
    project = app / "pyproject.toml"
    project.write_text(project.read_text().replace(old, new))


def run_weir(*words, sets=(), status=0):
    command = [binary(), *words, *(f"--set={s}" for s in sets)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600)
    assert (done.returncode == 0) == (status == 0), done.stderr
    return done


def simulate(*sets, status=0):
    return run_weir("sim", "app", "--out=run", sets=["problem.processes=1", *sets], status=status)


def run_in_flower(prefix, strategy):
    """Returns what the app saves when Flower's own code runs the rounds."""
    cases = runpy.run_path(str(APP / "cases.py"))
    config = {"strategy": strategy, "fraction": 1.0, "crash": False, "optimizer.lr": 0.1}
    nodes = {
        100 + i: Context(1, 100 + i, {"partition-id": i}, RecordDict(), config)
        for i in range(CLIENTS)
    }

    def deliver(message):
        message.content = copy.deepcopy(message.content)
        return cases[f"{prefix}client_app"](message, nodes[message.metadata.dst_node_id])

    with suppress(ImportError):  # older versions have none
        from flwr.supercore.task_identity import TaskIdentity

        TaskIdentity.task_id = TaskIdentity.run_id = TaskIdentity.node_id = 1
    grid = SimpleNamespace(
        run=SimpleNamespace(run_id=1),
        get_node_ids=lambda: list(nodes),
        send_and_receive=lambda messages, timeout=None: [deliver(m) for m in messages],
    )
    cases[f"{prefix}server_app"](grid, Context(1, 1, {}, RecordDict(), config))
    return json.loads(Path("result.json").read_text())


def assert_as_in_flower(app, prefix, strategy, metrics=("central", "clients", "train")):
    ours, theirs = json.loads((app / "result.json").read_text()), run_in_flower(prefix, strategy)
    for a, b in zip(ours["arrays"], theirs["arrays"], strict=True):
        np.testing.assert_allclose(a, b, rtol=1e-5, atol=1e-6)
    for name in metrics:
        assert len(theirs["metrics"][name]) >= 3
        np.testing.assert_allclose(ours["metrics"][name], theirs["metrics"][name], rtol=1e-5)


@pytest.mark.parametrize(
    ("prefix", "strategy"),
    [
        pytest.param(prefix, name, marks=[] if name == "FedAvg" else full)
        for prefix in ("", "legacy_")
        for name in STRATEGIES
    ],
)
def test_results_are_flowers(app, prefix, strategy):
    edit_project(app, "cases:", f"cases:{prefix}")
    done = simulate(f"problem.args.strategy={strategy}")
    # Krum averages the metrics of only the replies that it selects.
    metrics = ("central", "clients") + (("train",) if strategy != "Krum" else ())
    assert_as_in_flower(app, prefix, strategy, metrics)
    assert "# asynchronous" in done.stdout
    assert "round_train_loss" in weir.read("run").updates()


def test_state_of_clients_and_strategy_survives_crashes(app):
    simulate("problem.args.strategy=Custom", "problem.args.crash=true")
    assert (app / "client-crashed").exists() and (app / "server-crashed").exists()
    assert_as_in_flower(app, "", "Custom", ("central", "clients"))


@full
def test_cluster_gives_flowers_results(app):
    run_weir("up", "app", "--workers=2", sets=["problem.args.strategy=FedYogi"])
    assert_as_in_flower(app, "", "FedYogi")


def test_init_writes_a_config_that_makes_the_app_asynchronous(app):
    run_weir("init", "app")
    config = app / "weir.yaml"
    config.write_text(config.read_text().replace("# aggregate:", "aggregate:"))
    simulate("clients.count=8", "problem.args.fraction=0.5")
    record = weir.read("run")
    updates = record.updates()
    assert updates["staleness"].max() > 0
    assert np.sum(updates["version"] > 0) == 3 * 4  # as many updates as in Flower's three rounds
    assert len(json.loads((app / "result.json").read_text())["metrics"]["clients"]) == 3


@full
def test_sweep_compares_policies(app):
    over = "--over=aggregate.kind=fedavg,fedbuff"
    table = run_weir("sweep", "app", over, "--seeds=1", sets=["problem.processes=1"]).stdout
    assert "fedavg" in table and "fedbuff" in table


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ("problem.args.strategy=secure", "secure aggregation (SecAggPlusWorkflow)"),
        ("problem.args.strategy=query", "queries (federated analytics"),
        ("problem.args.strategy=Choosy", "Choosy selects clients by a rule of its own"),
        ("problem.args.lr=1", "problem.args.lr: unknown key; the app's run config has strategy"),
        pytest.param("problem.args.strategy=train", "vertical or split learning", marks=full),
        pytest.param("problem.args.strategy=FedXgbBagging", "tree models", marks=full),
        pytest.param("clients.count=1", "FedAvg waits for 2 clients", marks=full),
    ],
)
def test_refused_before_the_run(app, change, reason):
    assert reason in simulate(change, status=2).stderr
    assert not Path("run").exists()


def test_messages_that_depend_on_results_end_the_run(app):
    error = simulate("problem.args.strategy=Feedback", status=1).stderr
    assert "Feedback sends clients values that depend on earlier results" in error
    assert not (app / "result.json").exists()


def test_statistics_are_recognised():
    def find(arrays):
        named = arrays if isinstance(arrays, dict) else {str(i): a for i, a in enumerate(arrays)}
        return Model(named).find_statistics()

    ones, zeros, kernel = np.ones(4), np.zeros(4), np.ones((4, 4))
    assert find({"w": kernel, "bn.bias": zeros, "bn.running_var": ones}) == ["bn.running_var"]
    assert find([kernel, zeros, ones, zeros, zeros, ones, kernel]) == ["4", "5"]  # Keras
    assert find([kernel, *(ones / k for k in (2, 3, 4, 5)), np.array(7)]) == [
        "3",
        "4",
        "5",
    ]  # torch
    assert find([kernel, zeros, ones, zeros, kernel, zeros]) == []  # LayerNorm


def test_metrics_become_columns():
    columns = to_columns({"eval-acc": 0.5, "by class": [1, 2], "missing": None})
    assert columns == {"eval_acc": 0.5, "by_class__0": 1, "by_class__1": 2}
    assert from_columns(columns) == {"eval_acc": 0.5, "by_class": [1, 2]}
    directions = rank_directions(["epsilon", "val_loss", "eval_acc"])
    assert list(directions.items()) == [
        ("eval_acc", "up"),
        ("val_loss", "down"),
        ("epsilon", "neither"),
    ]
