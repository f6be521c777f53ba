"""Four sites train on their own tables. The oracle is FedAvg written by hand on the same files.

WEIR_TESTS=full adds the cases that take long: Hugging Face, and the default policy.
"""

import csv
import shutil
import sys
from pathlib import Path

import numpy as np
import pytest
from consortium import CLASSES, FEATURES, SITES, Cluster, Service, wait_for, write_tables
from tiers import IS_FULL, full

import weir
from weir.running import binary

ROUNDS, STEPS, LR = 10, 5, 0.2
FEDAVG = f"aggregate: {{kind: fedavg}}\nstop: {{versions: {ROUNDS}}}\nclients: {{count: 4}}\n"

KINDS = ["table", "trainer", "stream", "join", "hf"]
SHORT = {("service", "table"), ("service", "trainer"), ("cluster", "table"), ("cluster", "stream")}


def read_table(path):
    with open(path) as file:
        rows = list(csv.DictReader(file))
    x = np.array([[float(row[name]) for name in FEATURES] for row in rows])
    return x, np.array([CLASSES.index(row["outcome"]) for row in rows])


def fedavg_by_hand(root, standardise):
    """Returns the model, with the bias as its last column, and each site's test accuracy."""
    train = [read_table(root / site / "data" / "train.csv") for site in SITES]
    pooled = np.concatenate([x for x, _ in train])
    mean, deviation = (pooled.mean(0), pooled.std(0)) if standardise else (0, 1)

    def inputs(x):
        return np.c_[(x - mean) / deviation, np.ones(len(x))]

    model = np.zeros((3, 5))
    for _ in range(ROUNDS):
        average = np.zeros_like(model)
        for x, y in train:
            w = model.copy()
            for _ in range(STEPS):
                p = np.exp(inputs(x) @ w.T)
                w -= LR * (p / p.sum(1, keepdims=True) - np.eye(3)[y]).T @ inputs(x) / len(y)
            average += len(y) / len(pooled) * w
        model = average
    tests = [read_table(root / site / "data" / "test.csv") for site in SITES]
    return model, [np.mean((inputs(x) @ model.T).argmax(1) == y) for x, y in tests]


def write_config(folder, kind, more=FEDAVG):
    problem = "{dataset: 'own:train.csv', label: outcome, model: {kind: logistic}}"
    batch = ", batch: full"
    if kind != "table":
        batch = ""  # hospital.py always takes all rows, and weir warns of a key that nothing reads
        shutil.copy(Path(__file__).parent / "trainers" / "hospital.py", folder)
        isolate = str(kind in ("join", "hf")).lower()
        command = f"[{sys.executable}, hospital.py, {kind}]"
        problem = f"{{kind: program, command: {command}, isolate: {isolate}}}"
    local = f"{{lr: {LR}, steps: {STEPS}{batch}}}"
    (folder / "run.yaml").write_text(f"problem: {problem}\nlocal: {local}\n{more}")
    return folder / "run.yaml"


def open_machines(way, root):
    try:
        executable = binary()
    except FileNotFoundError as error:
        pytest.skip(str(error))
    write_tables(root)
    return way(executable, root)


@pytest.fixture(scope="module")
def service(tmp_path_factory):
    with open_machines(Service, tmp_path_factory.mktemp("service")) as machines:
        yield machines


@pytest.fixture
def cluster(tmp_path_factory):
    with open_machines(Cluster, tmp_path_factory.mktemp("cluster")) as machines:
        yield machines


def require_libraries(kind):
    for library in {"join": ["torch"], "hf": ["torch", "transformers"]}.get(kind, []):
        pytest.importorskip(library)


@pytest.mark.parametrize(
    ("way", "kind"),
    [(w, k) for w in ("service", "cluster") for k in KINDS if IS_FULL or (w, k) in SHORT],
)
def test_fedavg_equals_the_one_written_by_hand(way, kind, request, tmp_path):
    require_libraries(kind)
    machines = request.getfixturevalue(way)
    folder = machines.train(write_config(tmp_path, kind))
    record = weir.read(folder)
    assert record.summary["stopped_by"] == "versions", record.summary.get("error")
    expected, accuracies = fedavg_by_hand(machines.root, standardise=kind == "table")
    weight, bias = sorted(record.model().values(), key=np.ndim, reverse=True)
    error = np.abs(np.c_[weight, bias] - expected).max()
    print(f"{way}, {kind}: largest difference {error:.1e}")
    assert error < 1e-5

    sites = record.summary["sites"]
    assert {site["name"]: site["rows"] for site in sites} == SITES
    assert [round(site["weight"], 3) for site in sites] == [0.699, 0.210, 0.070, 0.021]
    assert [(site["updates"], site["absences"]) for site in sites] == [(ROUNDS, 0)] * 4
    assert [site["metrics"]["test_accuracy"] for site in sites] == pytest.approx(accuracies)
    overall = np.average(accuracies, weights=list(SITES.values()))
    assert record.summary["metrics"]["test_accuracy"]["final"] == pytest.approx(overall)
    assert np.nanmax(record.versions()["missing_clients"]) == 0
    terminal = machines.run("ada", "report", folder)
    for text in terminal, (folder / "report.html").read_text():
        assert all(word in text for word in ["4 of 4 sites", "0.699", *SITES])
    with open(folder / "sites.csv") as file:
        assert {row["site"]: int(row["rows"]) for row in csv.DictReader(file)} == SITES


@full
@pytest.mark.parametrize("kind", KINDS)
def test_the_default_policy_is_as_accurate(kind, service, tmp_path):
    require_libraries(kind)
    config = write_config(tmp_path, kind, f"stop: {{versions: {10 * ROUNDS}}}\n")
    accuracy = weir.read(service.train(config)).summary["metrics"]["test_accuracy"]["final"]
    _, by_site = fedavg_by_hand(service.root, standardise=kind == "table")
    fedavg = np.average(by_site, weights=list(SITES.values()))
    print(f"{kind}: default policy {accuracy:.4f}, fedavg {fedavg:.4f}")
    assert accuracy > fedavg - 0.01  # one standard error of the test set


def test_a_table_travels_only_if_asked(service, tmp_path):
    shutil.copy(service.root / "porto" / "data" / "train.csv", tmp_path)
    config = write_config(tmp_path, "trainer")
    refusal = service.run("ada", "submit", config, check=False)
    assert "train.csv would be copied to all servers and sites" in refusal
    config.write_text("problem: {dataset: 'csv:train.csv'}\nstop: {versions: 1}\n")
    assert "own:train.csv" in service.run("ada", "submit", config, check=False)
    assert "2 files" in service.run("ada", "submit", config, "--send-tables")


@full
def test_a_site_without_its_table_is_named(service, tmp_path):
    for site in "oslo", "bern", "porto":
        data = service.root / site / "data"
        shutil.copy(data / "train.csv", data / "new.csv")
    (service.root / "ghent" / "data" / "new.csv").symlink_to(data / "train.csv")
    config = tmp_path / "run.yaml"
    config.write_text(
        "problem: {dataset: 'own:new.csv', label: outcome}\nclients: {count: 4, minimum: 3}\n"
        "aggregate: {kind: fedavg}\nstop: {versions: 10, patience: 1}\n"
        "checkpoint: {best: train_accuracy}\nevaluate: {every: 1}\nlocal: {lr: 1.0e-12}\n"
    )
    folder = service.train(config)
    record = weir.read(folder)
    assert record.summary["stopped_by"] == "versions"
    assert "best_model" not in record.summary
    assert record.summary["metrics"]["train_accuracy"]["best"] is None
    assert np.nanmin(record.versions()["missing_clients"]) == 1
    terminal = service.run("ada", "report", folder)
    for text in service.result, terminal, (folder / "report.html").read_text():
        assert "3 of 4 sites" in text
        assert "ghent refused" in text
    assert "leads out of the data folder" in terminal


def test_sites_whose_labels_have_nothing_in_common_are_named(cluster, tmp_path):
    table = cluster.root / "ghent" / "data" / "train.csv"
    table.write_text(table.read_text().replace("mild", "1").replace("none", "0").replace("sev", ""))
    error = weir.read(cluster.train(write_config(tmp_path, "table"))).summary["error"]
    assert "labels of ghent (0, 1, ere) have nothing in common with those of oslo, bern" in error


@full
def test_a_late_site_takes_the_schema_of_the_run(cluster, tmp_path):
    more = "clients: {count: 4, minimum: 3}\naggregate: {kind: fedavg}\nevaluate: {every: 20}\n"
    more += "stop: {versions: 0, target: {metric: test_accuracy, value: 0.01}}\n"
    node = cluster.start_node(write_config(tmp_path, "table", more))
    for site in "oslo", "ghent", "porto":
        cluster.start_worker(site)
    versions = tmp_path / "n" / "run" / "versions.csv"
    wait_for(lambda: versions.exists() and versions.read_text().count("\n") > 200)
    cluster.start_worker("bern")
    assert node.wait(300) == 0
    summary = weir.read(versions.parent).summary
    assert summary["stopped_by"] == "target"  # which no evaluation without bern could reach
    bern = summary["sites"][1]
    assert (bern["rows"], bern["absences"]) == (600, 1)
    assert bern["missed_evaluations"] > 0
    assert bern["metrics"]["test_accuracy"] > 0.6  # its columns were matched by name
    assert summary["metrics"]["test_accuracy"]["at_best_version"] > 200
