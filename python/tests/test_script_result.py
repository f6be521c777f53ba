"""weir run: the script's files and exit status, its precision, its data, and --compare."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

torch = pytest.importorskip("torch")

from sites import run_weir
from tiers import full

import weir

SCRIPT = """
import os, sys, torch, weir
from torch.utils.data import DataLoader, TensorDataset
client = os.environ.get("WEIR_FOLDER", "alone.files")[-7]
torch.manual_seed(0)
x = torch.randn(160, 40); y = x @ torch.randn(40, 1)
model, rate, shuffles = torch.nn.Linear(40, 1), 0.01, True
{before}
optimizer = torch.optim.SGD(model.parameters(), rate)
loader = weir.prepare(model, optimizer, DataLoader(TensorDataset(x, y), 4, shuffle=shuffles))
for epoch in loader.epochs(3):
    for inputs, targets in loader:
        optimizer.zero_grad(); (model(inputs) - targets).square().mean().backward(); optimizer.step()
    loader.report(val_loss=(model(x) - y).square().mean())
    {between}
{after}
"""  # noqa: E501


def simulate(folder: Path, *flags: str, **parts: str) -> subprocess.CompletedProcess[str]:
    parts = dict.fromkeys(("before", "between", "after"), "") | parts
    (folder / "train.py").write_text(SCRIPT.format(**parts))
    command = ["--out", "run", *flags, "--", sys.executable, "train.py"]
    return run_weir(folder, "run", "--simulate=1,1", *command)


def list_findings(folder: Path) -> list[str]:
    summary = json.loads((folder / "run/summary.json").read_text())
    return [finding["kind"] for finding in summary["findings"]]


def test_a_failed_ending_and_other_validation_data_are_named(tmp_path: Path) -> None:
    ended = simulate(tmp_path, between="y = y + 9 * weir.machine", after="print(undefined)")
    assert ended.returncode == 1 and "no script has come to its end" in ended.stderr
    expected = {"no_script_ended", "metrics_differ"}
    assert expected <= set(list_findings(tmp_path))


def test_a_model_without_its_average_is_neither_advised_nor_loaded(tmp_path: Path) -> None:
    before = "import copy, functools; weir.prepare = functools.partial(weir.prepare, ema=copy.deepcopy(model))"  # noqa: E501
    ended = simulate(tmp_path, before=before)
    assert "lack its moving average" in ended.stdout and "load_into" not in ended.stdout, ended
    run, model = weir.read(tmp_path / "run"), torch.nn.Linear(40, 1)
    with pytest.raises(ValueError, match="moving average"):
        run.load_into(model, "best")
    model.load_state_dict(run.state_dict(), strict=False)


WITH_UNSENT_TENSORS = """
model.register_buffer("epochs", torch.tensor(0))
model.register_buffer("seen", torch.zeros({seen}, dtype=torch.bool))
model.bias.requires_grad_(False)
losses = iter([2, 1, 3])
"""


@pytest.mark.parametrize("seen", [3, pytest.param(1 << 17, marks=full)])
def test_a_loaded_model_has_its_unsent_tensors_or_is_refused(tmp_path: Path, seen: int) -> None:
    before = WITH_UNSENT_TENSORS.format(seen=seen)
    between = "loader.report(val_loss=next(losses)); model.epochs += 1; model.seen[epoch] = True"
    slow_steps = "--set=clients.speed.unit=1000s"  # measured ones may earn a warning of transfers
    after = "torch.save(model.bias, 'b')"
    ended = simulate(tmp_path, slow_steps, before=before, between=between, after=after)
    assert ended.returncode == 0 and "warning" not in ended.stderr, ended.stderr
    run, model = weir.read(tmp_path / "run"), torch.nn.Linear(40, 1)
    exec(before, {"model": model, "torch": torch})
    with pytest.raises(ValueError, match="bias has other values" if seen == 3 else "changed seen"):
        run.load_into(model)
    if seen == 3:
        model.bias.data = torch.load(tmp_path / "b").detach().bfloat16()
        assert run.load_into(model, "best").epochs == 1
        assert run.load_into(model).epochs == 2 and model.seen.tolist() == [True, True, False]


@full
@pytest.mark.parametrize(
    "flags, is_compressed",
    [([], False), (["--bandwidth=1kbit"], True), (["--set=compress.density=0.25"], True)],
)
def test_a_rate_of_zero_changes_no_weight(
    tmp_path: Path, flags: list[str], is_compressed: bool
) -> None:
    ended = simulate(tmp_path, *flags, before="rate = 0; torch.save(model.weight, 'start.pt')")
    assert ended.returncode == 0, ended.stderr
    final = weir.read(tmp_path / "run").state_dict("final")
    assert torch.equal(final["weight"], torch.load(tmp_path / "start.pt"))
    assert ("topk" in (tmp_path / "run/config.yaml").read_text()) == is_compressed


@full
def test_compare_names_what_differs_and_leaves_nothing(tmp_path: Path) -> None:
    (tmp_path / ".gitignore").write_text("ignored\n")
    (tmp_path / "ignored").write_text("data")
    ended = simulate(
        tmp_path,
        "--compare",
        before="assert open('ignored').read() == 'data' and not os.path.exists('after-3')",
        between="if client == 'e' and epoch == 0: optimizer.param_groups[0]['lr'] /= 2\n"
        "    if client == 'e' and epoch == 1: break",
        after="open(f'after-{epoch + 1}', 'w').close()",
    )
    assert ended.returncode == 0, ended.stderr
    for difference in (
        "files written only alone: after-2",
        "files written only in the run: after-3",
        "validations: 2 alone, and 3 in the run",
        "0.005 alone, and 0.01 in the run",
    ):
        assert difference in ended.stdout
    left = {path.name for path in tmp_path.iterdir()}
    assert left == {".gitignore", "ignored", "train.py", "run", "after-3"}


@full
def test_a_refusal_precedes_the_script_alone(tmp_path: Path) -> None:
    ended = simulate(tmp_path, "--compare", before="if client == '1': x, y = x[:80], y[:80]")
    assert ended.returncode == 1 and "few-sites.yaml" in ended.stderr
    assert "running the script alone" not in ended.stderr


TRAINER = """
import torch, transformers, weir.hf
torch.manual_seed(0)
data = [{"x": x, "labels": x.sum()} for x in torch.randn(320, 4)]
class Net(torch.nn.Module):
    def __init__(self):
        super().__init__(); self.line = torch.nn.Linear(4, 1)
    def forward(self, x, labels): return {"loss": (self.line(x)[:, 0] - labels).square().mean()}
arguments = transformers.TrainingArguments("a/out", learning_rate=0.03, save_steps=60, report_to=[])
trainer = weir.hf.prepare(transformers.Trainer(Net(), arguments, train_dataset=data))
trainer.train()
assert transformers.trainer_utils.get_last_checkpoint("a/out") == "a/out/checkpoint-120"
trainer.evaluate(data)
"""


@full
def test_a_trainer_that_evaluates_only_at_its_end_is_compared(tmp_path: Path) -> None:
    pytest.importorskip("transformers")
    (tmp_path / "t.py").write_text(TRAINER)
    ended = run_weir(tmp_path, "run", "--simulate=1,1", "--compare", "--", sys.executable, "t.py")
    assert ended.returncode == 0, ended.stderr
    assert "fall in loss since the first training loss" in ended.stdout
    assert "Both sides have the same files" in ended.stdout
    assert (tmp_path / "runs/t-1/trainers/0.files/out/checkpoint-120").is_dir()
    resuming = TRAINER.replace("train()", "train(resume_from_checkpoint=True)")
    (tmp_path / "t.py").write_text(resuming)
    ended = run_weir(tmp_path, "run", "--simulate=1", "--", sys.executable, "t.py")
    assert ended.returncode == 1 and "raise num_train_epochs" in ended.stderr, ended.stderr


LIGHTNING = """
import os, lightning, torch, weir.lightning
class Net(lightning.LightningModule):
    def __init__(self):
        super().__init__(); self.line = torch.nn.Linear(4, 1)
    def training_step(self, x):
        self.log("step_seen", float(self.global_step))
        if self.global_step == 30 and not os.path.exists("killed"):
            self.logger.save(); open("killed", "w").close(); os._exit(9)
        return self.line(x).square().mean()
    def test_step(self, x): pass
    def configure_optimizers(self): return torch.optim.SGD(self.parameters(), 0.1)
options = {"logger": lightning.pytorch.loggers.CSVLogger("."), "log_every_n_steps": 1}
data = torch.utils.data.DataLoader(torch.randn(40, 4), 2, shuffle=True)
trainer = weir.lightning.prepare(lightning.Trainer(max_epochs=2, **options))
trainer.fit(Net(), data)
path = trainer.checkpoint_callback.best_model_path
trainer.test(dataloaders=data, ckpt_path="best")
assert os.path.samefile(path, trainer.checkpoint_callback.best_model_path)
assert os.path.relpath(path).startswith("lightning_logs")
"""


@full
def test_a_checkpoint_of_lightning_names_the_scripts_own_paths(tmp_path: Path) -> None:
    pytest.importorskip("lightning")
    (tmp_path / "t.py").write_text(LIGHTNING)
    ended = run_weir(tmp_path, "run", "--simulate=1", "--", sys.executable, "t.py")
    assert ended.returncode == 0, ended.stderr
    tables = [p.read_text() for p in tmp_path.glob("lightning_logs/version_0/metrics*.csv")]
    assert all(f",{step}.0\n" in "".join(tables) for step in range(40))  # also before the crash
