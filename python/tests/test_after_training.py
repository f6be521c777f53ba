"""Class metrics, weir evaluate and weir apply. The oracle is scikit-learn on the joined data."""

import csv
import json
import subprocess
import sys

import numpy as np
import pytest
from consortium import SITES, Cluster, Service

import weir
from weir.running import binary

pandas = pytest.importorskip("pandas")
sklearn = pytest.importorskip("sklearn.metrics")

TABLE = "categories: columns, label: outcome, class_weights: balanced, model: {kind: logistic}"


def make_table(rows, seed, classes=("healthy", "ill"), rare=0.06):
    rng = np.random.default_rng(seed)
    y = np.where(rng.random(rows) < rare, rng.integers(1, len(classes), rows), 0)
    return pandas.DataFrame(
        {
            "age": (50 + 9 * (rng.normal(size=rows) + y)).round(2),
            "blood_type": np.array(["A", "B_neg", "O"])[(rng.integers(2, size=rows) + y) % 3],
            "outcome": np.array(classes)[y],
            "pulse": (rng.normal(size=rows) + (y == 1)).round(3),
        }
    )


def run_weir(folder, *arguments, status=0):
    try:
        command = [binary(), *map(str, arguments)]
    except FileNotFoundError as error:
        pytest.skip(str(error))
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=300)
    assert done.returncode == status, done.stderr
    return done.stderr if status else done.stdout


def score_by_hand(record, table):
    """Returns the probabilities of a logistic model, without weir's reader."""
    how, (weight, bias) = (
        record.preprocessing(),
        (record.model()[f"0.{n}"] for n in ("weight", "bias")),
    )
    x = pandas.get_dummies(table).reindex(columns=how["columns"], fill_value=0).to_numpy(float)
    z = (x - how["mean"]) * how["scale"] @ weight.T + bias
    p = np.exp(np.c_[0 * z, z] if z.shape[1] == 1 else z)
    return p / p.sum(1, keepdims=True)


def check_metrics(found, confusion, record, table):
    classes = record.preprocessing()["classes"]
    y, p = table["outcome"].map(classes.index).to_numpy(), score_by_hand(record, table)
    guess, labels = p.argmax(1), range(len(classes))
    assert confusion == sklearn.confusion_matrix(y, guess, labels=labels).tolist()
    average = "binary" if len(classes) == 2 else "macro"
    ratios = sklearn.precision_recall_fscore_support(
        y, guess, average=average, zero_division=np.nan
    )
    exact = dict(zip(["precision", "recall", "f1"], ratios, strict=False))
    binned = {}
    if len(set(y)) > 1:
        exact["balanced_accuracy"] = sklearn.balanced_accuracy_score(y, guess)
        truth, scores = (y, p[:, 1]) if len(classes) == 2 else (np.eye(len(classes))[y], p)
        binned["roc_auc"] = sklearn.roc_auc_score(truth, scores)
        binned["average_precision"] = sklearn.average_precision_score(truth, scores)
    expected = {f"test_{n}": v for n, v in (exact | binned).items() if not np.isnan(v)}
    assert set(found) - {"loss", "grad_norm", "test_accuracy"} == set(expected)
    for name, value in expected.items():
        tolerance = {"test_roc_auc": 0.002, "test_average_precision": 0.01}.get(name, 1e-12)
        print(f"{name}: {found[name] - value:+.1e}")
        assert found[name] == pytest.approx(value, abs=tolerance), name


@pytest.mark.parametrize("way", [Service, Cluster])
def test_pooled_metrics_are_those_of_the_joined_data(way, tmp_path, monkeypatch):
    monkeypatch.setattr(Service, "site_rules", "leaves: {samples: 1}\n")  # exact bins
    run_weir(tmp_path, "--version")
    tests = {}
    for i, (site, rows) in enumerate(SITES.items()):
        (tmp_path / site / "data").mkdir(parents=True)
        rare = 0 if site == "porto" else 0.06 + 0.03 * i
        make_table(rows, i, rare=rare).to_csv(tmp_path / site / "data/train.csv", index=False)
        tests[site] = make_table(rows // 2, 10 + i, rare=rare)
        tests[site].to_csv(tmp_path / site / "data/test.csv", index=False)
    (tmp_path / "work").mkdir()
    config = tmp_path / "work/run.yaml"
    text = f"problem: {{dataset: 'own:train.csv', {TABLE}}}\nclients: {{count: 4}}\n"
    config.write_text(text + "stop: {rounds: 4}\ncheckpoint: {best: test_roc_auc}\n")
    with way(binary(), tmp_path) as machines:
        record = weir.read(machines.train(config))
        summary, joined = record.summary, pandas.concat(tests.values())
        final = {name: m["final"] for name, m in summary["metrics"].items()}
        check_metrics(final, summary["classification"]["confusion"], record, joined)
        assert summary["best_model"]["metric"] == "test_roc_auc"
        assert summary["label_column"] == "outcome"
        assert "Confusion matrix" in (record.folder / "report.html").read_text()
        if way is Service:
            outputs = [machines.run("ada", "evaluate", "team:1", "--json")]
            model = record.folder / "model.safetensors"
            flags = ["--config", config, "--to", "team:", "--json"]
            outputs.append(machines.run("ada", "evaluate", model, *flags))
        else:
            (tmp_path / "again").mkdir()
            start = f"start: {record.folder}/model.safetensors, dataset"
            config = tmp_path / "again/run.yaml"
            config.write_text(text.replace("dataset", start) + "evaluate: {only: true}\n")
            folder = machines.train(config)
            assert weir.read(folder).summary["updates"]["sent"] == 0
            outputs = [machines.run("ada", "evaluate", folder, "--json")]
    for result in map(json.loads, outputs):
        check_metrics(result["metrics"], result["confusion"], record, joined)
        assert {site["name"] for site in result["sites"]} == set(SITES)
        for site in result["sites"]:
            check_metrics(site["metrics"], site["confusion"], record, tests[site["name"]])


def train(folder, table, test, problem=TABLE):
    table.to_csv(folder / "train.csv", index=False)
    test.to_csv(folder / "test.csv", index=False)
    config = f"problem: {{dataset: 'csv:train.csv', partition: {{kind: iid}}, {problem}}}\n"
    (folder / "run.yaml").write_text(config + "clients: {count: 3}\nstop: {versions: 20}\n")
    run_weir(folder, "sim", "run.yaml", "--out", "run")
    return weir.read(folder / "run")


@pytest.mark.parametrize("classes", [("healthy", "ill"), ("=1+1", 'a, "b"', "<ü>")])
def test_predictions_reproduce_the_run(classes, tmp_path):
    test = make_table(700, 2, classes, 0.4)
    record = train(tmp_path, make_table(900, 1, classes, 0.4), test)
    final = {name: m["final"] for name, m in record.summary["metrics"].items()}
    check_metrics(final, record.summary["classification"]["confusion"], record, test)
    assert json.loads(run_weir(tmp_path, "evaluate", "run", "--json"))["metrics"] == final

    shuffled = test[["pulse", "outcome", "blood_type", "age"]].assign(ward=["x", "y"] * 350)
    shuffled.to_parquet(tmp_path / "new.parquet")
    for table in tmp_path / "new.parquet", shuffled.drop(columns="outcome"):
        found = record.predict(table)
        assert np.mean(found["prediction"] == test["outcome"]) == final["test_accuracy"]
        assert found["probabilities"] == pytest.approx(score_by_hand(record, test), abs=1e-5)
    lines = run_weir(tmp_path, "apply", "run", "new.parquet", "--keep", "ward").splitlines()
    rows = list(csv.DictReader(lines))
    assert [row["ward"] for row in rows] == list(shuffled["ward"])
    assert [row["prediction"] for row in rows] == [
        c.replace("=", "'=") for c in found["prediction"]
    ]

    result = json.loads(run_weir(tmp_path, "evaluate", "run", "new.parquet", "--by=ward", "--json"))
    check_metrics(result["metrics"], result["confusion"], record, test)
    check_metrics(
        result["sites"][1]["metrics"], result["sites"][1]["confusion"], record, test[1::2]
    )


def test_faults_of_a_table_are_named(tmp_path):
    test = make_table(50, 2)
    record = train(tmp_path, make_table(400, 1), test)
    for column in "age", "blood_type":
        with pytest.raises(ValueError, match=f"lacks columns that the model needs: {column} "):
            record.predict(test.drop(columns=column))
    with pytest.warns(UserWarning, match="the model does not know: AB"):
        record.predict(test.assign(blood_type="AB"))
    gap = test.drop(columns="outcome").mask(test.index.to_series() == 3, axis=0)
    with pytest.raises(ValueError, match="missing value"):
        record.predict(gap)
    dropped = record.predict(gap, missing="drop")["prediction"]
    assert [i for i, name in enumerate(dropped) if name is None] == [3]
    assert None not in record.predict(gap, missing="mean")["prediction"]
    test.drop(columns="outcome").to_csv(tmp_path / "new.csv", index=False)
    assert "no label column outcome" in run_weir(tmp_path, "evaluate", "run", "new.csv", status=2)
    assert "exists" in run_weir(tmp_path, "apply", "run", "new.csv", "-o", "new.csv", status=2)


def test_a_regression_predicts_in_its_own_unit(tmp_path):
    test = make_table(200, 2, rare=0.5)
    record = train(tmp_path, make_table(600, 1, rare=0.5), test, "categories: columns, label: age")
    rmse = record.summary["metrics"]["test_rmse"]["final"]
    errors = record.predict(test)["prediction"] - test["age"]
    assert np.sqrt(np.mean(errors**2)) == pytest.approx(rmse, rel=1e-5)
    result = json.loads(run_weir(tmp_path, "evaluate", "run", "test.csv", "--json"))
    assert result["metrics"]["test_rmse"] == pytest.approx(rmse, rel=1e-5)


PERSONAL_TRAINER = """
import numpy as np, weir

class Personal(weir.Trainer):
    metrics = {"error": "down"}
    def start(self):
        return {"w": np.zeros(2, "f")}
    def work(self, client, x, round):
        client.state["offset"] = float(round.number * (client.id + 1))
        return {"w": x["w"] + 1}, weir.TrainResult(1.0, 1)
    def validate(self, client, x):
        return {"error": float(x["w"][0]) + client.state.get("offset", 0.0)}, client.id + 1

weir.serve(Personal)
"""


def test_a_trainer_is_evaluated_with_its_clients_states(tmp_path):
    (tmp_path / "personal.py").write_text(PERSONAL_TRAINER)
    config = {
        "problem": {"kind": "program", "command": [sys.executable, "personal.py"]},
        "clients": {"count": 3},
        "aggregate": {"kind": "fedavg"},
        "evaluate": {"by": "clients", "every": 1},
        "checkpoint": {"every": 2},
        "stop": {"versions": 3},
    }
    (tmp_path / "run.yaml").write_text(json.dumps(config))
    run_weir(tmp_path, "sim", "run.yaml", "--out", "run")
    errors = weir.read(tmp_path / "run").versions()["error"]
    for version, model in (3, "run"), (2, "run/models/2.safetensors"):
        result = json.loads(run_weir(tmp_path, "evaluate", model, "--json"))
        assert result["metrics"] == {"error": errors[version]}
        assert [site["rows"] for site in result["sites"]] == [1, 2, 3]


def show(folder, name, *sets):
    return run_weir(folder, "data", "show", name, *(f"--set=problem.{s}" for s in sets))


def test_parquet_keeps_its_declared_types(tmp_path):
    rng = np.random.default_rng(0)
    table = pandas.DataFrame(
        {
            "half": rng.normal(size=300).astype("float16"),
            "code": rng.choice(["01", "02", "10"], 300),
            "grade": pandas.Categorical(rng.integers(4, size=300)),
            "measured": rng.normal(size=300).round(3).astype(str),
            "label": rng.integers(2, size=300),
        }
    )
    table.to_parquet(tmp_path / "t.parquet")
    assert "300 rows, 9 features" in show(tmp_path, "t.parquet", "categories=columns")
    assert "300 rows, 4 features" in show(tmp_path, "t.parquet")


def test_partition_folders_are_columns(tmp_path):
    table = make_table(400, 1, rare=0.5).assign(
        client=["a b", "c/d"] * 200, split=["train"] * 300 + ["test"] * 100
    )
    table.to_parquet(tmp_path / "t", partition_cols=["split", "client", "blood_type"])
    for name in "t", "parquet:t/*/*/*/*.parquet":
        shown = show(tmp_path, name, "label=outcome", "categories=columns")
        assert "300 + 100 rows, 5 features" in shown
    assert "blood_type (names of folders)" in show(tmp_path, "t", "label=outcome")
    sets = ["dataset=parquet:t", "label=outcome", "partition.kind=natural"]
    flags = [*(f"--set=problem.{s}" for s in sets), "--set=clients={count: 2, concurrency: 2}"]
    summary = json.loads(run_weir(tmp_path, "sim", "quickstart", *flags, "--json"))
    assert "2 clients have 150 to 150" in summary["data"]


def test_merged_cells_fill_their_rows(tmp_path):
    book = pytest.importorskip("openpyxl").Workbook()
    for row in [["Admissions"], ["ward", "x", "label"]]:
        book.active.append(row)
    for i in range(60):
        book.active.append(["north" if i < 30 else "south", i * 7 % 11, i // 30])
    for cells in "A1:C1", "A3:A32", "A33:A62":
        book.active.merge_cells(cells)
    book.save(tmp_path / "t.xlsx")
    assert "60 rows, 3 features" in show(tmp_path, "t.xlsx", "categories=columns")


def test_a_parquet_file_that_is_too_large_is_refused_unread(tmp_path):
    pyarrow = pytest.importorskip("pyarrow")
    parquet = pytest.importorskip("pyarrow.parquet")
    group = pyarrow.table({f"c{i}": pyarrow.nulls(1 << 20, pyarrow.int32()) for i in range(33)})
    with parquet.ParquetWriter(tmp_path / "t.parquet", group.schema) as writer:
        for _ in range(32):
            writer.write_table(group)
    message = run_weir(tmp_path, "data", "show", "t.parquet", status=2)
    assert "too large: 33554432 rows of 33 columns" in message
