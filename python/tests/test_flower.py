"""Flower apps, run by the program weir. The oracle is Flower's own loop, in this process.

WEIR_TESTS=full compares every strategy in both APIs, and tries every refusal.
"""

import copy
import inspect
import json
import os
import re
import runpy
import shutil
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from tiers import full

pytest.importorskip("flwr")

from flwr.app import Context, RecordDict
from flwr.server import Server, SimpleClientManager
from flwr.serverapp.strategy import Strategy

import weir
from weir.flower.evaluations import Evaluations
from weir.flower.metrics import from_columns, rank_directions, to_columns
from weir.flower.model import Model
from weir.flower.replies import Reply
from weir.running import binary

APP = Path(__file__).parent / "flower_app"
CLIENTS = 5
STRATEGIES = (
    "FedAvg FedProx FedAvgM FedAdam FedYogi FedAdagrad FedMedian FedTrimmedAvg Krum".split()
)
WITH_COPIES = ["aggregate.kind=fedbuff", "aggregate.size=1", "evaluate.every=1"]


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
    # The legacy loop calls clients from threads, and hides their errors. np.load parses a header
    # with the module ast, which is not thread-safe in Python 3.11.
    lock = threading.Lock()

    def deliver(message):
        with lock:
            message.content = copy.deepcopy(message.content)
            return cases[f"{prefix}client_app"](message, nodes[message.metadata.dst_node_id])

    with suppress(ImportError):  # older versions have none
        from flwr.supercore.task_identity import TaskIdentity

        TaskIdentity.task_id = TaskIdentity.run_id = TaskIdentity.node_id = 1
    pushed = {}

    def push(messages):
        for message in messages:
            message.metadata.__dict__["_message_id"] = str(id(message))
            pushed[message.metadata.message_id] = message
        return list(pushed)

    grid = SimpleNamespace(
        run=SimpleNamespace(run_id=1),
        get_node_ids=lambda: list(nodes),
        send_and_receive=lambda messages, timeout=None: [deliver(m) for m in messages],
        push_messages=push,
        pull_messages=lambda ids: [deliver(pushed.pop(i)) for i in ids],
    )
    cases[f"{prefix}server_app"](grid, Context(1, 1, {}, RecordDict(), config))
    return json.loads(Path("result.json").read_text())


def assert_close(ours, theirs):
    if isinstance(theirs, dict):
        assert list(ours) == list(theirs)
        assert_close(list(ours.values()), list(theirs.values()))
    elif isinstance(theirs, list):
        for a, b in zip(ours, theirs, strict=True):
            assert_close(a, b)
    elif isinstance(theirs, str):
        assert ours == theirs
    else:
        assert ours == pytest.approx(theirs, rel=1e-5, abs=1e-6)


def read_files(folder):
    return {path.name: json.loads(path.read_text()) for path in sorted(Path(folder).glob("*.json"))}


def assert_as_in_flower(app, prefix, strategy):
    """Compares all files that the app has written."""
    assert len(run_in_flower(prefix, strategy)["metrics"]["train"]) >= 2
    assert_close(read_files(app), read_files("."))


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
    assert_as_in_flower(app, prefix, strategy)
    assert "# asynchronous" in done.stdout
    assert "round_train_loss" in weir.read("run").updates()


@full
@pytest.mark.parametrize("strategy", ["Feedback", "Choosy"])
def test_messages_may_depend_on_results_and_skip_clients(app, strategy):
    simulate(f"problem.args.strategy={strategy}")
    assert_as_in_flower(app, "", strategy)


@pytest.mark.parametrize("command", ["sim", pytest.param("up", marks=full)])
def test_history_and_best_model_are_flowers(app, command):
    run_weir(
        command, "app", "--out=run", sets=["problem.processes=1", "problem.args.strategy=Best"]
    )
    assert_as_in_flower(app, "", "Best")
    assert list(read_files(app)) == ["best.json", "history.json", "result.json"]
    recorded = weir.read("run").versions()["client_loss"][1:]
    assert_close(recorded.tolist(), read_files(".")["history.json"])


@full
@pytest.mark.parametrize("command", ["sim", "up"])
def test_own_loop_stops_early(app, command):
    sets = ["problem.processes=1", "problem.args.strategy=Patient"]
    run_weir(command, "app", "--out=run", sets=sets)
    assert_as_in_flower(app, "", "Patient")
    summary = weir.read("run").summary
    assert (summary["versions"], summary["stopped_by"]) == (2, "finished")


def test_should_stop_sees_the_model_and_ends_the_run(app):
    if "should_stop" not in inspect.signature(Strategy.start).parameters:
        pytest.skip("this Flower has no should_stop")
    simulate("problem.args.strategy=stopping")
    assert_as_in_flower(app, "", "stopping")
    summary = weir.read("run").summary
    assert (summary["versions"], summary["stopped_by"]) == (2, "finished")
    shutil.rmtree("run")
    done = simulate("problem.args.strategy=stopping", *WITH_COPIES)
    assert "should_stop is not called" in done.stderr


@full
def test_later_strategy_runs_outside_the_run(app):
    assert "starts another strategy" in simulate("problem.args.strategy=Twice").stderr
    assert_as_in_flower(app, "", "Twice")


def test_state_of_clients_and_strategy_survives_crashes(app):
    done = simulate("problem.args.strategy=Custom", "problem.args.crash=true")
    assert (app / "client-crashed").exists() and (app / "server-crashed").exists()
    assert "the ServerApp's process has died" in done.stderr
    ours, theirs = read_files(app)["result.json"], run_in_flower("", "Custom")
    del ours["metrics"]["train"], theirs["metrics"]["train"]  # the record has all clients'
    assert_close(ours, theirs)


@full
def test_resumed_run_warns_and_keeps_the_strategys_attributes(app):
    (app / "hold").touch()
    sets = ["--set=problem.processes=1", "--set=problem.args.strategy=FedAdam"]
    with subprocess.Popen([binary(), "sim", "app", "--out=run", *sets]) as first:
        while not (app / "held").exists():
            assert first.poll() is None
            time.sleep(0.05)
        first.send_signal(signal.SIGINT)
        time.sleep(0.5)
        (app / "hold").unlink()
    assert not read_files(app)
    assert "in a resumed run, every process has its own" in run_weir("sim", "--resume=run").stderr
    assert_as_in_flower(app, "", "FedAdam")


@full
def test_cluster_gives_flowers_results(app):
    run_weir("up", "app", "--workers=2", sets=["problem.args.strategy=FedYogi"])
    assert_as_in_flower(app, "", "FedYogi")


@full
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


def test_strategy_aggregates_every_asynchronous_version(app):
    sets = ["aggregate.kind=fedbuff", "aggregate.size=2", "clients.count=6"]
    simulate("problem.args.strategy=FedAdam", *sets)
    record, result = weir.read("run"), read_files(app)["result.json"]
    assert record.summary["versions"] == 3 * 3 and record.updates()["staleness"].max() > 0
    assert_close(result["arrays"], [array.tolist() for array in record.model().values()])
    assert len(result["metrics"]["clients"]) == 3


@full
@pytest.mark.parametrize(
    ("command", "change"),
    [
        ("up", "aggregate.memory=mean"),
        ("sim", "compress.kind=topk"),
        ("sim", "stop.versions=2"),
        ("sim", "stop.versions=4"),
    ],
)
def test_app_saves_the_runs_model(app, command, change):
    edit_project(app, "cases:", "cases:legacy_")
    run_weir(command, "app", "--out=run", sets=["problem.processes=1", change])
    model = [array.tolist() for array in weir.read("run").model().values()]
    assert_close(read_files(app)["result.json"]["arrays"], model)


@full
def test_asynchronous_strategy_saves_the_clusters_model(app):
    sets = ["problem.processes=1", "problem.args.strategy=FedAdam", "aggregate.kind=fedbuff"]
    run_weir("up", "app", "--out=run", sets=sets)
    model = [array.tolist() for array in weir.read("run").model().values()]
    assert_close(read_files(app)["result.json"]["arrays"], model)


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
        ("problem.args.lr=1", "problem.args.lr: unknown key; the app's run config has strategy"),
        pytest.param("problem.args.strategy=train", "vertical or split learning", marks=full),
        pytest.param("problem.args.strategy=FedXgbBagging", "tree models", marks=full),
        pytest.param("clients.count=1", "FedAvg waits for 2 clients", marks=full),
    ],
)
def test_refused_before_the_run(app, change, reason):
    assert reason in simulate(change, status=2).stderr
    assert not Path("run").exists()


@pytest.mark.parametrize(
    ("strategy", "reason"),
    [
        ("Feedback", "Feedback sends clients values that depend on earlier results"),
        pytest.param("Choosy", "Choosy selects clients by a rule of its own", marks=full),
    ],
)
def test_copies_refuse_what_needs_a_live_server_app(app, strategy, reason):
    error = simulate(f"problem.args.strategy={strategy}", *WITH_COPIES, status=1).stderr
    assert "every process has its own copy" in error and reason in error
    assert not (app / "result.json").exists()


@pytest.fixture
def scripts(app):
    """Returns a project in the older style, and leaves Flower's result in the working directory."""
    task = SimpleNamespace(**runpy.run_path(str(APP / "scripts" / "task.py")))
    manager, models = SimpleClientManager(), []
    for number in range(3):
        client = task.Client(number).to_client()
        names = ("get_parameters", "fit", "evaluate")
        calls = {name: partial(lambda f, ins, **_: f(ins), getattr(client, name)) for name in names}
        manager.register(SimpleNamespace(cid=str(number), **calls))
    server = Server(client_manager=manager, strategy=task.make_strategy(models))
    task.save(server.fit(3, None)[0], models)
    return app / "scripts"


@full
def test_script_that_starts_a_simulation(scripts, monkeypatch):
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "7")
    done = run_weir("sim", str(scripts / "sim.py"), "--out=run")
    assert_close(read_files(scripts), read_files("."))
    assert "3 clients (num_clients of start_simulation)" in done.stderr
    assert re.search(r"devices:\W+7\b", Path("run/config.yaml").read_text())
    pooled = read_files(".")["result.json"]["metrics_distributed"]["median_error"]
    assert_close(weir.read("run").versions()["median_error"][1:].tolist(), [v for _, v in pooled])


@pytest.mark.parametrize("command", ["sim", pytest.param("up", marks=full)])
def test_scripts_that_start_a_server_and_clients(scripts, command):
    (scripts / "sim.py").unlink()
    run_weir(command, str(scripts))
    assert_close(read_files(scripts), read_files("."))
    assert len(list(scripts.glob("client-?.done"))) == 3
    assert "History (loss, distributed)" in (scripts / "server.log").read_text()


@full
@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ("seed=1", "several scripts start a Flower server (server.py, sim.py)"),
        (
            "problem.args.weir.server=[task.py]",
            "task.py has ended without starting a Flower server",
        ),
        ("problem.args.weir={server: [server.py], client: [client.py]}", "give its arguments"),
    ],
)
def test_scripts_are_refused_before_the_run(scripts, change, reason):
    assert reason in run_weir("sim", str(scripts), "--out=run", sets=[change], status=2).stderr
    assert not Path("run").exists()


@full
@pytest.mark.parametrize(
    ("source", "reason"),
    [
        ("import absent_library", "needs the module absent_library"),
        ("open('absent.csv')", "failed before start_client: client.py:1: FileNotFoundError"),
        ("import sys; sys.argv[1]", "give its arguments"),
        ("import sys; sys.exit(2)", "give its arguments"),
    ],
)
def test_a_client_script_that_ends_early_is_explained(tmp_path, source, reason):
    (tmp_path / "client.py").write_text(source)
    start = "from weir.flower.scripts import HeldClient; HeldClient(['client.py'], 1)"
    command = [sys.executable, "-c", start]  # the script changes its process
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert reason in done.stderr.splitlines()[-1]


@pytest.mark.parametrize("factor", [1, 100])
def test_a_percentage_keeps_the_clients_mean(factor):
    evaluations = Evaluations()
    evaluations.add_replies(1, [Reply(0, 1, {"top1": 0.5}), Reply(1, 3, {"top1": 1.0})])
    evaluations.add_aggregated(1, {"top1": 0.875 * factor})
    own = {"own_top1": 0.875} if factor == 100 else {}
    assert evaluations.report(1, None)[0] == {"top1": 0.875 * factor} | own
    assert evaluations.report(1, 0)[0] == (
        {"top1": 87.5, "own_top1": 0.5} if own else {"top1": 0.5}
    )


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
