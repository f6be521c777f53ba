"""A run records its code, and a study needs nothing but Python."""

from __future__ import annotations

import functools
import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import weir
from weir._protocol.fingerprint import hash_roles
from weir.running import binary

CONFIG = """
problem: {model: {kind: logistic}}
clients: {count: 4, concurrency: 2}
local: {steps: 1}
stop: {versions: 4}
"""
CELL = """
RATE, calls, log = 0.5, 0, []
def scale(x):
    return RATE * x
def rule(model, updates, state):
    global calls
    calls += 1
    log.append(calls)
    return model + scale(updates.delta.mean(0))
"""


@pytest.fixture(autouse=True)
def enter_project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("run.yaml").write_text(CONFIG)


def define(cell: str) -> Any:
    names: dict[str, Any] = {"__name__": "__main__"}
    exec(cell, names)
    return names["rule"]


def call_weir(*args: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([binary(), *args], capture_output=True, text=True, check=True)


def list_revisions(run: str) -> list[int]:
    return [r["after_version"] for r in json.loads(Path(run, "code.json").read_text())["revisions"]]


def test_a_digest_follows_meaning_and_not_layout() -> None:
    first = hash_roles(combine=define(CELL))
    assert hash_roles(combine=define("# a remark\n\n" + CELL)) == first
    for old, new in [("RATE * x", "RATE / x"), ("0.5", "0.6"), ("mean", "sum")]:
        assert hash_roles(combine=define(CELL.replace(old, new))) != first
    a, b = (hash_roles(combine=functools.partial(define(CELL), state=n)) for n in (1, 2))
    assert a != b


def test_a_trainer_has_the_values_that_it_copies() -> None:
    def make_trainer(mu: float) -> type[weir.Trainer]:
        class Model(weir.Trainer):
            def setup(self, run: weir.Run) -> None:
                self.mu = mu

        return Model

    a, same, b = (hash_roles(trainer=make_trainer(mu)) for mu in (0.1, 0.1, 0.2))
    assert a == same != b


def test_functions_of_one_name_are_not_pooled() -> None:
    cells = [CELL, CELL.replace("mean", "sum"), CELL.replace("0.5", "0.6")]
    for i, rule in enumerate(map(define, cells)):
        for seed in (1, 2):
            weir.simulate(
                config="run.yaml", combine=rule, set={"seed": seed}, out=f"runs/{i}{seed}"
            )
    runs = [f"runs/{name}" for name in ("01", "12", "22", "11", "21", "02")]
    report = json.loads(call_weir("report", *runs, "--json").stdout)
    pools = report["pools"]
    assert [p["runs"] for p in pools] == [[0, 5], [1, 3], [2, 4]]
    assert all(p["label"].startswith("code ") and p["figures"]["bias"]["runs"] == 2 for p in pools)
    assert all(run["of_offered_weights"] for run in report["runs"])
    assert "bias" not in call_weir("report", *runs, "--latex").stdout


def test_a_function_may_read_the_seed() -> None:
    for seed in (1, 2):
        rule = define(CELL.replace("log.append(calls)", "log.append(SEED)") + f"SEED = {seed}")
        weir.simulate(config="run.yaml", combine=rule, set={"seed": seed})
    assert len(json.loads(call_weir("report", "runs", "--json").stdout)["pools"]) == 1


def test_a_built_in_model_resumes_with_functions() -> None:
    def heavy_ball(model: Any, updates: weir.Updates, state: dict[str, Any]) -> Any:
        state["v"] = updates.args["beta"] * state.get("v", 0) + updates.delta.mean(0)
        return model + state["v"]

    def choose(clients: weir.Clients, count: int, state: dict[str, Any]) -> Any:
        return clients.rng.permutation(np.flatnonzero(clients.idle))[:count]

    simulate = functools.partial(weir.simulate, combine=heavy_ball, select=choose)
    sets: dict[str, Any] = {"aggregate.args.beta": 0.5}
    whole = simulate(config="run.yaml", set=sets | {"stop.versions": 8}).summary
    assert "heavy_ball" in whole["methods"][0]["text"]
    simulate(config="run.yaml", set=sets, out="run")
    resumed = simulate(resume="run", set={"stop.versions": 8}).summary
    assert (resumed["model_digest"], list_revisions("run")) == (whole["model_digest"], [0])
    with pytest.raises(RuntimeError, match="pass it again"):
        simulate(resume="run", set={"stop.versions": 10}, combine=None)


def test_a_built_in_model_equals_the_command() -> None:
    summary = json.loads(call_weir("sim", "run.yaml", "--json").stdout)
    run = weir.simulate(config="run.yaml", out="run")
    assert run.summary["model_digest"] == summary["model_digest"]
    with pytest.raises(RuntimeError, match="began without the argument combine"):
        weir.simulate(resume="run", set={"stop.versions": 8}, combine=define(CELL))


def write_program(cell: str) -> None:
    Path("method.py").write_text(cell)
    Path("main.py").write_text("import weir\nfrom method import rule\nweir.serve(combine=rule)")
    section = {"kind": "program", "command": [sys.executable, "-B", "main.py"]}
    Path("run.yaml").write_text(f"{CONFIG}aggregate: {json.dumps(section)}")


def test_a_sweep_reuses_only_runs_of_the_present_code() -> None:
    sweep = functools.partial(call_weir, "sweep", "run.yaml", "--seeds=1", "--out=grid")
    write_program(CELL)
    first = sweep()
    write_program(CELL.replace("0.5", "5"))
    edited = sweep()
    assert "method.py has changed" in edited.stderr
    assert edited.stdout != first.stdout
    write_program(CELL)
    Path("plot.py").write_text("pass")
    restored = sweep()
    assert "reused 1 of 1 run" in restored.stderr
    assert restored.stdout == first.stdout
    Path("grid/run-1/code.json").unlink()
    assert "no record of their code" in sweep().stderr


def test_a_sweep_repeats_a_run_whose_settings_file_has_changed() -> None:
    sweep = functools.partial(call_weir, "sweep", "run.yaml", "--seeds=1", "--out=grid")
    write_program(CELL.replace("RATE * x", "float(open('rate.txt').read()) * x"))
    Path("rate.txt").write_text("0.5")
    first = sweep()
    Path("rate.txt").write_text("5")
    edited = sweep()
    assert "rate.txt has changed" in edited.stderr
    assert edited.stdout != first.stdout
    assert "different contents of rate.txt" in call_weir("report", "grid").stdout
    Path("rate.txt").write_text("0.5")
    restored = sweep()
    assert "reused 1 of 1 run" in restored.stderr
    assert restored.stdout == first.stdout


@pytest.mark.parametrize("command", [["sim"], ["up", "--coordinators=1", "--workers=1"]])
def test_the_code_is_what_a_program_has_loaded(command: list[str]) -> None:
    write_program(CELL)
    Path("plot.py").write_text("pass")
    Path("late.py").write_text("pass")
    Path("method.py").write_text(CELL.replace("calls += 1", "__import__('late')"))
    call_weir(*command, "run.yaml", "--out=run", "--set=clients.speed={kind: fixed, median: 1ms}")
    Path("plot.py").write_text("print()")
    call_weir(command[0], "--resume=run", "--set=stop.versions=6")
    (revision,) = json.loads(Path("run/code.json").read_text())["revisions"]
    assert sorted(revision["sources"]) == ["late.py", "main.py", "method.py"]


def test_a_cluster_resumes_with_changed_code() -> None:
    write_program(CELL)
    fast = "--set=clients.speed={kind: fixed, median: 1ms}"
    call_weir("up", "run.yaml", "--out=run", "--coordinators=1", "--workers=1", fast)
    write_program(CELL.replace("0.5", "0.6"))
    call_weir("up", "--resume=run", "--set=stop.versions=6")
    assert list_revisions("run") == [0, 4]


def test_a_corrected_function_continues_its_run() -> None:
    cell = "def rule(clients, count, state): return clients.idle * (1.0 if {} else typo)"
    with pytest.raises(NameError):
        weir.simulate(
            config="run.yaml", select=define(cell.format("clients.rounds.sum() < 3")), out="run"
        )
    assert weir.simulate(resume="run", select=define(cell.format("count"))).summary["versions"] == 4
    assert "select changed after version 2" in call_weir("report", "run").stdout


WITH_CHILD = """
import importlib, subprocess, numpy as np, weir
subprocess.run("true")
step = importlib.import_module("sm" + "all").STEP
class Site(weir.Trainer):
    metrics = {"x": "up"}
    def samples(self, client): return 1
    def start(self): return {"x": np.zeros(1, "f")}
    def evaluate(self, model): return {"x": float(model["x"][0])}
    def work(self, client, model, round): return {"x": model["x"] + step}, weir.Report(1.0, 1)
weir.serve(Site)
"""


@pytest.mark.parametrize("is_set", [False, True])
def test_a_key_says_that_a_child_process_loads_no_code(is_set: bool) -> None:
    problem = {"kind": "program", "command": [sys.executable, "train.py"], "processes": 1}
    config = {"problem": problem | {"loaded_code_only": is_set}, "stop": {"versions": 1}}
    Path("run.yaml").write_text(json.dumps(config | {"clients": {"count": 1}}))
    for name, text in {"train.py": WITH_CHILD, "small.py": "STEP = 1", "plot.py": ""}.items():
        Path(name).write_text(text)

    def sweep_after_edit(name: str, text: str) -> tuple[int, bool]:
        Path(name).write_text(text)
        command = [binary(), "sweep", "run.yaml", "--over=seed=1", "--seeds=1", "--out=grid"]
        said = subprocess.run(command, capture_output=True, text=True, check=True).stderr
        return len(list(Path("grid").glob("run-*"))), "set problem.loaded_code_only" in said

    assert sweep_after_edit("plot.py", "") == (1, False)
    assert sweep_after_edit("plot.py", "# edited") == ((1, False) if is_set else (2, True))
    if not is_set:
        command = [binary(), "report", *map(str, Path("grid").glob("run-*"))]
        assert "problem.loaded_code_only" in subprocess.check_output(command, text=True)
    assert sweep_after_edit("small.py", "STEP = 20") == (2 if is_set else 3, False)
