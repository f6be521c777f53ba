"""After training, the folders that a script has given its trainer have the run's checkpoints."""

import json
import os
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

torch = pytest.importorskip("torch")

from weir._prepare.output_folders import LightningOutput, TransformersOutput
from weir._protocol.notices import take_findings


@pytest.fixture(params=["sim", "cluster"])
def site(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.chdir(tmp_path)
    ends: dict[str, bool] = {}
    return SimpleNamespace(
        folder=tmp_path / "0.files",
        client=0,
        welcome={"kind": request.param},
        record_end=ends.update,
        record_save=lambda: None,
        ends=ends,
    )


def fit_lightning(site: Any, **saving: Any) -> Any:
    lightning = pytest.importorskip("lightning")

    class Net(lightning.LightningModule):  # type: ignore[misc,name-defined]
        def __init__(self) -> None:
            super().__init__()
            self.line = torch.nn.Linear(1, 1)

        def training_step(self, batch: Any) -> Any:
            return self.line(batch).sum()

        def configure_optimizers(self) -> Any:
            return torch.optim.SGD(self.parameters(), 0.1)

    saver = lightning.pytorch.callbacks.ModelCheckpoint(**saving)
    trainer = lightning.Trainer(
        max_epochs=1,
        callbacks=[saver],
        logger=lightning.pytorch.loggers.CSVLogger(os.getcwd()),
        enable_progress_bar=False,
        enable_model_summary=False,
    )
    output = LightningOutput(site, trainer)
    trainer.fit(Net(), torch.utils.data.DataLoader(torch.ones(2, 1)))
    output.publish()
    output.restore()
    return saver


@pytest.mark.parametrize("counts_versions, name", [(False, "best.ckpt"), (True, "best-v1.ckpt")])
def test_lightning_treats_an_old_file_as_alone(site: Any, counts_versions: bool, name: str) -> None:
    Path("ckpt").mkdir()
    Path("ckpt/best.ckpt").write_text("old")
    options = {"filename": "best", "save_last": "link", "enable_version_counter": counts_versions}
    saver = fit_lightning(site, dirpath="ckpt", **options)
    saved = (site.folder / "ckpt/best.ckpt").read_bytes()
    assert Path("ckpt", name).read_bytes() == Path("ckpt/last.ckpt").read_bytes() == saved
    assert saver.best_model_path == os.path.realpath(f"ckpt/{name}")
    assert (Path("ckpt/best.ckpt").read_bytes() == b"old") == counts_versions


def test_lightnings_default_folder_is_the_next_version(site: Any) -> None:
    Path("lightning_logs/version_0").mkdir(parents=True)
    best = Path(fit_lightning(site).best_model_path)
    assert best.is_file() and best.parent.samefile("lightning_logs/version_1/checkpoints")
    assert not os.listdir("lightning_logs/version_0")
    assert (site.folder / "lightning_logs/version_0/checkpoints" / best.name).is_file()


def save_checkpoint(site: Any, folder: str) -> Any:
    trainer = SimpleNamespace(args=SimpleNamespace(output_dir=folder), state=SimpleNamespace())
    output = TransformersOutput(site, trainer)
    best = Path(trainer.args.output_dir, "checkpoint-5")
    best.mkdir(parents=True)
    trainer.state.best_model_checkpoint = str(best)
    (best / "trainer_state.json").write_text(json.dumps(vars(trainer.state)))
    output.restore()
    return trainer


def test_a_trainers_state_names_the_scripts_folder(site: Any) -> None:
    trainer, best = save_checkpoint(site, "experiments/one"), "experiments/one/checkpoint-5"
    stored = json.loads(Path(best, "trainer_state.json").read_text())
    assert stored["best_model_checkpoint"] == trainer.state.best_model_checkpoint == best
    assert trainer.args.output_dir == "experiments/one"
    assert (site.folder / "one/checkpoint-5/trainer_state.json").is_file()


def test_a_folder_that_cannot_be_written_only_warns(site: Any) -> None:
    Path("file").touch()
    assert Path(save_checkpoint(site, "file/out").state.best_model_checkpoint).is_dir()
    assert [f["kind"] for f in take_findings()] == ["checkpoints_not_copied"]
    assert site.ends == {"is_complete": False}
