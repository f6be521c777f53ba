"""The callbacks report what their libraries report, and leave the training as it was."""

import importlib
from types import SimpleNamespace

import pytest

torch = pytest.importorskip("torch")

from torch.utils.data import DataLoader

from weir._join import validation
from weir._protocol import notices
from weir._round.written_files import watch_files
from weir._torch.ranks import Ranks

ROWS = torch.linspace(-1, 1, 20).reshape(10, 2)


def fit(package, folder, validate):
    """Trains three epochs, and calls `validate` in the midst of every step."""
    pl, torchmetrics = importlib.import_module(package), importlib.import_module("torchmetrics")

    class Net(pl.LightningModule):
        def __init__(self):
            super().__init__()
            torch.manual_seed(0)
            self.layer, self.automatic_optimization = torch.nn.Linear(2, 1), False
            self.history, self.scale, self.seen = {"losses": []}, 0.0, torchmetrics.SumMetric()

        def configure_optimizers(self):
            optimizer = torch.optim.SGD(self.parameters(), 0.1)
            optimizer.register_step_post_hook(lambda *_: validate(self.trainer))
            return [optimizer], [torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.5)]

        def training_step(self, x):
            self.optimizers().zero_grad()
            self.manual_backward(loss := (self.layer(x) - 1).square().mean())
            self.seen.update(len(x))
            self.optimizers().step()
            self.log("train_loss", loss, on_epoch=True)

        def on_validation_start(self):
            self.scale = self.layer.bias.item()

        def validation_step(self, x, _, dataloader_idx):
            self.seen.update(len(x))
            self.log("val_loss", self.layer(x).square().mean(), on_step=True, logger=False)
            self.log("scaled", self.scale * x.mean())

        def on_validation_epoch_end(self):
            self.history["losses"].append(self.scale)
            self.log("scale", self.scale)
            if self.trainer.state.fn == "fit" and not self.trainer.sanity_checking:
                self.lr_schedulers().step()

    stopper = pl.callbacks.EarlyStopping("scale", patience=3, check_on_train_epoch_end=False)
    options = {"enable_checkpointing": False, "enable_progress_bar": False, "accelerator": "cpu"}
    logger = pl.loggers.CSVLogger(folder, version=0)
    trainer = pl.Trainer(max_epochs=3, callbacks=[stopper], logger=logger, **options)
    net, loaders = Net(), [DataLoader(ROWS, 4), DataLoader(ROWS[:3], 2)]
    trainer.fit(net, DataLoader(ROWS, 5), loaders)
    state = {
        "model": [p.tolist() for p in net.parameters()],
        "rate": trainer.optimizers[0].param_groups[0]["lr"],
        "own": (net.history, net.scale, net.seen.compute().item(), stopper.wait_count),
        "log": (folder / "lightning_logs/version_0/metrics.csv").read_text(),
    }
    trainer.validate(net, loaders, verbose=False)
    return state, {name: value.item() for name, value in trainer.callback_metrics.items()}


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("package", validation.LIGHTNING_PACKAGES)
def test_lightning(package, tmp_path):
    pytest.importorskip(package)
    results = []

    def validate(trainer):
        loaders = validation.find_validation_data(trainer)
        results.append(validation.validate_lightning(trainer, loaders, Ranks()))

    state, own = fit(package, tmp_path / "with", validate)
    assert state == fit(package, tmp_path / "without", lambda _: None)[0]
    expected = {"scale": own["scale"]}
    for i in range(2):
        expected[f"val_loss_{i}"] = own[f"val_loss_epoch/dataloader_idx_{i}"]
        expected[f"scaled_{i}"] = own[f"scaled/dataloader_idx_{i}"]
    assert len(results) == 6 and results[-1] == (pytest.approx(expected), 13)


@pytest.mark.parametrize("has_names", [False, True])
def test_transformers(tmp_path, has_names):
    transformers = pytest.importorskip("transformers")
    sizes = {"d_model": 8, "d_kv": 4, "d_ff": 8, "num_layers": 1, "num_heads": 2}
    config = transformers.T5Config(
        vocab_size=8, decoder_start_token_id=0, eos_token_id=None, **sizes
    )
    rows = [{"input_ids": [2 + i] * 4, "labels": [2] * 4} for i in range(3)]

    class Counting(transformers.Seq2SeqTrainer):
        def evaluate(self, *args, **named):
            self.calls += 1
            return super().evaluate(*args, **named)

    arguments = transformers.Seq2SeqTrainingArguments(
        tmp_path,
        predict_with_generate=True,
        generation_max_length=25,
        metric_for_best_model="loss",
        report_to=[],
        use_cpu=True,
    )
    trainer = Counting(
        transformers.T5ForConditionalGeneration(config),
        arguments,
        eval_dataset={"a": rows, "b": rows[:2]} if has_names else rows,
        compute_metrics=lambda p: {"length": p.predictions.shape[1]},
        callbacks=[stopper := transformers.EarlyStoppingCallback()],
    )
    trainer.calls, trainer.state.best_metric = 0, 0.0
    metrics, samples = validation.validate_transformers(trainer, Ranks())
    assert (trainer.calls, trainer.state.log_history) == (0, [])
    assert stopper.early_stopping_patience_counter == 0
    own = trainer.evaluate()
    prefixes = ["a_", "b_"] if has_names else [""]
    assert metrics == {p + n: own[f"eval_{p}{n}"] for p in prefixes for n in ("loss", "length")}
    assert metrics[prefixes[0] + "length"] == 25 and samples == (5 if has_names else 3)
    trainer.calls, trainer.compute_metrics = 0, lambda _: torch.save(0, tmp_path / "best.pt") or {}
    validation.validate_transformers(trainer, Ranks())
    assert trainer.calls > 0


def make_trainer_with_own_log(tmp_path, calls):
    transformers = pytest.importorskip("transformers")

    class Model(torch.nn.Linear):
        def forward(self, x, labels):
            return {"loss": super().forward(x).sum() * 0 + 2}

    class OfALibrary(transformers.Trainer):
        def log(self, logs, *args):
            super().log(logs | {"eval_entropy": 3.0}, *args)

    class Own(OfALibrary):
        def log(self, logs, *args):
            calls.append(dict(logs))
            logs["val_loss"] = logs.pop("eval_loss")
            super().log(logs, *args)

    OfALibrary.log.__module__ = "trl.trainer"
    arguments = transformers.TrainingArguments(tmp_path, report_to=[], use_cpu=True)
    return Own(Model(2, 1), arguments, eval_dataset=[{"x": ROWS[0], "labels": 0}])


@pytest.mark.parametrize("needed", [["loss"], ["loss", "val_loss"]])
def test_a_scripts_own_log_runs_only_for_a_metric_that_is_needed(tmp_path, needed):
    calls = []
    trainer = make_trainer_with_own_log(tmp_path, calls)
    validation._warn_of_skipped_log.cache_clear()
    notices.take_findings()
    metrics, _ = validation.validate_transformers(trainer, Ranks(), needed=needed)
    assert metrics == {"entropy": 3} | dict.fromkeys(needed, 2)
    assert len(calls) == len(needed) - 1
    kinds = [finding["kind"] for finding in notices.take_findings()]
    assert kinds == ([] if calls else ["own_log_skipped"])


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("rank", [0, 1])
def test_a_hook_that_saves_keeps_its_records(tmp_path, rank):
    pl = pytest.importorskip("lightning.pytorch")
    losses, saved = [3, 1, 2, 4], []
    ranks = Ranks() if rank == 0 else SimpleNamespace(gather=lambda own: [len(losses) > 1, own])

    class Net(pl.LightningModule):
        def __init__(self):
            super().__init__()
            self.layer, self.best = torch.nn.Linear(2, 1), 9

        def configure_optimizers(self):
            optimizer = torch.optim.SGD(self.parameters(), 0.1)
            self.decay = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.5)
            return optimizer

        def training_step(self, x):
            return self.layer(x).sum()

        def on_train_batch_end(self, *_):
            validation.validate_lightning(self.trainer, DataLoader(ROWS, 10), ranks)

        def validation_step(self, x):
            pass

        def on_validation_epoch_end(self):
            self.decay.step()
            self.trainer.should_stop = True
            if (loss := losses.pop(0)) < self.best:
                self.best = loss
                saved.append(loss)
                if rank == 0:
                    torch.save(loss, f"{self.trainer.checkpoint_callback.dirpath}/best.pt")

    saver, net = pl.callbacks.ModelCheckpoint(tmp_path, save_top_k=0), Net()
    trainer = pl.Trainer(max_steps=4, callbacks=[saver], logger=False, accelerator="cpu")
    trainer.fit(net, DataLoader(ROWS, 2))
    assert (saved, losses, net.best) == ([3, 1], [], 1)
    assert (trainer.optimizers[0].param_groups[0]["lr"], net.decay.last_epoch) == (0.1, 0)


def test_only_files_that_remain_count_as_written(tmp_path):
    save_file = pytest.importorskip("safetensors.torch").save_file
    path, cache = tmp_path / "file", tmp_path / "__pycache__"
    cache.mkdir()
    for act, expected in (
        (lambda: torch.save(ROWS, path), True),
        (lambda: save_file({"rows": ROWS}, path), True),
        (lambda: path.write_text("best"), True),
        (lambda: print(path.read_text()), False),
        (lambda: (path.write_text("scratch"), path.unlink()), False),
        (lambda: (cache / "a.pyc").write_text(""), False),
    ):
        with watch_files() as has_written:
            act()
            assert has_written() == expected
