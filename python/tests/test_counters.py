"""A loss that follows the script's own count of steps, as in annealing."""

import runpy
import textwrap

import pytest

torch = pytest.importorskip("torch")

from test_prepare_habits import simulate
from tiers import full

from weir._prepare.counters import check_counters
from weir._prepare.module_counters import ModuleCounters
from weir._protocol.notices import UnsupportedError

SCRIPT = """
import types, torch, weir
w, data, state = torch.ones(1, requires_grad=True), torch.ones(99), types.SimpleNamespace(n=0)
n, beta = 0, 0.5
{start}
def train():
    global n, beta
    {epoch}
    for i, batch in enumerate(data[:2]):
        loss = (w * batch).sum()
        {before}
        loss.backward()
        step()
        {after}
for epoch in range(2):
    train()
"""


def run_script(folder, start="", epoch="", before="", after=""):
    lines = {"before": before, "after": after}
    lines = {key: textwrap.indent(text, " " * 8).strip() for key, text in lines.items()}
    (folder / "train.py").write_text(SCRIPT.format(start=start, epoch=epoch, **lines))
    runpy.run_path(str(folder / "train.py"), {"step": check_counters})


@pytest.mark.parametrize(
    "name, before, after",
    [
        ("n", "loss = loss * min(1, n / 500)", "n += 1"),
        ("n", "loss += beta * w.sum()", "n = n + 1\nbeta = n / 500"),
        ("beta", "loss = loss * beta", "beta = max(0.1, beta * 0.999)"),
        ("beta", "loss = loss * beta", "if beta < 1: beta += 0.01"),
        ("state.n", "a, b = w.sum(), state.n\nloss = loss + a * b", "state.n += 1"),
        ("n", "if n > 500: loss = loss + w.sum()", "n += 1"),
        ("n", "if i and 9 <= n: w.sum().backward()", "n += 1"),
    ],
)
def test_a_counter_of_the_loss_is_named(tmp_path, name, before, after):
    with pytest.raises(UnsupportedError, match=rf"line 1\d of train.py advances {name} in each"):
        run_script(tmp_path, before=before, after=after)


CORRECT = {
    "a log": {"after": "n += 1\nloss = loss / n\nprint(n, loss)"},
    "a condition": {"before": "if n % 2: loss = loss / 2", "after": "n += 1"},
    "a first step": {"before": "if n > 0: loss = loss / 2", "after": "n += 1"},
    "a period": {"before": "if n % 9 < 4: loss = loss / 2", "after": "n += 1"},
    "a late log": {"after": "n += 1\nif n > 9: loss = loss.item()"},
    "a running mean": {"before": "loss = loss - beta", "after": "beta += loss.item() / 9"},
    "a scale": {"before": "loss = loss * beta", "after": "if loss.isnan(): beta /= 2"},
    "an accumulation": {"before": "n += 1\nloss = loss / n", "after": "n = 0"},
    "an epoch's count": {"epoch": "n = 0", "before": "loss = loss * n", "after": "n += 1"},
    "a place": {"before": "loss = loss * data[n]", "after": "n += 1"},
    "a batch": {"before": "x = data.roll(n)\nloss = (w * x).sum()", "after": "n += 1"},
    "an own seed": {"start": "n = weir.machine", "before": "loss = loss * n", "after": "n += 9"},
    "a tensor": {"start": "n = data[0] + 0", "before": "loss = loss + n", "after": "n = n * 1"},
}


@pytest.mark.parametrize("lines", CORRECT.values(), ids=CORRECT)
def test_a_correct_script_trains_on(tmp_path, capsys, lines):
    run_script(tmp_path, **lines)
    assert "skipped the check" not in capsys.readouterr().err


@pytest.mark.parametrize(
    "line, machines, is_refused",
    [
        ("count += 1", 2, True),
        pytest.param("count += 1", 1, False, marks=full),
        ("count = loader.step + 1", 2, False),
    ],
)
def test_annealing_is_refused_at_once_or_reaches_its_end(tmp_path, line, machines, is_refused):
    source = f"""
loader, count = weir.prepare(model, optimizer, loader), 0
for epoch in loader.epochs(2):
    for batch in loader:
        {line}
        loss = model(batch).square().mean() * min(1, count / 50)
        optimizer.zero_grad(), loss.backward(), optimizer.step()
        open("trained", "w")
assert count == 2 * len(x) // len(batch)
"""
    ended, _ = simulate(tmp_path, source, {"count": machines})
    assert ended.returncode == is_refused, ended.stderr
    assert ("advances count" in ended.stderr) == is_refused != (tmp_path / "trained").exists()


MODULE = """
import torch
class Model(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.n, self.mean, self.kind, self.epoch = 0, torch.zeros(2), "plain", 0
        self.register_buffer("count", torch.tensor(0))
    def begin_epoch(self):
        self.epoch += 1
        return self.epoch
    def forward(self, x):
        {forward}
model = Model()
counters = watch(model)
for step in range(4):
    step == 1 and model.begin_epoch()
    {loop}
    model(torch.ones(2))
    counters.check_step()
"""


def run_module(folder, forward, loop=""):
    text = MODULE.format(forward=textwrap.indent(forward, " " * 8).strip(), loop=loop)
    (folder / "train.py").write_text(text)
    runpy.run_path(str(folder / "train.py"), {"watch": ModuleCounters})


@pytest.mark.parametrize(
    "name, forward",
    [
        ("n", "self.n += 1\nreturn x * min(1, self.n / 500)"),
        ("n", "if self.training: self.n += 1\nself.beta = self.n / 9\nreturn x, self.beta * x"),
        ("n", "self.n += 1\nif self.n < 500: return x\nreturn -x"),
        ("n", "self.n += 1\nif self.kind == 'plain': x = x * self.n\nreturn {'loss': x}"),
        ("count", "self.count += 1\nreturn x / self.count"),
    ],
)
def test_a_counter_of_a_module_is_named(tmp_path, name, forward):
    with pytest.raises(UnsupportedError, match=rf"line 12 of train.py advances self.{name} in"):
        run_module(tmp_path, forward)


CORRECT_MODULES = {
    "a log": ["self.n += 1\nif self.n < 9: print(self.n)\nreturn x"],
    "a report": ["self.n += 1\nreturn {'step': self.n, 'loss': x} if x.sum() else (x, self.n)"],
    "a count of epochs": ["return x * self.epoch"],
    "a set count": ["self.n += 1\nreturn x * self.n", "model.n = 2 * step"],
    "a filled count": ["self.count += 1\nreturn x * self.count", "model.count.fill_(2 * step)"],
    "another kind": ["self.n += 1\nif self.kind == 'annealed': x = x * self.n\nreturn x"],
    "a running mean": ["self.n += 1\nself.mean += x\nreturn x - self.mean / self.n"],
    "a mean in place": ["self.n += 1\nself.mean.lerp_(x, 0.1)\nreturn self.mean / self.n"],
    "a count of samples": ["self.n += len(x)\nreturn x / self.n"],
    "a place": ["self.n += 1\nx = torch.ones(9)[self.n]\nreturn x"],
}


@pytest.mark.parametrize("lines", CORRECT_MODULES.values(), ids=CORRECT_MODULES)
def test_a_correct_module_trains_on(tmp_path, capsys, lines):
    run_module(tmp_path, *lines)
    assert "skipped the check" not in capsys.readouterr().err


@pytest.mark.parametrize("line, is_refused", [("", True), ("model.n = loader.step", False)])
def test_a_module_that_anneals_is_refused_or_reaches_its_end(tmp_path, line, is_refused):
    source = f"""
class Annealed(torch.nn.Sequential):
    def __init__(self, inner):
        super().__init__(inner)
        self.n = 0
    def forward(self, batch):
        self.n += 1
        return super().forward(batch).square().mean() * min(1, self.n / 50)
model = Annealed(model)
loader = weir.prepare(model, optimizer, loader)
for epoch in loader.epochs(2):
    for batch in loader:
        {line}
        optimizer.zero_grad(), model(batch).backward(), optimizer.step()
assert model.n == 2 * len(x) // len(batch)
"""
    ended, _ = simulate(tmp_path, source, {"count": 2})
    assert ended.returncode == is_refused, ended.stderr
    assert ("advances self.n" in ended.stderr) == is_refused
