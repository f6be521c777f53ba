"""What a script has besides its model: copies, checkpoints, errors, and a life without weir."""

import json
import os
import re
import subprocess
import sys
from contextlib import nullcontext
from copy import deepcopy

import pytest

torch = pytest.importorskip("torch")

from safetensors.torch import load_file
from sites import SCRIPTS, run_weir
from tiers import full
from torch import nn
from warned import take_warnings

import weir
from weir._join import shared_files
from weir._join.optimizers import Optimizers, Schedule
from weir._protocol.notices import UnsupportedError
from weir._round.copies import EarlyCopies, EvaluationWatch
from weir._torch.binding import Module
from weir._torch.rounding import add_rounded_change

X = torch.ones(2)


def swap_in_copy(model, copy):
    weights = deepcopy(model.state_dict())
    model.load_state_dict(copy.state_dict())
    model(X)
    model.load_state_dict(weights)


@pytest.mark.parametrize(
    "evaluate, warning",
    [
        (lambda model, copy: model(X), ""),
        (lambda model, copy: model[0].weight.sum(), ""),
        (lambda model, copy: (copy(X), model(X)), ""),
        (lambda model, copy: (swap_in_copy(model, copy), model(X)), ""),
        (lambda model, copy: (copy.load_state_dict(model.state_dict()), copy(X)), ""),
        (lambda model, copy: deepcopy(model)(X), ""),
        (lambda model, copy: torch.compile(lambda: model(X), backend="eager")(), ""),
        (lambda model, copy: model.traced([1, 1]), "does not use the attached"),
    ],
)
def test_an_evaluation_of_the_model_is_accepted(evaluate, warning):
    model = nn.Sequential(nn.Linear(2, 2))
    copy, watch = deepcopy(model), EvaluationWatch(Module(model, "mean", "float32"))
    vars(model)["traced"] = model[0].weight.detach().numpy().dot  # as invisible as a trace
    with torch.no_grad():
        for _ in range(4):
            with watch.observe():
                evaluate(model, copy)
            model[0].weight.add_(1)
    said = take_warnings()
    assert said.count("evaluate ") == bool(warning) and warning in said
    assert not nn.modules.module._global_forward_pre_hooks


@pytest.mark.parametrize(
    "evaluate",
    [lambda model, copy: copy(X.to(model.weight.device)), lambda model, copy: copy.weight.sum()],
)
def test_an_evaluation_of_a_copy_is_refused(evaluate):
    model = nn.Linear(2, 2)
    copy, watch = deepcopy(model), EvaluationWatch(Module(model, "mean", "float32"))
    with pytest.raises(UnsupportedError, match="uses a copy"):
        for _ in range(2):
            with watch.observe():
                evaluate(model, copy)


def test_an_evaluation_with_other_weights_is_refused():
    model = nn.Sequential(nn.Linear(2, 2))
    watch = EvaluationWatch(Module(model, "mean", "float32"))
    with pytest.raises(UnsupportedError, match="replaces the weights"), watch.observe():
        swap_in_copy(model, nn.Sequential(nn.Linear(2, 2)))
    assert not nn.modules.module._global_forward_pre_hooks


@pytest.mark.parametrize("copy_kind", ["stale", "cast", "refreshed", "other model"])
def test_a_copy_that_misses_the_start_is_named(copy_kind):
    model = nn.Linear(3, 3)
    copy = nn.Linear(3, 3) if copy_kind == "other model" else deepcopy(model)
    copy.to(torch.bfloat16 if copy_kind == "cast" else torch.float32)
    copies = EarlyCopies(Module(model, "mean", "float32"))
    model.weight.data.add_(1)
    if copy_kind == "refreshed":
        copy.load_state_dict(model.state_dict())
    copies.check_use()
    assert ("problem.start is loaded in" in take_warnings()) == (copy_kind in ("stale", "cast"))


@pytest.mark.parametrize("is_meant", [False, True])
def test_a_reference_model_that_misses_the_start_is_refused(is_meant):
    model = nn.Linear(2, 2)
    reference = weir.per_machine(deepcopy(model)) if is_meant else deepcopy(model)
    copies = EarlyCopies(Module(model, "mean", "float32"))
    model.weight.data.add_(1)
    reference(X)
    with nullcontext() if is_meant else pytest.raises(UnsupportedError, match=r"problem\.start"):
        copies.check_use()
    assert not take_warnings() and not nn.modules.module._global_forward_pre_hooks


def test_a_folder_that_another_process_has_claimed_is_named(tmp_path):
    def claim_elsewhere(folder):
        source = f"from weir._join.shared_files import *; claim_folder({str(folder)!r}, 'dir')"
        return subprocess.run(
            [sys.executable, "-c", source], capture_output=True, check=True
        ).stderr

    assert not claim_elsewhere(tmp_path / "a")  # its claim ends with it
    for _ in range(2):
        shared_files.claim_folder(tmp_path / "a", "dir")
    assert not take_warnings() and not claim_elsewhere(tmp_path / "b")
    assert b"set dir=run.folder" in claim_elsewhere(tmp_path / "b/../a")
    assert not os.listdir(tmp_path / "a")


@pytest.mark.parametrize("is_atomic", [False, True])
def test_a_checkpoint_that_another_process_overwrites_is_named(tmp_path, monkeypatch, is_atomic):
    serialization, path = torch.serialization, tmp_path / "last.pt"
    monkeypatch.setattr(serialization, "_open_zipfile_writer", serialization._open_zipfile_writer)
    files = shared_files.SavedFiles()
    for _ in range(2):
        path.write_text("the script's own change")
        torch.save(X, tmp_path / "partial" if is_atomic else path)
        if is_atomic:
            os.replace(tmp_path / "partial", path)
        files.check()
    assert not take_warnings() and torch.load(path).equal(X)
    subprocess.run(["sh", "-c", 'echo other > "$0"', path], check=True)
    files.check()
    assert "another process has overwritten" in take_warnings()


@pytest.mark.parametrize("narrow", [torch.bfloat16, torch.float16])
@pytest.mark.parametrize("shape", [(), (0,), (5, 3), (3, 100_001)])
@pytest.mark.parametrize("is_strided", [False, True])
def test_a_narrow_model_is_written_back_as_by_the_plain_formula(narrow, shape, is_strided):
    view = torch.randn(*shape, 2)[..., 0] if is_strided else torch.randn(shape)
    trained = (view + torch.randn(shape) * (torch.rand(shape) < 0.5)).to(narrow)
    expected = view + (trained.float() - view.to(narrow).float())
    add_rounded_change(view, trained, narrow)
    assert view.equal(expected)


def test_a_step_in_a_cuda_graph_is_refused(monkeypatch):
    model = nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    for hooks in ("_global_optimizer_pre_hooks", "_global_optimizer_post_hooks"):
        module = sys.modules["torch.optim.optimizer"]
        monkeypatch.setattr(module, hooks, getattr(module, hooks).copy())
    Optimizers(Module(model, "mean", "float32"), Schedule({}), lambda: None).attach(optimizer)
    optimizer.step()
    monkeypatch.setattr(torch.cuda, "is_initialized", lambda: True)
    monkeypatch.setattr(torch.cuda, "is_current_stream_capturing", lambda: True)
    with pytest.raises(UnsupportedError, match="CUDA graph"):
        optimizer.step()


def train(folder, command, *flags, status=0, **args):
    """Runs ends_or_fails.py, or with a flag --resume continues its run."""
    script = [sys.executable, str(SCRIPTS / "ends_or_fails.py")]
    config = {
        "problem": {"kind": "program", "command": script, "isolate": True, "args": args},
        "clients": {"count": 1, "concurrency": 1},
        "local": {"steps": 5},
        "aggregate": {"kind": "fedavg"},
        "stop": {"versions": 0},
    }
    if "--resume=run" not in flags:
        (folder / "t.yaml").write_text(json.dumps(config))
        flags = ("t.yaml", "--out=run", *flags, *["--coordinators=1"] * (command == "up"))
    ended = run_weir(folder, command, *flags)
    assert ended.returncode == status, ended.stderr
    return ended.stderr


@full
@pytest.mark.parametrize("command", ["sim", "up"])
@pytest.mark.parametrize("failure", ["raises", "wrapper", "prints"])
def test_a_script_that_fails_at_one_step_ends_the_run_with_its_error(tmp_path, command, failure):
    (tmp_path / "lengths").write_text("20")
    said = train(tmp_path, command, status=1, failure=failure)
    assert "has failed 3 times after 7 steps" in said and "MemoryError: batch 7" in said


@full
@pytest.mark.parametrize(
    "command, change",
    [
        ("sim", "local.pipeline=0"),
        ("up", "local.pipeline=0"),
        ("sim", "local.pipeline=1"),
        ("sim", "aggregate.kind=fedasync"),
    ],
)
def test_a_run_that_its_scripts_ended_is_extended(tmp_path, command, change):
    (tmp_path / "lengths").write_text("7 20")
    changes = "clients={count: 2, concurrency: 2}", change, "checkpoint.every=1ms"
    train(tmp_path, command, *(f"--set={c}" for c in changes[: 2 + (command == "sim")]))
    advice = re.search(r"--set \S+", train(tmp_path, command, "--resume=run", status=2))[0]
    (tmp_path / "lengths").write_text("18 31")
    train(tmp_path, command, "--resume=run", *advice.split())
    record = weir.read(tmp_path / "run")
    updates = record.updates()
    assert [updates["steps"][updates["client"] == c].sum() for c in (0, 1)] == [18, 31]
    for client in (0, 1):
        own = torch.load(tmp_path / f"run/trainers/{client}.files/model.pt")
        assert all(own[name].equal(x) for name, x in record.state_dict().items())


def remove_weir(source):
    """Returns a script of weir init as it would be written without weir."""
    for old, new in [
        (r"(?s)run\.attach\(.*?\n\)\n", ""),
        (r"(?m)^ *(import weir|run = |run\.log|run\.step|callbacks=).*\n", ""),
        (r"weir\.Cycle\((.*)\)", r"(b for loader in [\1] for _ in range(STEPS) for b in loader)"),
        (r"while not run\.over", "for _ in range(STEPS)"),
        (r"run\.folder / \"", '"'),
        (r"run\.folder", "'.'"),
        (r"run\.clients", "1"),
        (r"run\.client", "0"),
    ]:
        source = re.sub(old, new, source)
    assert "weir" not in source.partition("\n")[2].replace("weir sim", "")
    return source


@pytest.mark.parametrize("flag", ["--script", pytest.param("--transformers", marks=full)])
def test_a_script_trains_alone_and_as_one_client_as_without_weir(tmp_path, flag):
    assert run_weir(tmp_path, "init", flag).returncode == 0
    (tmp_path / "plain.py").write_text(remove_weir((tmp_path / "train.py").read_text()))
    environment = os.environ | {"OMP_NUM_THREADS": "1", "MKL_NUM_THREADS": "1"}
    scripts = [
        subprocess.Popen([sys.executable, name], cwd=tmp_path, env=environment)
        for name in ("plain.py", "train.py")
    ]
    config = {
        "problem": {"kind": "program", "command": [sys.executable, "train.py"], "isolate": True},
        "clients": {"count": 1, "concurrency": 1},
        "local": {"steps": 100},
        "aggregate": {"kind": "fedavg"},
        "stop": {"steps": 1200},
    }
    (tmp_path / "one.yaml").write_text(json.dumps(config))
    ended = run_weir(tmp_path, "sim", "one.yaml", "--out=run", "--set=problem.threads=1")
    assert [script.wait() for script in scripts] == [0, 0] and ended.returncode == 0, ended.stderr
    load, name = (
        (torch.load, "model.pt") if flag == "--script" else (load_file, "model.safetensors")
    )
    plain = load(tmp_path / name)
    for folder in ("output", "run/trainers/0.files"):
        own = load(tmp_path / folder / name)
        distance = max(float((own[name] - x).abs().max()) for name, x in plain.items())
        print(f"{folder}: {distance:.2g} from the script without weir")
        assert distance <= 1e-6
