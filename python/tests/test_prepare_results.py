"""Scripts that weir.prepare once trained wrongly, or refused for a false reason."""

import copy
import itertools
import random
import sys
import types

import numpy as np
import pytest

torch = pytest.importorskip("torch")

from test_prepare_habits import simulate
from tiers import full
from torch.utils.data import DataLoader, IterableDataset

import weir
from weir._prepare.data import SiteBatches
from weir._prepare.loop import list_optimizers
from weir._prepare.refusals import check_arguments, check_training
from weir._prepare.steps import StepWatch
from weir._prepare.variables import CarriedVariables
from weir._protocol.notices import UnsupportedError
from weir._torch.frozen_sample import sample_frozen


class Numbers(IterableDataset):
    def __iter__(self):
        return iter(range(9))


def test_machines_divide_a_stream_and_continue_in_it(monkeypatch):
    monkeypatch.setenv("WEIR_MACHINE_COUNT", "3")
    sites = [SiteBatches(DataLoader(Numbers()), client) for client in (0, 1, 1)]
    assert [int(x) for x in itertools.islice(sites[0], 5)] == [0, 3, 6, 1, 4]
    assert int(next(sites[1])) == 1
    sites[2].load_state_dict(sites[1].state_dict())
    assert int(next(sites[2])) == 4
    own = SiteBatches(DataLoader(weir.per_machine(Numbers())), 1)
    assert [int(x) for x in itertools.islice(own, 2)] == [0, 1]


def test_set_epoch_gets_the_scripts_number_on_every_machine():
    class Sampler(list):
        def set_epoch(self, epoch):
            told.add(epoch)

    firsts = set()
    for client in range(3):
        batches, told = SiteBatches(DataLoader(range(9), sampler=Sampler(range(9))), client), set()
        batches.enter_epoch(4)
        firsts.add(int(next(itertools.islice(batches, 12, None))))
        assert told == {4}
    assert len(firsts) == 3


def test_frozen_tensors_are_compared_all_over_but_not_their_rounding():
    def sample(tensor):
        bound = types.SimpleNamespace(name="words", own=tensor, tensor=tensor)
        return np.array(sample_frozen([bound]).get("words", []))

    words = torch.randn(500, 64)
    other = torch.cat([words[:400], torch.randn(100, 64)])
    assert abs(sample(words) - sample(words.bfloat16())).max() < 0.02
    assert abs(sample(words) - sample(other)).max() > 0.1
    assert not len(sample(weir.per_machine(other)))


class Stopper:
    def __init__(self):
        self.waited, self.limit = 0, 3


def test_a_restart_keeps_what_the_loop_has_changed_and_nothing_else(tmp_path, monkeypatch):
    monkeypatch.setenv("WEIR_KEEP", str(tmp_path))

    def run_script(state, rate):
        model, labels, own = torch.nn.Linear(4, 2), list(range(20)), random.Random(1)
        best, weights, history, stopper = np.inf, None, [], Stopper()
        kept_model, live = copy.deepcopy(model), model.state_dict()
        variables = CarriedVariables(sys._getframe(), [*model.parameters()], by_steps=False)
        if state is not None:
            return variables.restore(state), dict(locals())
        torch.nn.init.ones_(model.weight)
        best, weights, stopper.waited = torch.tensor(0.5), copy.deepcopy(model.state_dict()), 2
        kept_model.load_state_dict(weights)
        history.append(np.float32(0.5))
        own.shuffle(labels)
        variables.record(10)
        own.random()
        return variables.state_dict(), own.random(), labels

    state, drawn, labels = run_script(None, 0.1)
    is_restored, new = run_script(state, 0.2)
    assert is_restored and (new["best"], new["history"], new["stopper"].waited) == (0.5, [0.5], 2)
    assert new["weights"]["weight"].sum() == new["kept_model"].weight.sum() == 8
    assert (new["rate"], new["labels"], new["own"].random()) == (0.2, labels, drawn)
    assert new["live"]["weight"].data_ptr() == new["model"].weight.data_ptr()
    (tmp_path / "variables-10.pt").unlink()
    is_restored, new = run_script(state, 0.2)
    assert not is_restored and new["best"] == np.inf


def assert_unchanged(variables):  # an `assert` adds variables to its function
    assert not variables.has_changes()


def test_a_flag_of_a_lost_cache_is_not_restored(tmp_path, monkeypatch):
    monkeypatch.setenv("WEIR_KEEP", str(tmp_path))
    cache, is_cached, best, losses = [], False, 1.0, []
    variables = CarriedVariables(sys._getframe(), [], by_steps=False)
    assert_unchanged(variables)
    cache, is_cached, best, losses = [iter(())], True, 0.5, [0.5]  # noqa: F841
    variables.record(1)
    assert variables.has_changes()
    assert [path[-1] for path in variables.state_dict()["values"]] == ["best", "losses"]


def test_a_restart_keeps_arrays_and_the_objects_of_libraries(tmp_path, monkeypatch):
    metrics = pytest.importorskip("torchmetrics")
    monkeypatch.setenv("WEIR_KEEP", str(tmp_path))

    def run_script(state):
        losses, bank, scores, outputs = np.full(50, np.inf), torch.zeros(300, 300), [0.0] * 20, None
        data, best, scaler = torch.arange(40), metrics.MaxMetric(), torch.amp.GradScaler("cpu")
        bank_view, batch = bank[7], data[:]
        variables = CarriedVariables(sys._getframe(), [], by_steps=False)
        if state is not None:
            return variables.restore(state), dict(locals())
        losses[3], bank[7, 1], scores[2], outputs, batch = 0.5, 1, 3.0, [np.ones(3)], data + 1
        best.update(0.9), scaler.scale(torch.ones(())), scaler.update(8.0)
        variables.record(10)
        return variables.state_dict()

    is_restored, new = run_script(run_script(None))
    assert is_restored and (new["losses"].min(), new["scores"][2]) == (0.5, 3)
    assert new["bank_view"][1] == 1 and new["outputs"][0].sum() == 3
    assert (new["data"][0], new["batch"][0], new["scaler"].get_scale()) == (0, 1, 8)
    assert new["best"].compute() == pytest.approx(0.9)


def test_labels_are_not_restored_without_their_images(tmp_path, monkeypatch):
    monkeypatch.setenv("WEIR_KEEP", str(tmp_path))

    def run_script(state):
        images, labels = [object() for _ in range(20)], np.arange(20)
        variables = CarriedVariables(sys._getframe(), [], by_steps=False)
        if state is not None:
            return variables.restore(state), labels[0]
        images.reverse(), np.copyto(labels, labels[::-1])
        variables.record(10)
        return variables.state_dict()

    assert run_script(run_script(None)) == (False, 0)


def test_a_loop_without_validations_keeps_the_array_that_it_fills(tmp_path):
    source = """
import os
seen = torch.zeros(100)
for step in weir.prepare(model, optimizer).range(100):
    train(torch.randn(2, 4))
    seen[step] = 1
    if step > 70 and not os.path.exists(mark := f"killed-{weir.machine}"):
        open(mark, "w"), os._exit(9)
assert seen[:50].any() and os.path.exists(f"killed-{weir.machine}")
"""
    ended, kinds = simulate(tmp_path, source)
    assert ended.returncode == 0 and "disturbed_folder" not in kinds, ended.stderr


def test_a_restart_does_not_overwrite_the_best_checkpoint(tmp_path):
    source = """
import os
def main():
    best = 9
    prepared = weir.prepare(model, optimizer, loader)
    for epoch in prepared.epochs(4):
        for batch in prepared:
            train(batch)
            if epoch == 2 and not os.path.exists(mark := f"killed-{weir.machine}"):
                open(mark, "w"), os._exit(9)
        if (loss := [2, 1, 3, 4][epoch]) < best:
            best = loss
            torch.save(loss, "best.pt")
main()
"""
    ended, kinds = simulate(tmp_path, source)
    assert ended.returncode == 0 and "missed_validations" not in kinds, ended.stderr
    assert (tmp_path / "killed-1").exists() and torch.load(tmp_path / "best.pt") == 1


class Wrapper(torch.optim.Optimizer):
    """Skips `__init__`, as timm's Lookahead does, and counts its steps in the groups."""

    def __init__(self, inner):
        self.inner, self.param_groups, self.state = inner, inner.param_groups, {}
        self._optimizer_step_pre_hooks, self._optimizer_step_post_hooks = (
            type(inner._optimizer_step_pre_hooks)() for _ in range(2)
        )

    def step(self):
        self.inner.step()
        self.param_groups[0]["count"] = self.param_groups[0].get("count", 0) + 1


@pytest.mark.parametrize("kind", ["wrapper", "inner", "lbfgs"])
def test_a_dry_step_counts_once_and_has_no_effect(kind):
    from contextlib import ExitStack

    model = torch.nn.Linear(2, 1)
    inner = (torch.optim.LBFGS if kind == "lbfgs" else torch.optim.SGD)(model.parameters(), 0.1)
    given, before = inner if kind == "lbfgs" else Wrapper(inner), model.weight.clone()
    assert list_optimizers([given, inner]) == [given]
    check_arguments(model, [given], [torch.optim.lr_scheduler.StepLR(inner, 1)])
    settings = dict(inner.param_groups[0])

    def closure():
        (loss := model(torch.ones(2)).square().sum()).backward()
        return loss

    with ExitStack() as hooks:
        steps = StepWatch([given], model, lambda: None, hooks)
        steps.is_dry, _ = True, closure()
        given.step() if kind == "wrapper" else inner.step(closure)
    assert steps.count == 1 and model.weight.equal(before) and inner.param_groups[0] == settings


def test_only_a_scheduler_and_not_its_key_is_asked_for():
    model = torch.nn.Linear(1, 1)
    optimizer = torch.optim.SGD([{"params": model.parameters(), "initial_lr": 0.1}], 0.1)
    check_arguments(model, [optimizer], [])
    _scheduler = torch.optim.lr_scheduler.StepLR(optimizer, 1)
    with pytest.raises(UnsupportedError, match="pass it too"):
        check_arguments(model, [optimizer], [])


def test_a_schedule_free_optimiser_is_refused_by_name():
    model, kind = torch.nn.Linear(1, 1), type("Free", (torch.optim.SGD,), {"train": id, "eval": id})
    with pytest.raises(UnsupportedError, match="Free is schedule-free"):
        check_training(model, [kind(model.parameters(), 0.1)])


@pytest.mark.parametrize("machines, noise", [(1, 1.0), (2, 0.0), (2, 1.0)])
def test_opacus_is_refused_if_it_adds_noise_on_several_machines(monkeypatch, machines, noise):
    opacus = pytest.importorskip("opacus.optimizers")
    monkeypatch.setenv("WEIR_MACHINE_COUNT", str(machines))
    model = torch.nn.Linear(1, 1)
    inner = torch.optim.SGD(model.parameters(), 0.1)
    _private = opacus.DPOptimizer(
        inner, noise_multiplier=noise, max_grad_norm=1, expected_batch_size=1
    )
    if machines == 1 or not noise:
        check_training(model, [inner])
        return
    with pytest.raises(UnsupportedError, match="too small an epsilon"):
        check_training(model, [inner])


def test_the_first_version_is_one_machines_and_a_look_takes_no_batch(tmp_path):
    source = """
model.register_buffer("start", torch.zeros(()))
loader = weir.prepare(model, optimizer, loader)
for epoch in loader.epochs(2):
    looked, total = next(iter(loader)), 0
    for count, batch in enumerate(loader):
        assert count or batch is looked
        if not model.start:
            model.start += 1 + 9 * weir.machine
        train(batch, noise=1)
        total += len(batch)
    assert total / len(loader.dataset) == 1 and len(loader.dataset) == 120
"""
    ended, kinds = simulate(tmp_path, source)
    assert ended.returncode == 0 and not kinds, ended.stderr
    assert weir.read(tmp_path / "run").state_dict()["start"] == 1


@pytest.mark.parametrize("divisor", ["len(x)", pytest.param("size", marks=full)])
def test_a_mean_over_the_whole_epoch_stops_the_first_one(tmp_path, divisor):
    source = f"""
loader, size = weir.prepare(model, optimizer, loader), len(loader)
for epoch in loader.epochs(2):
    total = 0
    for batch in loader:
        train(batch, noise=1)
        total += len(batch)
    open("mean", "w").write(str(total / {divisor}))
"""
    ended, _ = simulate(tmp_path, source)
    assert ended.returncode == 1 and f"batches by {divisor}, which" in ended.stderr, ended.stderr


@full
def test_accelerate_gathers_a_whole_validation(tmp_path):
    pytest.importorskip("accelerate")
    source = """
import accelerate, tqdm
accelerator = accelerate.Accelerator(cpu=True)
loader = weir.prepare(model, optimizer, accelerator.prepare(DataLoader(x, 7, shuffle=True)))
for epoch in loader.epochs(3):
    for batch in tqdm.tqdm(loader):
        train(batch)
        if loader.step >= 43:
            break
    assert len(accelerator.gather_for_metrics(x)) == 120
"""
    ended, kinds = simulate(tmp_path, source)
    assert ended.returncode == 0 and not kinds, ended.stderr


TRAINER = """
import transformers, weir.hf
class Net(torch.nn.Module):
    def __init__(self):
        super().__init__(); self.line = model
    def forward(self, x): return {{"loss": (self.line(x) - 1).square().mean()}}
class Stream(torch.utils.data.IterableDataset):
    def __iter__(self): return ({{"x": row}} for row in x)
class Note(transformers.TrainerCallback):
    def on_save(self, args, state, control, optimizer, **_):
        count = int(optimizer.state[model.bias]["step"])
        print(state.global_step, count, file=open(f"saved-{{weir.machine}}", "a"))
arguments = transformers.TrainingArguments(
    "out", 4, max_steps={steps}, learning_rate=0.01, save_steps=20, report_to=[]
)
data = Stream() if {is_stream} else [{{"x": row}} for row in x]
trainer = transformers.Trainer(Net(), arguments, train_dataset=data, callbacks=[Note()])
weir.hf.prepare(trainer).train(resume_from_checkpoint={resumes})
"""


@full
@pytest.mark.parametrize("is_stream", [False, True])
def test_a_finished_trainer_trains_for_longer(tmp_path, is_stream):
    pytest.importorskip("transformers")
    for steps, resumes in (50, None), (110, True):
        source = TRAINER.format(steps=steps, resumes=resumes, is_stream=is_stream)
        ended, kinds = simulate(tmp_path, source)
        assert ended.returncode == 0 and not kinds, ended.stderr
        (tmp_path / "run").rename(tmp_path / f"run-{steps}")
    saved, counts = np.loadtxt(tmp_path / "saved-0").T
    assert saved.tolist() == [20, 40, 50, 60, 80, 100, 110] and all(np.diff(counts) > 0)
    assert weir.read(tmp_path / "run-110").summary["steps"] == 60


LIGHTNING = """
import lightning, weir.lightning
class Net(lightning.LightningModule):
    def __init__(self):
        super().__init__(); self.line = model
    def training_step(self, batch): return (self.line(batch) - 1).square().mean()
    def validation_step(self, batch):
        rate = optimizer.param_groups[0]["lr"]
        print(self.current_epoch, self.global_step, rate, file=open(f"seen-{{weir.machine}}", "a"))
    def configure_optimizers(self):
        return [optimizer], [torch.optim.lr_scheduler.StepLR(optimizer, 1, 0.5)]
saver = lightning.pytorch.callbacks.ModelCheckpoint("out", "last", enable_version_counter=False)
trainer = lightning.Trainer(
    max_epochs={epochs}, logger=False, callbacks=saver, num_sanity_val_steps=0
)
weir.lightning.prepare(trainer).fit(Net(), loader, DataLoader(x, 120), ckpt_path={path!r})
"""


@full
def test_a_finished_lightning_trainer_trains_for_longer(tmp_path):
    pytest.importorskip("lightning")
    for epochs, path in (2, None), (4, "out/last.ckpt"):
        ended, kinds = simulate(tmp_path, LIGHTNING.format(epochs=epochs, path=path))
        assert ended.returncode == 0 and not kinds, ended.stderr
        (tmp_path / "run").rename(tmp_path / f"run-{epochs}")
    expected = [[epoch, 60 * (epoch + 1), 0.025 / 2**epoch] for epoch in range(4)]
    assert np.loadtxt(tmp_path / "seen-0").tolist() == expected


LATE_SAVE = """
loader = weir.prepare(model, optimizer, loader)
for epoch in loader.epochs(3):
    for batch in loader:
        train(batch)
        if epoch == 2:
            with open("last.pt", "wb") as file:
                torch.save(model.state_dict(), file)
"""


@pytest.mark.parametrize("is_replaced", [False, True])
def test_a_late_save_within_a_round_fails_unless_it_is_replaced(tmp_path, is_replaced):
    after = "torch.save(model.state_dict(), 'last.pt')" * is_replaced
    ended, kinds = simulate(tmp_path, LATE_SAVE + after)
    assert ended.returncode == (not is_replaced) and not kinds, ended.stderr
    assert ("saves last.pt" in ended.stdout + ended.stderr) != is_replaced
    assert weir.read(tmp_path / "run").summary["steps"] == 180


@pytest.mark.parametrize("in_loop", ["pass", "model.eval()"])
def test_a_late_machine_that_overwrites_a_chosen_model_fails_the_run(tmp_path, in_loop):
    source = f"""
loader = weir.prepare(model, optimizer, loader)
for epoch in loader.epochs(6):
    for batch in loader:
        train(batch, noise=1)
    {in_loop}
torch.save(model.state_dict(), "best.pt")
"""
    clients = {"count": 1, "arrivals": [8]}
    ended, _ = simulate(tmp_path, source, clients)
    assert "disturbed" in (tmp_path / "run/summary.json").read_text(), ended.stderr
    assert ended.returncode == (in_loop != "pass") == ("load_into" in ended.stderr), ended.stderr
