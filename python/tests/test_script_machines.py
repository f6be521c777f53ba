"""weir run: what a script and its user learn of the machines."""

import json
import os
import random
import signal
import subprocess
import sys
from pathlib import Path

import pytest

torch = pytest.importorskip("torch")

from sites import run_weir
from tiers import full

from weir._prepare import devices
from weir._protocol.notices import take_findings
from weir.running import binary

SCRIPT = """
import os, sys, time, torch, weir
if weir.is_main_machine:
    print("opened", file=open({tracker!r}, "a"))
print("to standard error, on", os.environ.get("CUDA_VISIBLE_DEVICES"), file=sys.stderr)
x, model = torch.randn(40, 8, 4), torch.nn.Linear(4, 1)
optimizer = torch.optim.SGD(model.parameters(), 0.01)
loader = weir.prepare(model, optimizer, torch.utils.data.DataLoader(x, shuffle=True))
for epoch in loader.epochs(2):
    for inputs in loader:
        optimizer.zero_grad(); model(inputs).square().mean().backward(); optimizer.step()
        {step}
    {validation}
    loader.report(val_loss=model(x).square().mean())
"""


def write_script(folder: Path, step: str = "", validation: str = "") -> None:
    text = SCRIPT.format(tracker=str(folder / "tracker"), step=step, validation=validation)
    (folder / "train.py").write_text(text)


@full
def test_one_simulated_machine_is_the_main_one(tmp_path, monkeypatch):
    write_script(tmp_path)
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "3,5")
    flags = ["--simulate=1,1", "--compare", "--out=run"]
    ended = run_weir(tmp_path, "run", *flags, "--", sys.executable, "train.py")
    assert ended.returncode == 0, ended.stderr
    assert (tmp_path / "tracker").read_text() == "opened\n"
    assert ended.stderr.count("to standard error") == 1
    assert "on 5,3" in (tmp_path / "run/trainers/1.log").read_text()
    assert "Val loss was best after epoch 2" in (tmp_path / "run/report.html").read_text()


@full
def test_the_report_has_the_phases_and_the_crashes_of_hosts(tmp_path, monkeypatch):
    project, lab = tmp_path / "project", tmp_path / "lab"
    project.mkdir()
    crash = "if os.environ['MACHINE'] == 'b' and not os.path.exists('x'): open('x', 'w'); 1 / 0"
    # A busy worker notes the beginning of a phase late, so the script waits longer than is checked.
    write_script(project, step=crash, validation="time.sleep(1.5)")
    hosts = Path(__file__).parents[2] / "tests/launch/local_hosts.py"
    subprocess.run([sys.executable, hosts, lab, "a", "b"], check=True)
    monkeypatch.setenv("PATH", f"{lab}/bin:{os.environ['PATH']}")
    flags = ["--hosts=a,b", f"--port={random.randrange(24000, 28000, 4)}", "--out=run"]
    ended = run_weir(project, "run", *flags, "--", sys.executable, "train.py")
    assert ended.returncode == 0, ended.stderr
    assert "the script of b has crashed 1 time" in ended.stderr and "policy:" not in ended.stderr
    assert (project / "tracker").read_text() == "opened\n"
    record = json.loads((project / "run/hosts.json").read_text())
    first, second = record["scripts"]
    assert first["seconds"]["validating"] >= 2 and "ZeroDivision" in second["crashes"][0]["reason"]
    assert 0 < first["from"] < first["to"] < record["seconds"]
    page = (project / "run/report.html").read_text()
    order = [page.index(f'<section id="{x}"') for x in ("learning", "phases", "gain", "crashes")]
    assert order == sorted(order) and "client 1" not in page and "worker-1" not in page
    assert not (project / "run/output/trainers").exists()
    assert " at epoch 2, final" in ended.stderr and ", of epoch 2" in ended.stderr


@full
def test_a_corrected_script_does_not_replay_its_error(tmp_path, monkeypatch):
    project, lab, launch = tmp_path / "project", tmp_path / "lab", "launches/train-1"
    project.mkdir()
    write_script(project, step="epoch == 1 and oops")
    hosts = Path(__file__).parents[2] / "tests/launch/local_hosts.py"
    subprocess.run([sys.executable, hosts, lab, "a", "b"], check=True)
    monkeypatch.setenv("PATH", f"{lab}/bin:{os.environ['PATH']}")
    flags = ["--hosts=a,b", f"--port={random.randrange(24000, 28000, 4)}"]
    try:
        failed = run_weir(project, "run", *flags, "--", sys.executable, "train.py")
        assert failed.returncode == 1 and (failed.stdout + failed.stderr).count("Traceback") == 1
        write_script(project, validation=f"while not os.path.exists('{lab}/go'): time.sleep(0.1)")
        updated = run_weir(project, "launch", "update", launch)
        assert updated.returncode == 0, updated.stderr
        command = [binary(), "launch", "wait", launch]
        with subprocess.Popen(command, cwd=project, stderr=subprocess.PIPE, text=True) as waiting:
            assert waiting.stderr and waiting.stderr.readline()
            waiting.send_signal(signal.SIGINT)
            assert f"continues on its machines: weir launch wait {launch}" in waiting.stderr.read()
        (lab / "go").touch()
        ended = run_weir(project, "launch", "wait", launch)
        assert ended.returncode == 0 and "earlier warnings" in ended.stderr, ended.stderr
        said = (updated.stderr + ended.stdout + ended.stderr).splitlines()
        assert not [line for line in said if "oops" in line and "an incident cost" not in line]
    finally:
        run_weir(project, "launch", "delete", launch, "--force")


@pytest.mark.parametrize(
    "machine_gpus, visible, expected",
    [("4", "2", ["batch_differs"]), ("4", "0", ["gpu_replaced", "batch_differs"]), ("1", "0", [])],
)
def test_other_gpus_than_alone_are_named(monkeypatch, machine_gpus, visible, expected):
    monkeypatch.setenv("WEIR_MACHINE_GPUS", machine_gpus)
    monkeypatch.setenv("WEIR_GPUS", "2")
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", visible)
    take_findings()
    devices.warn_of_chosen_gpu()
    devices.warn_of_smaller_batch(gpus=1, batch_size=8)
    assert [finding["kind"] for finding in take_findings()] == expected


# The worker of b is away from the second epoch's first step until a has begun the last validation.
LATE_SCRIPT = """
import os, pathlib, signal, sys, time, torch, weir
notes, absence, machine = pathlib.Path(sys.argv[1]), sys.argv[2], os.environ["MACHINE"]

def wait_for(pattern):
    deadline = time.monotonic() + 60
    while not list(notes.glob(pattern)) and time.monotonic() < deadline:
        time.sleep(0.05)

model = torch.nn.Linear(1, 1, bias=False)
optimizer = torch.optim.SGD(model.parameters(), 0.01)
loader = weir.prepare(model, optimizer, torch.utils.data.DataLoader(torch.randn(36, 1)))
if machine == "b" and (notes / "away").exists():
    (notes / "back").touch()
for epoch in loader.epochs(3):
    for inputs in loader:
        if (machine, epoch) == ("b", 1) and not (notes / "away").exists():
            (notes / "away").touch()
            os.kill(os.getppid(), signal.SIGSTOP)
            wait_for("validated 2 *")
            os.kill(os.getppid(), signal.SIGCONT)
            if absence == "crash":
                os._exit(1)
            (notes / "back").touch()
        optimizer.zero_grad(); model(inputs).exp().sum().backward(); optimizer.step()
    (notes / f"validated {epoch} {model.weight.item()}").touch()
    if (machine, epoch) == ("a", 2):
        wait_for("back")
        time.sleep(5)  # b hears of this validation meanwhile
    loader.report(val_loss=model.weight.item())
sys.exit(machine == "a")  # so that the files of b are delivered
"""


@full
@pytest.mark.parametrize("absence", ["pause", "crash"])
def test_a_script_that_is_left_in_an_epoch_has_missed_validations(tmp_path, monkeypatch, absence):
    project, lab, notes = tmp_path / "project", tmp_path / "lab", tmp_path / "notes"
    project.mkdir()
    notes.mkdir()
    (project / "train.py").write_text(LATE_SCRIPT)
    hosts = Path(__file__).parents[2] / "tests/launch/local_hosts.py"
    subprocess.run([sys.executable, hosts, lab, "a", "b"], check=True)
    monkeypatch.setenv("PATH", f"{lab}/bin:{os.environ['PATH']}")
    flags = ["--hosts=a,b", f"--port={random.randrange(24000, 28000, 4)}", "--out=run"]
    ended = run_weir(project, "run", *flags, "--", sys.executable, "train.py", str(notes), absence)
    assert ended.returncode == 1 and "may not be its best" in ended.stderr, ended.stderr
    delivery = json.loads((project / "run/delivery.json").read_text())
    assert delivery["machine"] == "b" and not delivery["complete"]
