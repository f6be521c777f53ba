"""The commands that continue and remove a launch of weir run, on stand-in machines."""

import json
import os
import random
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

pytest.importorskip("torch")

from sites import DEADLINE, run_weir, weir_binary
from test_script_machines import write_script
from tiers import full

sys.path.append(str(Path(__file__).parents[2] / "tests/launch"))
import local_hosts

LAUNCH = "launches/train-1"


@pytest.fixture
def lab(tmp_path, monkeypatch):
    local_hosts.create_hosts(tmp_path / "lab", ["a", "b", "c"])
    (tmp_path / "project").mkdir()
    monkeypatch.setenv("PATH", f"{tmp_path}/lab/bin:{os.environ['PATH']}")
    yield tmp_path / "lab"
    for number, name in enumerate("abc"):
        local_hosts.cut_power(tmp_path / "lab", name, number)


def start_until_second_epoch(lab, hosts, validation=""):
    """The second epoch is slow until the file go exists."""
    mark = f"open('{lab}/training', 'w').close()"
    step = f"epoch and not os.path.exists('{lab}/go') and ({mark}, time.sleep(1))"
    write_script(lab.parent / "project", step=step, validation=validation)
    (lab.parent / "project" / os.fsdecode(b"latin\xe9.txt")).touch()
    flags = [f"--hosts={hosts}", f"--port={random.randrange(24000, 28000, 4)}", "--env=A=s3cret"]
    command = [weir_binary(), "run", *flags, "--", sys.executable, "train.py"]
    run = subprocess.Popen(command, cwd=lab.parent / "project", stderr=subprocess.PIPE, text=True)
    assert any("is started" in line for line in run.stderr)
    while not (lab / "training").exists():
        assert run.poll() is None, run.stderr.read()
        time.sleep(0.1)
    return run


@pytest.mark.parametrize(
    "is_followed, seconds",
    [(False, 8), pytest.param(True, 8, marks=full), pytest.param(False, 60, marks=full)],
)
def test_one_command_updates_a_run_that_trains_and_fetches_its_results(lab, is_followed, seconds):
    project = lab.parent / "project"
    # a makes a version and leaves while b still validates. The pause waits 25 s for b.
    validation = f"os.environ['MACHINE'] == 'b' and time.sleep({seconds})"
    with start_until_second_epoch(lab, "a,b", validation) as run:
        if not is_followed:
            run.send_signal(signal.SIGINT)
        write_script(project, validation="open('edited', 'w').close()")
        ended = run_weir(project, "launch", "update", LAUNCH, "--wait")
        run.communicate(timeout=DEADLINE)
    assert ended.returncode == 0 and "pausing train-1" in ended.stderr, ended.stderr
    assert "has lost the validation" not in ended.stderr
    assert not (project / LAUNCH).exists() and not list(lab.glob("home/*/weir-launches/*"))
    assert "is deleted already" in run_weir(project, "launch", "delete", LAUNCH).stdout
    assert run_weir(project, "launch", "delete", "launches/trian-1").returncode == 2
    assert [file.name for file in (project / "runs/train-1/output").iterdir()] == ["edited"]
    page = (project / "runs/train-1/report.html").read_text()
    assert "weir run --hosts=a,b" in page and "s3cret" not in page


@full
def test_delete_fetches_from_a_machine_that_is_back(lab):
    project = lab.parent / "project"
    with start_until_second_epoch(lab, "a,b,c") as run:
        local_hosts.cut_power(lab, "c", 2)
        (lab / "go").touch()
        errors = run.communicate(timeout=DEADLINE)[1]
    assert run.returncode == 0, errors
    assert errors.count("results are missing") == 1 and "a:weir-launches" not in errors, errors
    record = project / "runs/train-1/hosts.json"
    seconds = json.loads(record.read_text())["seconds"]
    refused = run_weir(project, "launch", "delete", LAUNCH)
    assert refused.returncode and "repeat this command when these answer" in refused.stderr
    (lab / "down/c").unlink()
    ended = run_weir(project, "launch", "delete", LAUNCH)
    assert ended.returncode == 0, ended.stderr
    assert list(project.glob("runs/train-1/**/worker-2.log"))
    assert json.loads(record.read_text())["seconds"] == seconds
    assert not list(lab.glob("home/*/weir-launches/*"))


@full
def test_a_downloaded_model_reaches_machines_without_internet(lab):
    pytest.importorskip("transformers")
    project, model = lab.parent / "project", "sentence-transformers/all-MiniLM-L6-v2"
    download = [Path(sys.executable).with_name("hf"), "download", model, "--cache-dir", "hf"]
    if subprocess.run([*download, "config.json", "model.safetensors"], cwd=project).returncode:
        pytest.skip(f"needs {model} from huggingface.co")
    load = f"__import__('transformers').AutoModel.from_pretrained('{model}').config"
    write_script(project, validation=f"{load}.to_json_file('loaded.json')")
    flags = ["--hosts=a,b", f"--port={random.randrange(24000, 28000, 4)}", "--copy=hf"]
    flags += ["--env=HF_HUB_CACHE=hf", "--env=HF_HUB_OFFLINE=1"]
    ended = run_weir(project, "run", *flags, "--", sys.executable, "train.py")
    assert ended.returncode == 0, ended.stderr
    loaded = json.loads((project / "runs/train-1/output/loaded.json").read_text())
    assert loaded["hidden_size"] == 384
