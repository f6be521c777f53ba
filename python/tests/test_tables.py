"""Tables as pandas writes them, and regression as scikit-learn computes it."""

import json
import subprocess

import numpy as np
import pytest

import weir
from weir.running import binary

pd = pytest.importorskip("pandas")

WRITERS = {
    "csv": lambda table, path: table.to_csv(path, index=False),
    "jsonl": lambda table, path: table.to_json(path, orient="records", lines=True),
    "parquet": lambda table, path: table.to_parquet(path),
    "xlsx": lambda table, path: table.to_excel(path),
}


def simulate(folder, problem, **sections):
    config = {"problem": problem, "clients": {"count": 3}, "stop": {"versions": 10}, **sections}
    folder.with_suffix(".yaml").write_text(json.dumps(config))
    try:
        command = [binary(), "sim", folder.with_suffix(".yaml"), "--quiet", "--out", folder]
        subprocess.run(command, check=True, timeout=300)
    except FileNotFoundError as error:
        pytest.skip(str(error))
    return weir.read(folder)


@pytest.mark.parametrize("label", ["sick", "days"])
def test_every_format_gives_the_same_model(tmp_path, label):
    pytest.importorskip("pyarrow")
    pytest.importorskip("openpyxl")
    random, n = np.random.default_rng(1), 300
    table = pd.DataFrame(
        {
            "client": random.choice(["Oslo", "Zürich", "Gent, BE"], n),
            "seen": pd.Timestamp("2020-01-01") + pd.to_timedelta(np.arange(n), "D"),
            "age": random.integers(18, 90, n),
            "crp": np.where(random.random(n) < 0.1, np.nan, random.normal(3, 1, n).round(3)),
            "dose": (random.integers(1, 99, n) / 8).astype(np.float32),
            "smoker": random.random(n) < 0.3,
            "ward": pd.Categorical(random.choice(["a", 'the "new" one'], n)),
            "sick": random.choice(["no", "yes"], n),
            "days": random.normal(20, 5, n).round(2),
        }
    ).sample(frac=1, random_state=1)  # the index is no longer a range, so Parquet stores it
    table["seen"] = table["seen"].dt.date.astype(object)
    digests = {}
    for kind, write in WRITERS.items():
        write(table[:250], tmp_path / f"Train.{kind}")
        write(table[250:], tmp_path / f"Test.{kind}")
        problem = {"dataset": f"{kind}:Train.{kind}", "label": label, "exclude": ["seen"]}
        problem |= {"missing": "mean", "categories": "columns", "partition": {"kind": "natural"}}
        run = simulate(tmp_path / kind, problem)
        assert {"test_accuracy", "test_r2"} & set(run.summary["metrics"])
        digests[kind] = run.summary["model_digest"], json.dumps(run.preprocessing())
    assert len(set(digests.values())) == 1, digests


@pytest.mark.parametrize("model", ["logistic", "mlp"])
def test_regression_agrees_with_scikit_learn(tmp_path, model):
    pytest.importorskip("sklearn")
    from sklearn import datasets, linear_model, metrics

    table = datasets.load_diabetes(as_frame=True, scaled=False).frame  # the target is whole numbers
    train, test = table[:342], table[342:]
    train.to_csv(tmp_path / "train.csv", index=False)
    test.to_csv(tmp_path / "test.csv", index=False)
    run = simulate(
        tmp_path / "run",
        {"dataset": "csv:train.csv", "model": {"kind": model}, "l2": 0.1},
        aggregate={"kind": "fedavg"},
        local={"batch": "full", "lr": 0.2 if model == "logistic" else 0.1},
        stop={"versions": 500},
        evaluate={"every": 500},
    )
    how, weights = run.preprocessing(), run.model()
    target = how["target"]

    def standardise(rows):
        return (rows[how["columns"]].to_numpy() - how["mean"]) * how["scale"]

    names = sorted(weights)  # bias and weight of each layer
    output = standardise(test) @ weights[names[1]].T + weights[names[0]]
    if model == "mlp":
        output = np.maximum(output, 0) @ weights[names[3]].T + weights[names[2]]
    predicted = output[:, 0] / target["scale"] + target["mean"]
    reported = {name: metric["final"] for name, metric in run.summary["metrics"].items()}
    rmse = metrics.root_mean_squared_error(test["target"], predicted)
    assert reported["test_rmse"] == pytest.approx(rmse, rel=1e-5)
    assert reported["test_r2"] == pytest.approx(metrics.r2_score(test["target"], predicted), 1e-5)

    ridge = linear_model.Ridge(alpha=0.1 * len(train)).fit(standardise(train), train["target"])
    if model == "logistic":
        assert predicted == pytest.approx(ridge.predict(standardise(test)), abs=0.01)
    else:
        assert reported["test_r2"] > ridge.score(standardise(test), test["target"]) - 0.05
