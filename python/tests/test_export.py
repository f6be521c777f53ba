"""What other programs read of a run, with their own readers."""

import pytest
from tiers import full

import weir


@pytest.fixture
def record(tmp_path):
    folder = tmp_path / "quickstart-1"
    folder.mkdir()
    (folder / "config.yaml").write_text("name: quickstart\nclients: {count: 5}\n")
    (folder / "versions.csv").write_text(
        "version,time,bytes_up,loss\n0,0,0,2.5\n1,0.5,100,\n2,1.5,200,0.75\n"
    )
    return weir.read(folder)


def test_tensorboard(record):
    pytest.importorskip("tensorboard")
    from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

    record.to_tensorboard()
    record.to_tensorboard()  # replaces the first
    events = EventAccumulator(str(record.folder / "tensorboard")).Reload()
    assert events.Tags()["tensors"] == ["bytes_up", "loss"]
    loss = events.Tensors("loss")
    assert [e.step for e in loss] == [0, 2]
    assert [e.tensor_proto.float_val[0] for e in loss] == [2.5, 0.75]
    assert loss[1].wall_time - loss[0].wall_time == pytest.approx(1.5)


@full
def test_mlflow(record, tmp_path, monkeypatch):
    mlflow = pytest.importorskip("mlflow")
    monkeypatch.setenv("MLFLOW_ALLOW_FILE_STORE", "true")  # needs no database
    mlflow.set_tracking_uri(tmp_path.as_uri() + "/mlruns")
    client = mlflow.MlflowClient()
    run = client.get_run(record.to_mlflow())
    assert run.info.run_name == "quickstart-1"
    assert run.data.params == {"name": "quickstart", "clients.count": "5"}
    loss = client.get_metric_history(run.info.run_id, "loss")
    assert [(m.step, m.value) for m in loss] == [(0, 2.5), (2, 0.75)]
    assert loss[1].timestamp - loss[0].timestamp == 1500
    assert "config.yaml" in [a.path for a in client.list_artifacts(run.info.run_id)]


@full
def test_wandb(record, monkeypatch):
    monkeypatch.setenv("WANDB_ERROR_REPORTING", "false")  # nothing leaves this machine
    wandb = pytest.importorskip("wandb")
    from wandb.proto.wandb_internal_pb2 import Record

    folder = record.to_wandb()
    wandb.teardown()
    # The file is a LevelDB log. Each record has a checksum, its length and a type.
    rest, rows = next(folder.glob("*.wandb")).read_bytes()[7:], []
    while rest:
        end = 7 + int.from_bytes(rest[4:6], "little")
        entry, rest = Record.FromString(rest[7:end]), rest[end:]
        if entry.HasField("history"):
            rows.append({i.key or i.nested_key[0]: float(i.value_json) for i in entry.history.item})
    assert [(r["_step"], r["time"], r.get("loss")) for r in rows] == [
        (0, 0, 2.5),
        (1, 0.5, None),
        (2, 1.5, 0.75),
    ]
