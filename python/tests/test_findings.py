"""What a trainer finds and prints reaches the user."""

import json
import sys

import pytest
from sites import run_weir

import weir

TRAINER = """
import numpy as np, weir
from weir._protocol.notices import warn

class Trainer(weir.Trainer):
    metrics = {"rmse": "down", "pearson": "up"}
    def samples(self, client): return 10
    def start(self): return {"x": np.zeros(4, np.float32)}
    def evaluate(self, model): return {"rmse": 1 / (1 + float(model["x"][0])), "pearson": np.nan}
    def work(self, client, model, round):
        print("a line of the script", flush=True)
        warn("mild", "optimizer is unusual")
        warn("grave", "optimizer ignores the others")
        return {"x": model["x"] + 1}, weir.Report(loss=1.0, samples=10)

weir.serve(Trainer)
"""
TEXTS = ["optimizer is unusual", "optimizer ignores the others"]


def train(folder, command, **clients):
    config = {
        "problem": {"kind": "program", "command": [sys.executable, "train.py"], "processes": 1},
        "clients": {"count": 2, **clients},
        "aggregate": {"kind": "fedavg"},
        "stop": {"versions": 4},
    }
    (folder / "train.py").write_text(TRAINER)
    (folder / "run.yaml").write_text(json.dumps(config))
    flags = ["--coordinators=1", "--workers=2"] * (command == "up")
    ended = run_weir(folder, command, "run.yaml", "--out=run", *flags)
    assert ended.returncode == 0, ended.stderr
    return weir.read(folder / "run").summary, ended.stdout + ended.stderr


@pytest.mark.parametrize("command", ["sim", "up"])
def test_each_warning_is_shown_once_and_recorded(tmp_path, command):
    summary, said = train(tmp_path, command)
    report = (tmp_path / "run/report.html").read_text()
    for text in TEXTS:
        assert said.count(text) == 1, said
        assert sum(text in warning for warning in summary["warnings"]) == 1
        assert text in report
    kinds = {finding["kind"] for finding in summary["findings"]}
    assert kinds >= {"trainer:mild", "trainer:grave", "undefined_metric"}
    assert summary["stopped_by"] == "versions" and "pearson" not in summary["metrics"]
    assert "a line of the script" in run_weir(tmp_path, "logs", "run", "trainer-0").stdout


def test_a_site_with_its_own_data_discloses_no_text(tmp_path):
    summary, _ = train(tmp_path, "up", own_data=True)
    assert "trainer:grave" in {finding["kind"] for finding in summary["findings"]}
    assert not any(text in json.dumps(summary) for text in TEXTS)
