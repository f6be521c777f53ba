"""The inner state of a joined script survives restarts."""

import copy
import itertools
import os
import sys

import pytest

torch = pytest.importorskip("torch")

from sites import SCRIPTS, run_weir
from tiers import full
from torch.utils.data import DataLoader, DistributedSampler
from warned import take_warnings

import weir
from weir._prepare.kept import adapt_kept
from weir._protocol import state_codec
from weir._protocol.notices import UnsupportedError
from weir._round.training_state import Kept, record_first_round
from weir._torch.binding import Module
from weir._torch.ranks import Ranks


@full
def test_a_killed_simulation_resumes_with_the_same_model(tmp_path):
    (tmp_path / "t.yaml").write_text(f"""
problem: {{kind: program, command: [{sys.executable}, {SCRIPTS / "joins_keeps.py"}], isolate: true}}
clients: {{count: 1, concurrency: 1}}
aggregate: {{kind: fedavg}}
local: {{steps: 3}}
checkpoint: {{every: 1ms}}
stop: {{versions: 12}}
""")
    sim = ["sim", "t.yaml", "--quiet"]
    assert run_weir(tmp_path, *sim, "--out=plain").returncode == 0
    assert run_weir(tmp_path, *sim, "--out=killed", "--set=problem.args={crash: 28}").returncode < 0
    ended = run_weir(tmp_path, "sim", "--resume=killed", "--quiet")
    assert ended.returncode == 0 and "warning" not in ended.stderr, ended.stderr
    plain, killed = (weir.read(tmp_path / name) for name in ("plain", "killed"))
    assert plain.summary["model_digest"] == killed.summary["model_digest"]
    steps = [
        {
            line
            for line in (run.folder / "trainers/0.log").read_text().splitlines()
            if "step " in line
        }
        for run in (plain, killed)
    ]
    assert steps[0] == steps[1] and len(steps[0]) == 36
    assert len(os.listdir(killed.folder / "trainers/0.kept")) <= 5  # two are the checkpoint's


def test_weir_check_accepts_a_script_that_keeps_its_state(tmp_path):
    (tmp_path / "t.yaml").write_text(f"""
problem: {{kind: program, command: [{sys.executable}, {SCRIPTS / "joins_keeps.py"}], isolate: true}}
clients: {{count: 1}}
local: {{steps: 3}}
stop: {{versions: 3}}
""")
    ended = run_weir(tmp_path, "check", "t.yaml")
    assert ended.returncode == 0 and "gives the same result" in ended.stdout, ended
    assert "warning" not in ended.stderr


class Script:
    """An optimiser that is kept, as in a new process."""

    def __init__(self, *keep):
        self.model = torch.nn.Linear(1, 1)
        self.optimizer = torch.optim.SGD(self.model.parameters(), 0.1, momentum=1)
        self.kept = Kept(Ranks(), Module(self.model, "mean", "float32"), [self.optimizer], keep)

    def begin(self, state, *retain):
        """Returns how many steps the optimiser remembers."""
        self.kept.restore(bytearray(state), [s.hex() for s in retain])
        self.kept.warn_of_replaced_rates()
        return float(self.optimizer.state[self.model.bias].get("momentum_buffer", 0))

    def train(self, round):
        self.model.bias.grad = torch.ones(1)
        self.optimizer.step()
        return self.kept.save(round)


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.setenv("WEIR_KEEP", str(tmp_path))
    return tmp_path


def test_rounds_that_do_not_count_are_undone(folder):
    script = Script()
    assert script.begin(b"") == 0
    script.train(1)
    assert script.begin(b"") == 0
    state = script.train(2)
    assert script.begin(state) == 1
    script.train(2)  # with a number that was used before
    assert script.begin(state) == 1
    assert Script().begin(state) == 1
    assert script.begin(b"") == 0  # as in weir check


def start_script(*, has_checkpoint, rate=0.1):
    script = Script()
    script.optimizer.param_groups[0]["lr"] = rate
    if has_checkpoint:
        script.optimizer.state[script.model.bias]["momentum_buffer"] = torch.tensor([5.0])
    script.kept.prepare_first_round(bytearray())
    return script


def test_a_checkpoint_from_an_unfinished_first_round_is_undone(folder):
    start_script(has_checkpoint=False).train(1)
    for _ in range(2):
        assert start_script(has_checkpoint=True).begin(b"") == 0


def test_a_checkpoint_from_before_the_run_stays(folder):
    for _ in range(2):
        assert start_script(has_checkpoint=True).begin(b"") == 5


def test_an_edit_applies_while_no_round_has_counted(folder):
    start_script(has_checkpoint=False)
    for has_checkpoint in False, True:
        script = start_script(has_checkpoint=has_checkpoint, rate=0.5)
        assert script.optimizer.param_groups[0]["lr"] == 0.5


@pytest.mark.parametrize(("rate", "warns"), [(0.1, False), (0.001, True)])
def test_an_edited_learning_rate_is_not_replaced_silently(folder, rate, warns):
    first, second = Script(), Script()
    second.optimizer.param_groups[0]["lr"] = rate
    for script in (first, second):
        scheduler = torch.optim.lr_scheduler.ExponentialLR(script.optimizer, 0.5)
        script.kept.replace([script.optimizer], [scheduler])
    first.train(1)
    first.kept.objects[1].step()
    take_warnings()
    second.begin(first.train(2))
    assert second.optimizer.param_groups[0]["lr"] == 0.05
    assert ("keep has restored the old one" in take_warnings()) == warns


@pytest.mark.parametrize("has_checkpoint", [False, True])
def test_an_edited_setting_applies_unless_training_has_changed_it(folder, has_checkpoint):
    first, second = Script(), Script()
    first.optimizer.param_groups[0]["lr"] = 0.01  # as by a step schedule of the script's own
    second.optimizer.param_groups[0].update(lr=0.5, weight_decay=0.25, nesterov=True)
    if has_checkpoint:
        second.optimizer.state[second.model.bias]["momentum_buffer"] = torch.tensor([5.0])
    second.kept.replace([second.optimizer], None)
    assert second.begin(first.train(1)) == 1
    group = second.optimizer.param_groups[0]
    assert (group["lr"], group["nesterov"]) == (0.01, False)
    assert group["weight_decay"] == (0 if has_checkpoint else 0.25)


def test_old_states_are_removed_unless_a_checkpoint_has_them(folder):
    script, states = Script(), [b""]
    for round in range(1, 12):
        script.begin(states[-1], *states[2:3])
        states.append(script.train(round))
    assert sorted(os.listdir(folder)) == ["round-10", "round-11", "round-2", "round-9"]
    assert Script().begin(states[2]) == 2


def test_states_are_removed_although_no_round_has_counted(folder):
    script = Script()
    for round in range(1, 6):
        script.begin(b"")
        script.train(round)
    assert sorted(os.listdir(folder)) == ["round-4", "round-5"]


def test_only_an_earlier_process_makes_a_restart(folder, monkeypatch):
    assert record_first_round(3) == 3  # rounds 1 and 2 dropped out
    assert record_first_round(3) == 3  # a crash in the first round loses nothing
    assert record_first_round(5) == 3
    assert record_first_round(1) == 1  # the run begins anew
    assert record_first_round(2) == 1
    monkeypatch.setenv("WEIR_KEEP", str(folder / "first-round"))  # not a folder
    assert record_first_round(3) == 1
    monkeypatch.delenv("WEIR_KEEP")
    assert record_first_round(3) == 1


def test_unusable_states_are_named(folder):
    script = Script()
    script.begin(b"")
    state = script.train(1)
    with pytest.raises(UnsupportedError, match="state of SGD, but the script keeps SGD, Cycle"):
        Script(weir.Cycle([1])).begin(state)
    with pytest.raises(UnsupportedError, match="from another program"):
        Script().begin(state_codec.encode({"kept": "../round-1"}))
    with pytest.raises(UnsupportedError, match=r"keep weir\.Cycle\(loader\)"):
        Script(DataLoader([1]))
    file = folder / "round-1/rank-0.pt"
    torch.save(torch.load(file) | {"ranks": 2}, file)
    with pytest.raises(UnsupportedError, match="state of 2 ranks, but the job has 1"):
        Script().begin(state)
    file.write_bytes(file.read_bytes()[:100])
    with pytest.raises(UnsupportedError, match="round-1 is unreadable"):
        Script().begin(state)
    file.unlink()
    assert Script().begin(state) == 0
    assert "round-1 is missing" in take_warnings()


def test_a_value_that_cannot_be_pickled_is_named(folder):
    stopper = {"best_loss": 0.5, "log": (line for line in [])}
    with pytest.raises(UnsupportedError, match="cannot save 'log', a generator"):
        Script(*adapt_kept([stopper], None)).begin(b"")


class Stream(torch.utils.data.IterableDataset):
    def __iter__(self):
        return iter(torch.randperm(10))


LOADERS = {
    "shuffled": lambda: DataLoader(range(10), 3, shuffle=True),
    "own generator": lambda: DataLoader(
        range(10), 3, shuffle=True, generator=torch.Generator().manual_seed(1)
    ),
    "distributed": lambda: DataLoader(range(10), 3, sampler=DistributedSampler(range(10), 1, 0)),
    "stream": lambda: DataLoader(Stream(), 3),
}


@pytest.mark.parametrize("kind", LOADERS)
def test_a_cycle_continues_as_a_plain_loop_does(kind):
    """Like weir, the test seeds the global generator before each round, here of one batch."""

    def take(batches, steps):
        return [torch.manual_seed(step) and next(batches).tolist() for step in steps]

    def loop(loader):
        for epoch in itertools.count():
            getattr(loader.sampler, "set_epoch", int)(epoch)
            yield from loader

    expected = take(loop(LOADERS[kind]()), range(13))
    assert expected[:4] != expected[4:8]
    for stop in range(10):
        before, after = weir.Cycle(LOADERS[kind]()), weir.Cycle(LOADERS[kind]())
        found = take(before, range(stop))
        after.load_state_dict(copy.deepcopy(before.state_dict()))
        assert found + take(after, range(stop, 13)) == expected


def test_a_cycle_skips_batches_without_reading_them():
    read = []
    batches = weir.Cycle(DataLoader(range(100), collate_fn=read.extend))
    state = [next(batches) for _ in range(50)] and batches.state_dict()
    read.clear()
    batches.load_state_dict(state)
    next(batches)
    assert read == [49, 50]


def test_a_cycle_needs_batches():
    with pytest.raises(ValueError, match="no batches"):
        next(weir.Cycle([]))
