"""weir.simulate, with the program weir."""

import os
import signal
import subprocess
import threading
import time

import numpy as np
import pytest
from admm import Share

import weir
from weir.running import binary


@pytest.fixture(autouse=True, scope="session")
def program():
    try:
        said = subprocess.run([binary(), "sim", "--attach=3,4"], capture_output=True, text=True)
    except FileNotFoundError as error:
        pytest.skip(str(error))
    if "unknown flag" in said.stderr:
        pytest.skip(f"{binary()} is too old")


@pytest.fixture
def config(tmp_path):
    path = tmp_path / "admm.yaml"
    path.write_text("""
problem: {kind: program, dtype: float64}
clients: {count: 5, concurrency: 5}
aggregate: {kind: fedavg, weights: identical}
stop: {versions: 60}
""")
    return path


def test_runs_in_this_thread(config, tmp_path, capsys):
    threads = set()

    class Here(Share):
        def work(self, client, x, round):
            threads.add(threading.current_thread())
            return super().work(client, x, round)

    before = len(os.listdir("/proc/self/fd"))
    record = weir.simulate(
        Here, config, out=tmp_path / "run", set={"name": "a b", "stop.versions": 50}
    )
    assert threads == {threading.main_thread()}
    assert record.folder == tmp_path / "run"
    assert record.summary["name"] == "a b" and record.summary["versions"] == 50
    residual = record.versions()["residual"]
    assert residual[-1] < 1e-5 * residual[0]
    assert sum(t.size for t in record.model().values()) == 50
    assert len(record.updates()["client"]) == 250
    assert "residual" in record._repr_html_()
    assert "residual" in capsys.readouterr().err
    assert (
        len(os.listdir("/proc/self/fd")) <= before + 1
    )  # the mapping has a descriptor until it is collected


def test_clients_evaluate(config, tmp_path):
    class Holds(Share):
        def validate(self, client, x):
            return {"residual": float(client)}, client

    sets = {"evaluate.by": "clients", "stop.versions": 2}
    record = weir.simulate(Holds, config, out=tmp_path / "run", set=sets)
    assert record.summary["metrics"]["residual"]["final"] == (1 + 4 + 9 + 16) / (1 + 2 + 3 + 4)


def test_personal_models(config, tmp_path):
    seen = []

    class Personal(Share):
        def work(self, client, x, round):
            client.state["rounds"] = round.number
            return super().work(client, x, round)

        def evaluate(self, x, version):
            seen.append(version)
            return super().evaluate(x)

        def validate(self, client, x):
            assert [0, 10, 20, 30, 40][client] == 10 * client.id and {client: 1} == {client.id: 1}
            return {"residual": client.state.get("rounds", 0)}, 1

    sets = {"evaluate.by": "clients", "evaluate.every": 1, "stop.versions": 3}
    record = weir.simulate(Personal, config, out=tmp_path / "own", set=sets)
    assert list(record.versions()["residual"]) == [0, 1, 2, 3]
    assert record.client(4).state["rounds"] == 3
    assert list(record.clients()["client"][-5:]) == [0, 1, 2, 3, 4]
    assert list(record.clients()["residual"][::5]) == [0, 1, 2, 3]

    sets = {"evaluate.every": 1, "stop.versions": 3, "checkpoint": {"best": "residual", "every": 2}}
    record = weir.simulate(Personal, config, out=tmp_path / "all", set=sets)
    assert seen == [0, 1, 2, 3]
    assert record.summary["best_model"]["version"] == 3  # it only gets better
    assert all((record.model("best")[k] == v).all() for k, v in record.model().items())
    assert any((record.model(2)[k] != v).any() for k, v in record.model().items())
    with pytest.raises(FileNotFoundError, match=r"kept 2, best: load 'final'.* checkpoint.every"):
        record.model(1)


def test_own_errors_come_back(config, tmp_path):
    class Broken(Share):
        def work(self, client, x, round):
            raise KeyError("missing")

    with pytest.raises(KeyError, match="missing"):
        weir.simulate(Broken, config, out=tmp_path / "run")


def test_exit_ends_weir_too(config, tmp_path):
    class Exits(Share):
        def work(self, client, x, round):
            raise SystemExit(3)

    with pytest.raises(SystemExit):
        weir.simulate(Exits, config, out=tmp_path / "run")


@pytest.fixture
def interruptible():
    """A shell's background job ignores SIGINT, as does a process that has been a trainer."""
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)


@pytest.mark.usefixtures("interruptible")
def test_interrupt_leaves_a_record(config, tmp_path, capsys):
    class Interrupted(Share):
        def work(self, client, x, round):
            if round.number == 5:
                os.kill(os.getpid(), signal.SIGINT)
                time.sleep(10)
            return super().work(client, x, round)

    with pytest.raises(KeyboardInterrupt):
        weir.simulate(Interrupted, config, out=tmp_path / "run")
    assert "weir: interrupted after version 4" in capsys.readouterr().err
    record = weir.read(tmp_path / "run")
    assert record.summary["stopped_by"] == "interrupt" and len(record.versions()["version"]) == 5


def test_weir_is_killed(config, tmp_path, monkeypatch):
    started = []

    class Remembered(subprocess.Popen):
        def __init__(self, *args, **options):
            super().__init__(*args, **options)
            started.append(self)

    class Kills(Share):
        def work(self, client, x, round):
            started[0].kill()
            started[0].wait()
            return super().work(client, x, round)

    monkeypatch.setattr(subprocess, "Popen", Remembered)
    with pytest.raises(RuntimeError, match="weir ended with status -9"):
        weir.simulate(Kills, config, out=tmp_path / "run")


def test_diverged(config, tmp_path, capsys):
    class Diverges(Share):
        def work(self, client, x, round):
            return {"z": x["z"]}, weir.Report(np.nan, samples=1)

    assert weir.simulate(Diverges, config, out=tmp_path / "run").summary["stopped_by"] == "diverged"
    assert "not a number" in capsys.readouterr().err


def test_wrong_config(tmp_path):
    with pytest.raises(RuntimeError, match=r"other\.yaml"):
        weir.simulate(Share, tmp_path / "other.yaml")


def test_missing_program(monkeypatch):
    monkeypatch.delenv("WEIR_BINARY", raising=False)
    monkeypatch.setenv("PATH", "")
    monkeypatch.setattr("sysconfig.get_path", lambda _: "")
    with pytest.raises(FileNotFoundError, match="set WEIR_BINARY"):
        weir.simulate(Share, "config.yaml")


def test_rounds_report_any_metrics(config, tmp_path):
    seen = []

    class Telling(Share):
        def work(self, client, x, round):
            x, report = super().work(client, x, round)
            late = {"weight": np.float32(0.5)} if round.number == 2 else {"weight": None}
            return x, weir.Report(report.loss, 1, accuracy=client / 10, auc=np.nan, **late)

    def mean(model, updates, state):
        seen.append(dict(zip(updates.client, updates.report, strict=True))[3].metrics)
        return model + updates.delta.mean(0)

    record = weir.simulate(
        Telling, config, set={"stop.versions": 2}, out=tmp_path / "run", combine=mean
    )
    rows = record.updates()
    assert np.array_equal(rows["round_accuracy"], rows["client"] / 10)
    late = np.where(rows["seq"] == 2, 0.5, np.nan)
    assert np.array_equal(rows["round_weight"], late, equal_nan=True)
    assert "round_auc" not in rows
    assert seen == [{"accuracy": 0.3}, {"accuracy": 0.3, "weight": 0.5}]


def test_rounds_get_the_rate_of_the_schedule(config, tmp_path):
    class Telling(Share):
        def work(self, client, x, round):
            return super().work(client, x, round)[0], weir.Report(None, 1, lr=round.local["lr"])

    falls = {"local.lr": 8, "local.schedule": {"kind": "step", "factor": 0.5}, "stop.versions": 3}
    rows = weir.simulate(Telling, config, set=falls, out=tmp_path / "run").updates()
    assert np.array_equal(rows["round_lr"], 8 / 2.0 ** rows["base"])


def test_a_resumed_run_takes_a_new_rate(config, tmp_path):
    class Telling(Share):
        def work(self, client, x, round):
            return super().work(client, x, round)[0], weir.Report(None, 1, lr=round.local["lr"])

    weir.simulate(Telling, config, set={"local.lr": 8, "stop.versions": 2}, out=tmp_path / "run")
    later = {"local.lr": 0.5, "stop.versions": 4}
    rows = weir.simulate(Telling, resume=tmp_path / "run", set=later).updates()
    assert np.array_equal(rows["round_lr"], np.where(rows["base"] < 2, 8, 0.5))
    assert rows["base"].max() == 3


def test_a_metric_may_be_better_in_neither_direction(config, tmp_path):
    class Sized(Share):
        metrics = {"loss": "down", "size": "neither"}

        def evaluate(self, x, version):
            return {"loss": 1, "size": version}

    size = weir.simulate(Sized, config, out=tmp_path / "run").summary["metrics"]["size"]
    assert size["best"] is None and size["final"] == 60
    assert "NaN" not in (tmp_path / "run/report.html").read_text().split("<script>")[0]
    with pytest.raises(RuntimeError, match="neither up nor down: take loss"):
        weir.simulate(Sized, config, set={"checkpoint.best": "size"}, out=tmp_path / "best")
    Sized.metrics = {"loss": "lower"}
    with pytest.raises(ValueError, match='must be "up", "down" or "neither"'):
        weir.simulate(Sized, config, out=tmp_path / "typo")


class Pair(weir.Trainer):
    """Clients 0 and 1 have a hundred times the others' loss. Every round takes 20 steps."""

    statistics = ["variate"]

    def start(self):
        return {"x": np.zeros(2), "variate": np.zeros(1)}

    def work(self, client, model, round):
        trained = {name: values + 1 for name, values in model.items()}
        return trained, weir.Report(10.0 if client < 2 else 0.1, 100, steps=20)

    def evaluate(self, model):
        return {"loss": 1 / (1 + model["x"][0])}


@pytest.fixture
def simulate_pair(tmp_path):
    path = tmp_path / "pair.yaml"
    path.write_text("clients: {count: 10, concurrency: 2}\naggregate: {kind: fedavg}\n")
    return lambda more, **options: weir.simulate(
        Pair, path, set={"stop.versions": np.int64(60), **more}, out=tmp_path / "run", **options
    )


def test_the_trainer_is_the_problem(simulate_pair):
    with pytest.raises(RuntimeError, match=r"problem\.kind.*remove the section problem"):
        simulate_pair({"problem.kind": "learn"})
    assert simulate_pair({}).model()["x"][0] == pytest.approx(60)


def test_selection_follows_the_loss_without_rms(simulate_pair):
    clients = simulate_pair({"selection.kind": "heteroselect"}).updates()["client"]
    assert np.mean(clients < 2) > 0.4  # their share of all clients is 0.2


def test_ignored_steps_are_named(simulate_pair, capsys):
    simulate_pair({"local.steps_by_speed": 20})
    assert "local.steps_by_speed: client" in capsys.readouterr().err


@pytest.mark.parametrize("factor, warns", [(0.2, True), (1, False)])
def test_a_clamped_buffer_is_named(simulate_pair, factor, warns):
    def rule(model, updates, state):
        step = updates.delta.mean(axis=0)
        step[updates.part["variate"]] *= factor
        return model + step

    warnings = simulate_pair({}, combine=rule).summary.get("warnings")
    assert ("result for variate was clamped" in str(warnings)) == warns
