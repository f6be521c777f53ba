"""What weir.prepare follows, names and refuses. conformance/habits.py crosses the served habits."""

import itertools
import json
import random
import subprocess
import sys
from pathlib import Path

import pytest

torch = pytest.importorskip("torch")

from sites import SCRIPTS, run_weir
from tiers import find_tool, full
from torch.utils.data import DataLoader

import weir
from weir._prepare.average import find_averages
from weir._prepare.boundaries import Boundaries
from weir._prepare.data import SiteBatches, rewind_batches
from weir._prepare.numbering import DrySteps, choose_steps, rank_step
from weir._prepare.refusals import check_arguments
from weir._protocol.notices import UnsupportedError, take_findings


def test_boundaries_of_the_cases_that_go_reads_too():
    cases = json.loads((Path(__file__).parents[2] / "problem/testdata/boundaries.json").read_text())
    for case in cases:
        stated = Boundaries(**case["timeline"])
        b = stated.with_accumulation(case.get("batches_per_step", 1))
        assert [p for p in range(b.steps + 1) if b.includes(p)] == case["boundaries"]


def test_chosen_steps_are_spread_and_include_the_round_numbers():
    rng = random.Random(1)
    for _ in range(300):
        start, length = rng.randrange(1000), rng.randint(10, 90)
        steps, count = range(start, start + length), rng.randint(1, 2 * length)
        chosen = choose_steps(steps, count, rank_step)
        assert len(chosen) == count and chosen == sorted(chosen) and set(chosen) <= set(steps)
        assert len(set(chosen)) == min(count, length)
        assert all(
            abs(n - start - i * length / count) <= 4 * length / count + 1
            for i, n in enumerate(chosen)
        )
        if 2 * count >= length:
            assert {n for n in steps if (n + 1) % 10 < 2} <= set(chosen)


def test_no_step_with_an_effect_has_the_number_of_a_dry_one():
    for every in range(3, 8):
        dry = DrySteps(every, last=4 * every - 1)
        assert not any(dry.includes(dry.avoid(n)) for n in range(4 * every))


def test_sites_spread_over_a_fixed_order_and_continue_in_it():
    def read_epochs(client):
        batches, read = SiteBatches(DataLoader(range(10)), client), []
        for epoch in range(2):
            batches.enter_epoch(epoch)
            read += [int(next(batches)) for _ in range(3)]
        return read

    assert read_epochs(0) == [0, 1, 2, 3, 4, 5] and read_epochs(1) == [6, 7, 8, 9, 0, 1]


def test_only_a_restart_names_a_loader_that_cannot_repeat_its_order(capsys):
    class Endless:
        numbers = itertools.count(1)

        def __iter__(self):
            return itertools.islice(self.numbers, 10)

    batches = SiteBatches(Endless(), 0)
    next(batches)
    rewind_batches(batches, batches.state_dict())
    next(batches)
    assert not capsys.readouterr().err
    batches.load_state_dict(batches.state_dict())
    next(batches)
    assert "after a restart" in capsys.readouterr().err
    take_findings()


def test_an_average_decays_by_the_steps_of_the_script_alone():
    model, ema = torch.nn.Linear(1, 1, bias=False), [torch.zeros(1, 1)]
    torch.nn.init.ones_(model.weight)
    (average,) = find_averages(model, ema)
    average.move_to(0)
    for step in range(1, 9):
        if step % 4 == 0:  # as torchvision's references do
            ema[0].lerp_(model.weight.detach(), 0.1)
        average.observe(steps=1)
    average.move_to(40)
    assert float(ema[0]) == pytest.approx(1 - 0.9**10)
    for wrong, words in (([torch.zeros(2)], "same shapes"), (model, "a part"), (0.9, "ema.module")):
        with pytest.raises(UnsupportedError, match=words):
            find_averages(model, wrong)


def test_alone_the_numbers_are_the_scripts_own():
    model = torch.nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    loader, seen = weir.prepare(model, optimizer, DataLoader(range(3))), []
    for epoch in loader.epochs(1, 3):
        for _ in loader:
            assert len(list(loader)) == 3  # a validation on the training data counts for nothing
            seen.append((epoch, loader.step, loader.batch))
            if loader.batch > 0:
                optimizer.step()
    assert seen == [(1, 0, 0), (1, 0, 1), (1, 1, 2), (2, 2, 0), (2, 2, 1), (2, 3, 2)]
    assert (loader.step, loader.machine) == (3, 0) and not optimizer._optimizer_step_post_hooks
    assert list(weir.prepare(model, optimizer).range(2, 5, every=3)) == [2, 3, 4]
    assert weir.prepare(model, optimizer, range(0, 100, 20)).step == 0


@pytest.mark.parametrize("version", ["this", "3.10", "3.15"])
def test_break_and_keep_under_each_python(version):
    if version != "this" and not (folder := find_tool(f"python-{version}")):
        pytest.skip(f"Python {version} is missing: .ci/run --install")
    python = sys.executable if version == "this" else folder / "bin/python"
    ended = subprocess.run([python, SCRIPTS / "leaves_loops.py"], capture_output=True, text=True)
    assert ended.stdout == "right\n", ended.stderr


START = """
import copy, torch, weir
from torch.utils.data import DataLoader
torch.manual_seed(0)
x, model = torch.randn(120, 4), torch.nn.Linear(4, 1)
optimizer = torch.optim.SGD(model.parameters(), 0.05)
loader = DataLoader(x, 2, shuffle=True)
def train(batch, noise=0):
    optimizer.zero_grad()
    (model(batch) - 1 - (noise and torch.randn(1))).square().mean().backward()
    optimizer.step()
"""


def simulate(folder, source, clients=None, **problem):
    """Returns how a script has ended on two machines, and the kinds of the run's findings."""
    (folder / "t.py").write_text(START + source)
    problem = {"kind": "program", "command": [sys.executable, "t.py"], "prepared": True} | problem
    config = {"problem": problem, "clients": clients or {"count": 2}}
    (folder / "t.yaml").write_text(json.dumps(config))
    ended = run_weir(folder, "sim", "t.yaml", "--out=run")
    summary = json.loads((folder / "run/summary.json").read_text()) if not ended.returncode else {}
    return ended, [f["kind"].removeprefix("trainer:") for f in summary.get("findings", [])]


HABITS = """
ema, other = copy.deepcopy(model), torch.nn.Linear(4, 1)
other_optimizer = torch.optim.SGD(other.parameters(), 0.1)
generator = torch.Generator().manual_seed(1{offset})
{before}
loader = weir.prepare(model, optimizer)
for count, step in enumerate(loader.range(100), 1):
    train(x[torch.randint(120, (2,), generator=generator)])
    {inside}
    assert step < {limit}
"""
UNSERVED = {
    "ema=the_average": "ema.weight.data.lerp_(model.weight.data, 0.1)",
    "[model, other]": "other_optimizer.step()",
    "saves whole.pt": "if count % 5 == 0: torch.save(model, 'whole.pt')",
    "every=N": "model.train(count % 5 > 0)",
    "calls loader.report": "loader.report(val_loss=1)",
    "the same inputs": "",
}


@pytest.mark.parametrize(
    "words", [pytest.param(x, marks=[full] * (" " in x[:6])) for x in UNSERVED]
)
def test_each_habit_that_weir_cannot_follow_is_refused_early(tmp_path, words):
    offset = " + weir.machine" * bool(UNSERVED[words])
    source = HABITS.format(offset=offset, before="", inside=UNSERVED[words], limit=30)
    ended, _ = simulate(tmp_path, source)
    assert ended.returncode == 1 and words in ended.stderr, ended.stderr
    assert not ("start a new run" in ended.stderr and "--resume" in ended.stderr)
    assert "--data" not in ended.stderr


def test_what_the_script_declares_is_not_refused(tmp_path):
    before = "for item in ema, other, 'whole.pt': weir.per_machine(item)"
    inside = "\n    ".join(list(UNSERVED.values())[:3])
    source = HABITS.format(offset=" + weir.machine", before=before, inside=inside, limit=100)
    ended, kinds = simulate(tmp_path, source)
    assert ended.returncode == 0 and not kinds, ended.stderr


WORKERS_SCRIPT = """
import multiprocessing, torch, weir

class Epochs(torch.utils.data.Dataset):
    epoch = 0
    def __len__(self):
        return 40
    def __getitem__(self, index):
        return torch.tensor([float(self.epoch)])

if __name__ == "__main__":
    multiprocessing.set_start_method("forkserver")
    data, model = Epochs(), torch.nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters(), 0.05)
    loader = weir.prepare(model, optimizer, torch.utils.data.DataLoader(data, 2, num_workers=1))
    for epoch in loader.epochs(2):
        data.epoch = epoch
        for batch in loader:
            assert batch.tolist() == [[epoch], [epoch]]
            optimizer.zero_grad()
            model(batch).square().mean().backward()
            optimizer.step()
"""


def test_a_loaders_workers_may_import_the_script_again(tmp_path):
    """They do so by default from Python 3.14 on. The conformance suite forks them."""
    (tmp_path / "t.py").write_text(WORKERS_SCRIPT)
    problem = {"kind": "program", "command": [sys.executable, "t.py"], "prepared": True}
    (tmp_path / "t.yaml").write_text(json.dumps({"problem": problem, "clients": {"count": 1}}))
    ended = run_weir(tmp_path, "sim", "t.yaml", "--out=run")
    assert ended.returncode == 0, ended.stderr
    summary = weir.read(tmp_path / "run").summary
    assert summary["steps"] == 40 and not summary.get("findings")


@full
def test_a_log_by_the_batch_runs_in_epochs_of_any_length(tmp_path):
    source = """
loader = weir.prepare(model, optimizer, DataLoader(x[:107], 1, shuffle=True))
for epoch in loader.epochs(3):
    for batch in loader:
        train(batch, noise=1)
        if (loader.batch % 10 == 0 or loader.batch == 106) and loader.machine == 0:
            print(epoch, loader.batch, file=open("logged", "a"))
"""
    ended, _ = simulate(tmp_path, source)
    assert ended.returncode == 0, ended.stderr
    expected = {f"{epoch} {batch}" for epoch in range(3) for batch in [*range(0, 107, 10), 106]}
    assert set((tmp_path / "logged").read_text().splitlines()) == expected


BREAK = """
loader = weir.prepare(model, optimizer, loader)
for epoch in loader.epochs(2, every={every}):
    for batch in loader:
        train(batch)
        if loader.step + 1 >= {limit}:
            break
torch.save(model.state_dict(), f"{{loader.machine}}.pt")
"""


@pytest.mark.parametrize("every, limit", [(0, 120), (0, 90), pytest.param(20, 100, marks=full)])
def test_a_script_may_break_in_its_last_epoch(tmp_path, every, limit):
    ended, kinds = simulate(tmp_path, BREAK.format(every=every, limit=limit))
    assert ended.returncode == 0 and not kinds, ended.stderr
    run = weir.read(tmp_path / "run")
    # weir learns of a limit only at the `break`, when it has planned the round beyond it.
    assert 0 <= run.summary["steps"] - limit <= (12 if limit == 90 else 0)
    for saved in (torch.load(tmp_path / f"{machine}.pt") for machine in range(2)):
        assert all(torch.equal(saved[name], x) for name, x in run.state_dict().items())


CHANGES_WEIGHTS = """
for step, batch in weir.prepare(model, optimizer, loader).steps(30, every=10):
    if {condition}:
        model.weight.data.mul_(0.99)
    train(batch)
    if step == 29:
        torch.save(model.state_dict(), "last.pt")
"""


def test_a_change_before_every_step_is_no_part_of_the_validated_model(tmp_path):
    ended, kinds = simulate(tmp_path, CHANGES_WEIGHTS.format(condition=True))
    assert ended.returncode == 0 and not kinds, ended.stderr
    final, saved = weir.read(tmp_path / "run").state_dict(), torch.load(tmp_path / "last.pt")
    assert all(torch.equal(saved[name], x) for name, x in final.items())


def test_a_change_at_only_the_validations_is_refused(tmp_path):
    ended, _ = simulate(tmp_path, CHANGES_WEIGHTS.format(condition="step % 10 == 9"))
    assert ended.returncode and "changes the model's weights" in ended.stderr


@full
@pytest.mark.parametrize(
    "rate, words",
    [
        ("0.1 / (loader.batch + 1)", None),
        ("0.1 / (epoch + 1)", None),
        ("0.1 / (i + 1)", "by its own count"),
        ("0.1 / (i + 1 + 0 * loader.batch)", "by its own count"),
        ("0.99 * optimizer.param_groups[0]['lr'] + 0 * loader.step", "by its own count"),
    ],
)
def test_a_rate_must_follow_from_weirs_numbers_alone(tmp_path, rate, words):
    source = f"""
loader = weir.prepare(model, optimizer, loader)
for epoch in loader.epochs(2):
    for i, batch in enumerate(loader):
        optimizer.param_groups[0]["lr"] = {rate}
        train(batch)
"""
    ended, _ = simulate(tmp_path, source)
    assert ended.returncode == bool(words) and (words or "") in ended.stderr, ended.stderr


@full
def test_lightning_runs_its_hooks_and_its_average_as_alone(tmp_path):
    pytest.importorskip("lightning")
    source = """
import json, lightning, weir.lightning
class Module(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.model, self.marker, self.seen = model, torch.nn.Parameter(torch.zeros(1)), []
    def on_train_start(self):
        average._average_model.n_averaged += 1
        average._average_model.module.marker.data += 1
    def training_step(self, batch, index):
        self.seen.append((self.global_step, index))
        return (self.model(batch) - 1).square().mean()
    def configure_optimizers(self):
        return optimizer
average = lightning.pytorch.callbacks.EMAWeightAveraging(decay=0.99)
trainer = lightning.Trainer(max_epochs=3, logger=False, callbacks=average)
weir.lightning.prepare(trainer).fit(module := Module(), loader)
json.dump([module.seen, module.marker.item()], open(f"{weir.machine}.json", "w"))
"""
    ended, kinds = simulate(tmp_path, source)
    assert kinds == ["metrics_of_average"], ended.stderr
    seen, decay = json.loads((tmp_path / "0.json").read_text())  # of the slower machine
    assert len(seen) < 150 and {step for step, _ in seen} >= set(range(0, 180, 10))
    assert [step for step, index in seen if index == 0] == [0, 60, 120]
    assert decay == pytest.approx(0.99**180, rel=0.05)


LOOPS = {
    "attach": """
run = weir.join()
{before}
run.attach(model, optimizer, every=5)
while not run.over:
    {step}
""",
    "prepare": """
{before}
for _ in weir.prepare(model, optimizer).range(10):
    {step}
""",
}
GUARDS = {
    "opacus": ("", "import opacus; train(torch.randn(2, 4))", "noise follows from"),
    "early-copy": ("ema = copy.deepcopy(model)", "train(torch.randn(2, 4))", "made before"),
    "structure": ("", "train(torch.randn(2, 4)); model.bias = None", "no longer in the model"),
}


@full
@pytest.mark.parametrize("guard", GUARDS)
@pytest.mark.parametrize("interface", LOOPS)
def test_both_interfaces_have_each_guard_of_a_round(tmp_path, interface, guard):
    safetensors = pytest.importorskip("safetensors.torch")
    before, step, words = GUARDS[guard]
    (tmp_path / "t.py").write_text(START + LOOPS[interface].format(before=before, step=step))
    safetensors.save_file({"weight": torch.ones(1, 4), "bias": torch.ones(1)}, tmp_path / "start")
    problem = {"kind": "program", "command": [sys.executable, "t.py"], "start": "start"}
    config = {"problem": problem | {"prepared": True}, "clients": {"count": 1}}
    if interface == "attach":
        config |= {"problem": problem | {"isolate": True}, "stop": {"versions": 2}}
    (tmp_path / "t.yaml").write_text(json.dumps(config))
    ended = run_weir(tmp_path, "up" if guard == "opacus" else "sim", "t.yaml")
    assert words in ended.stderr


@full
def test_a_step_that_the_last_batches_do_not_fill_ends_the_epoch(tmp_path):
    source = """
loader, last = weir.prepare(model, optimizer, loader), -1
for epoch in loader.epochs(4):
    for batch in loader:
        number = loader.batch + 60 * epoch
        optimizer.param_groups[0]["lr"] = 0.05 / (1 + number)
        if number - last >= 1 + number // 20:
            train(batch)
            last = number
"""
    ended, kinds = simulate(tmp_path, source)
    assert ended.returncode == 0 and not kinds, ended.stderr


@pytest.mark.parametrize("rate", ["0.05", pytest.param("0.05 / (1 + number / 99)", marks=full)])
def test_a_script_that_steps_by_the_distance_of_batches_keeps_its_steps_size(tmp_path, rate):
    source = f"""
loader, last, size, sizes = weir.prepare(model, optimizer, loader), -1, 0, []
for epoch in loader.epochs(10):
    for batch in loader:
        number, size, before = loader.batch + 60 * epoch, size + 1, model.bias.item()
        optimizer.param_groups[0]["lr"] = {rate}
        if number - last >= 3:
            train(batch, noise=1)
            sizes += [size] * (model.bias.item() != before)
            last, size = number, 0
torch.save(sizes, f"{{loader.machine}}.pt")
"""
    ended, kinds = simulate(tmp_path, source)
    assert ended.returncode == 0 and not kinds, ended.stderr
    sizes = torch.load(tmp_path / "0.pt")
    assert len(sizes) < 190 and len(sizes) - sizes.count(3) <= 2, sizes


STEPS_AT_A_RATE = """
import os
model = torch.nn.Linear(1, 1, bias=False)
optimizer = torch.optim.SGD(model.parameters(), 1.0)
plateau = torch.optim.lr_scheduler.ReduceLROnPlateau(optimizer, "max", 0.5, patience=0)
loader = weir.prepare(model, optimizer, loader, plateau)
for epoch in loader.epochs(4):
    {before}
    for batch in loader:
        optimizer.zero_grad(); model.weight.sum().backward()
        before = model.weight.item()
        optimizer.step()
        open(f"rate-{{epoch}}-{{weir.machine}}", "w").write(str(before - model.weight.item()))
        {inside}
    {after}
"""


def read_last_rates(folder):
    files = ([folder / f"rate-{epoch}-{machine}" for epoch in range(4)] for machine in range(2))
    return [[round(float(file.read_text()), 4) for file in own] for own in files]


@pytest.mark.parametrize(
    "after",
    [
        "plateau.step(1 + epoch * weir.machine)",
        pytest.param("optimizer.param_groups[0]['lr'] /= 2 + weir.machine", marks=full),
    ],
)
def test_machines_train_at_one_rate_although_each_judges_its_own_value(tmp_path, after):
    source = STEPS_AT_A_RATE.format(before="", inside="", after=after)
    speeds = {"count": 2, "speed": {"kind": "listed", "times": [1, 1]}}
    ended, kinds = simulate(tmp_path, source, speeds)
    assert ended.returncode == 0 and not kinds, ended.stderr
    first, second = read_last_rates(tmp_path)
    assert first == second and first[-1] < 1


@pytest.mark.parametrize("before", ["optimizer.param_groups[0]['lr'] /= 2", "decay.step()"])
def test_a_restart_does_not_cut_the_rate_of_its_epoch_twice(tmp_path, before):
    source = STEPS_AT_A_RATE.format(
        before=before,
        inside="if loader.step > 100 and not os.path.exists(mark := f'killed-{weir.machine}'): "
        "open(mark, 'w'), os._exit(9)",
        after="",
    )
    if "decay" in before:
        decay = "(decay := torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.5))"
        source = source.replace("loader, plateau)", f"loader, {decay})")
    ended, _ = simulate(tmp_path, source)
    assert ended.returncode == 0 and (tmp_path / "killed-1").exists(), ended.stderr
    assert read_last_rates(tmp_path) == [[0.5, 0.25, 0.125, 0.0625]] * 2


@pytest.mark.parametrize("optimizers", [[], [range(3)]])
def test_the_refusal_of_a_script_without_an_optimiser_begins_with_that(optimizers):
    with pytest.raises(UnsupportedError, match=r"^weir\.prepare has no optimiser.*optim\.SGD"):
        check_arguments(torch.nn.Linear(1, 1), optimizers, [])


@full
@pytest.mark.parametrize(
    "body, every, words",
    [
        ("model.eval(); model.train(); train(batch)", 0, None),
        ("train(batch); model.train(count % 7 != 6)", 25, "a multiple of 25"),
    ],
)
def test_a_validation_within_a_round_gets_the_advice_for_its_loop(tmp_path, body, every, words):
    source = f"""
for count, _ in enumerate(weir.prepare(model, optimizer).range(60, every={every})):
    batch = torch.randn(2, 4)
    {body}
"""
    ended, _ = simulate(tmp_path, source)
    assert ended.returncode == bool(words) and (words or "") in ended.stderr, ended.stderr


_EPOCHS = """
for epoch in loader.epochs(4):
    for batch in loader:
        train(batch)
    model.eval()
    if epoch == 2:
        break
"""
_STEPS = """
for step, batch in loader.steps(100, every=10):
    train(batch)
    if {}:
        model.eval()
        break
"""


@pytest.mark.parametrize(
    "loop, is_refused",
    [
        pytest.param(_EPOCHS, False, id="after an epoch"),
        pytest.param(_STEPS.format("step == 20"), False, id="early step", marks=full),
        pytest.param(_STEPS.format("step == 99"), False, id="last step", marks=full),
        pytest.param(_STEPS.format("step > 12"), True, id="amid", marks=full),
    ],
)
def test_a_break_after_a_validation_is_refused_only_within_a_round(
    tmp_path: Path, loop: str, is_refused: bool
) -> None:
    ended, kinds = simulate(tmp_path, "loader = weir.prepare(model, optimizer, loader)" + loop)
    assert ended.returncode == is_refused and "own_model" not in kinds, ended.stderr
    assert ("calls model.eval() within a round" in ended.stderr) == is_refused


@pytest.mark.parametrize("every", [25, pytest.param(59, marks=full), pytest.param(20, marks=full)])
def test_with_every_the_batchs_number_and_the_last_one_see_the_global_model(tmp_path, every):
    source = f"""
loader = weir.prepare(model, optimizer, loader)
for epoch in loader.epochs(1, every={every}):
    for batch in loader:
        train(batch)
        if (loader.batch + 1) % {every} < 2 or loader.batch + 1 == len(loader):
            model.eval()
            print(loader.batch, model.weight.tolist(), file=open(f"{{loader.machine}}.txt", "a"))
"""
    ended, kinds = simulate(tmp_path, source)
    assert ended.returncode == 0 and not kinds, ended.stderr
    first, second = ((tmp_path / f"{machine}.txt").read_text() for machine in range(2))
    due = [n for n in range(60) if (n + 1) % every < 2 or n == 59]
    assert first == second and [int(line.split()[0]) for line in first.splitlines()] == due


@pytest.mark.parametrize(
    "second",
    [
        "(loader := weir.prepare(model, optimizer, loader)).epochs(2)",
        pytest.param("loader.epochs(2)", marks=full),
    ],
)
def test_a_second_stage_trains_alone_and_is_named(tmp_path, second):
    source = f"""
loader = weir.prepare(model, optimizer, loader)
for epoch in loader.epochs(1):
    for batch in loader:
        train(batch)
numbers = []
for epoch in {second}:
    for batch in loader:
        numbers.append(loader.step)
        train(batch)
torch.save(numbers, f"{{loader.machine}}.pt")
"""
    ended, kinds = simulate(tmp_path, source)
    assert kinds == ["training_after_run"], ended.stderr
    assert [path.parent.name for path in tmp_path.rglob("model.safetensors")] == ["first-stage"]
    with pytest.raises(FileNotFoundError, match="own checkpoint"):
        weir.read(tmp_path / "run").state_dict()
    assert all(torch.load(tmp_path / f"{machine}.pt") == list(range(120)) for machine in range(2))


def test_a_thread_that_reads_ahead_is_refused_at_the_first_step(tmp_path):
    source = """
import queue, threading, time
loader, batches = weir.prepare(model, optimizer, loader), queue.Queue(2)
for epoch in loader.epochs(2):
    threading.Thread(target=lambda: [batches.put(b) for b in loader], daemon=True).start()
    while not batches.full():
        time.sleep(0.01)
    train(batches.get())
    open("trained", "w")
"""
    ended, _ = simulate(tmp_path, source)
    assert ended.returncode == 1 and "a thread reads the loader ahead" in ended.stderr, ended.stderr
    assert not (tmp_path / "trained").exists()
