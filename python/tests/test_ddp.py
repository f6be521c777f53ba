"""Unchanged scripts for torchrun, with torchrun as the oracle of their steps, files and status."""

import hashlib
import json
import os
import random
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest

torch = pytest.importorskip("torch")

from sites import DEADLINE, LOOPBACK, SCRIPTS, run_weir, weir_binary
from tiers import full

import weir

sys.path.append(str(Path(__file__).parents[2] / "tests/launch"))
import local_hosts

EPOCHS, STEPS = 4, 180
MAX_LOSS_RATIO = 1.3  # a goal that local steps miss with several habits
with_gpu = pytest.mark.skipif(not torch.cuda.is_available(), reason="needs a GPU")


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.setenv("OMP_NUM_THREADS", "1")
    return make_project(tmp_path / "project")


def make_project(folder):
    folder.mkdir()
    shutil.copy(SCRIPTS / "ddp_habits.py", folder / "train.py")
    return folder


def run_torchrun(project, habits, size):
    folder = make_project(project.parent / "oracle")
    launcher = [sys.executable, "-m", "torch.distributed.run", "--standalone"]
    flags = ["--local-addr=127.0.0.1", f"--nproc-per-node={size}"]
    command = [*launcher, *flags, "train.py", *habits.split()]
    subprocess.run(command, cwd=folder, env=os.environ | LOOPBACK, timeout=DEADLINE, check=True)
    return folder


def write_config(project, habits, ranks=(1, 1), mode="local", bandwidth=0):
    """The links are slow enough for rounds of about ten steps, with an overlap."""
    command = [sys.executable, "train.py", *habits.split()]
    link = {"latency": "20ms"} | ({"up": bandwidth, "down": bandwidth} if bandwidth else {})
    speed = {"kind": "listed", "unit": "10s", "times": [1] * len(ranks)}
    problem = {"kind": "program", "command": command, "prepared": True, "ddp": mode, "ranks": ranks}
    config = {
        "problem": problem,
        "clients": {"count": len(ranks), "speed": speed, "link": link},
        "compress": {"kind": "lloyd", "feedback": "ec", "down": {"kind": "lloyd"}},
    }
    (project / "run.yaml").write_text(json.dumps(config))


def simulate(project, *args, **named):
    write_config(project, *args, **named)
    return run_weir(project, "sim", "run.yaml", "--out=../run")


def read_ranks(folder):
    return [json.loads(file.read_text()) for file in sorted(folder.glob("rank-*.json"))]


def list_files(folder):
    return {file.name for file in folder.iterdir()} - {"run.yaml", "train.py"}


def digest(tensors):
    floats = (t.detach().float().cpu().numpy().tobytes() for t in tensors)
    return hashlib.sha256(b"".join(floats)).hexdigest()


def check_validations(folder):
    """All ranks have validated one model, and the checkpoint has it."""
    first, *others = read_ranks(folder)
    for epoch, validated in first["validated"].items():
        assert digest(torch.load(folder / f"epoch-{epoch}.pt").values()) == validated
        assert all(other["validated"].get(epoch, validated) == validated for other in others)


def check_local_steps(project, habits, ranks):
    oracle = run_torchrun(project, habits, sum(ranks))
    ended = simulate(project, habits, ranks)
    assert ended.returncode == 0, ended.stderr
    assert "weir: warning" not in ended.stderr
    assert list_files(project) == list_files(oracle)
    assert [r["steps"] for r in read_ranks(project)] == [r["steps"] for r in read_ranks(oracle)]
    check_validations(project)
    own, best = (list(read_ranks(f)[0]["losses"].values()) for f in (project, oracle))
    assert min(own) <= 1.2 * best[1]  # about DDP's loss after half of the steps, or better
    if "reload" in habits:  # the last epoch begins at the first checkpoint
        assert own[-1] == pytest.approx(own[1], rel=0.3)
    summary = weir.read(project.parent / "run").summary
    assert summary["ddp"]["local"] and summary["steps"] == STEPS
    assert EPOCHS < summary["versions"] < STEPS / 3
    assert (summary["ddp"]["collectives"] >= STEPS) == ("collective" in habits)
    if (ratio := min(own) / min(best)) > MAX_LOSS_RATIO:
        pytest.xfail(f"the best loss is {ratio:.2f} times DDP's, and the goal is {MAX_LOSS_RATIO}")


CROSSINGS = [
    ("rank-0-validates slow whole-module average swap decay", [1, 1]),
    ("rank-0-validates barrier collective closure batch-norm unused hook", [1, 1]),
    ("accumulate no-eval reload two-optimisers eval-in-step", [2, 1]),
    pytest.param("bfloat16 accumulate no-sync rank-0-validates", [1, 2], marks=full),
    pytest.param("sgd static compile barrier", [1, 1, 1], marks=full),
    pytest.param("cuda batch-norm average swap rank-0-validates barrier", [2, 1], marks=with_gpu),
    pytest.param("cuda bfloat16 reload", [1, 1], marks=with_gpu),
]


@pytest.mark.parametrize("habits, ranks", CROSSINGS)
def test_local_steps_keep_the_steps_and_files_of_torchrun(project, habits, ranks):
    check_local_steps(project, habits, ranks)


HABITS = """accumulate average barrier batch-norm closure collective decay eval-in-step hook no-eval
no-sync rank-0-validates reload sgd slow two-optimisers unused whole-module"""


@full
@pytest.mark.parametrize("seed", range(12))
def test_drawn_habits(project, seed):
    draw = random.Random(seed)
    habits = " ".join(habit for habit in HABITS.split() if draw.random() < 0.4)
    check_local_steps(project, habits, draw.choice([[1, 1], [2, 1], [1, 2], [1, 1, 1]]))


def test_a_step_that_one_rank_skips_stalls_nothing(project):
    ended = simulate(project, "skip barrier rank-0-validates")
    assert ended.returncode == 0, ended.stderr
    check_validations(project)
    run = weir.read(project.parent / "run")
    assert run.summary["overlapped_steps"] > 0
    final = torch.load(project / f"epoch-{EPOCHS - 1}.pt")
    assert all(torch.equal(saved, final[name]) for name, saved in run.state_dict().items())


@pytest.mark.parametrize(
    "habits, bandwidth, reason",
    [
        ("batch-norm unused hook", 0, "links have no limit"),
        ("zero", "10kbit", "ZeroRedundancyOptimizer communicates in its step"),
        pytest.param("master", "10kbit", "no optimiser holds the parameters", marks=full),
        pytest.param("no-ddp", "10kbit", "without DistributedDataParallel", marks=full),
        pytest.param("join rank-0-validates", "10kbit", "with Join", marks=full),
    ],
)
def test_a_run_that_keeps_ddp_has_the_bits_of_torchrun(project, habits, bandwidth, reason):
    oracle = run_torchrun(project, habits, 2)
    ended = simulate(project, habits, mode="auto", bandwidth=bandwidth)
    assert ended.returncode == 0, ended.stderr
    assert reason in ended.stdout and "weir: warning" not in ended.stderr
    assert read_ranks(project) == read_ranks(oracle)
    assert not (project.parent / "run/model.safetensors").exists()


@pytest.mark.parametrize(
    "habits, error",
    [
        ("late-failure", "failed in rank 1: exit status 3"),
        pytest.param("no-group", "trains without a process group", marks=full),
        pytest.param("zero", "problem.ddp is local, but", marks=full),
    ],
)
def test_a_failure_of_any_rank_fails_the_command(project, habits, error):
    ended = simulate(project, habits)
    assert ended.returncode == 1 and error in ended.stderr, ended.stderr


def test_a_simulation_compares_local_steps_on_a_thin_link_with_ddp(project):
    flags = ["--ddp", "--simulate=1,1", "--bandwidth=10kbit", "--compare"]
    ended = run_weir(project, "run", *flags, "--", sys.executable, "train.py")
    assert ended.returncode == 0, ended.stderr
    assert "local steps, since averaging takes" in ended.stdout
    assert "with DDP's averaging, and" in ended.stdout
    check_validations(project)


@pytest.fixture
def lab(tmp_path, monkeypatch):
    local_hosts.create_hosts(tmp_path / "lab", ["a", "b", "c"])
    monkeypatch.setenv("PATH", f"{tmp_path}/lab/bin:{os.environ['PATH']}")
    yield tmp_path / "lab"
    for number, name in enumerate("abc"):
        local_hosts.cut_power(tmp_path / "lab", name, number)


def list_host_arguments(hosts, habits):
    port = f"--port={random.randrange(20000, 23000, 4)}"
    flags = ["--ddp", f"--hosts={hosts}", port, "--set=problem.ddp=local"]
    return ["run", *flags, "--", sys.executable, "train.py", *habits.split()]


def resume(project):
    for command in ("start", "wait"):
        ended = run_weir(project, "launch", command, "launches/train-1")
        assert ended.returncode == 0, ended.stderr
    output = project / "runs/train-1/output"
    check_validations(output)
    return read_ranks(output)


def test_a_failed_job_resumes_from_the_files_of_rank_0(project, lab):
    ended = run_weir(project, *list_host_arguments("a,b", "resume fail late-file"))
    assert ended.returncode == 1, ended.stderr
    assert "the script on b failed in rank 1: train.py:" in ended.stderr, ended.stderr
    assert "does not encrypt" in ended.stderr
    assert (project / "runs/train-1/files/worker-0/epoch-1.pt").exists()
    assert [(r["first_epoch"], r["steps"]) for r in resume(project)] == [(2, STEPS / 2)] * 2


@full
def test_a_pause_is_not_taken_for_an_earlier_failure(project, lab):
    assert run_weir(project, *list_host_arguments("a,b", "resume fail long")).returncode == 1
    command = [weir_binary(), "launch", "start", "launches/train-1", "--wait"]
    output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    with subprocess.Popen(command, cwd=project, **output) as run:
        assert any("local steps replace" in line for line in run.stdout)
        assert run_weir(project, "launch", "pause", "launches/train-1").returncode == 0
        said = run.stdout.read()
    assert "is paused" in said and "a mistake" not in said and "Traceback" not in said, said


@full
@pytest.mark.parametrize("hosts, lost", [("a,b,c", 2), ("a,b", 0)])
def test_a_lost_machine_ends_the_job(project, lab, hosts, lost):
    command, name = [weir_binary(), *list_host_arguments(hosts, "resume long")], "abc"[lost]
    with subprocess.Popen(command, cwd=project, stderr=subprocess.PIPE, text=True) as run:
        while not list(lab.glob("home/a/weir-launches/*/project/files/last.pt")):
            assert run.poll() is None, run.stderr.read()
            time.sleep(0.1)
        local_hosts.cut_power(lab, name, lost)
        errors = run.communicate(timeout=DEADLINE)[1]
    assert run.returncode == 1 and f"{name} is lost" in errors, errors
    refused = run_weir(project, "launch", "start", "launches/train-1")
    assert ("runs rank 0" in errors) == ("runs rank 0" in refused.stderr) == (lost == 0), errors
    (lab / "down" / name).unlink()
    assert all(r["first_epoch"] > 0 for r in resume(project))
