"""All ranks of a job are one client. WEIR_TESTS=full runs every library in every setting."""

import contextlib
import os
import random
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from tiers import full

torch = pytest.importorskip("torch")

from consortium import free_ports, wait_for
from sites import (
    DEADLINE,
    LOCAL_TORCHRUN,
    LOOPBACK,
    PYTHON,
    STEPS,
    TORCHRUN,
    check_run,
    run_weir,
    script,
    weir_binary,
    write_config,
)

import weir

KINDS = ["ddp", "fsdp", "hf", "lightning"]
SIM = ["sim", "sites.yaml", "--quiet", "--out=run"]
UP = ["up", "sites.yaml", "--quiet", "--out=run", "--set=coordinator.nodes=1"]


def two_ranks(kind):
    """Returns the command with which users of a library start two ranks."""
    if kind == "lightning":
        pytest.importorskip("lightning")
        return f"env DEVICES=2 {PYTHON} {script(kind)}"
    if kind == "hf":
        pytest.importorskip("accelerate")
    return f"{LOCAL_TORCHRUN} {script(kind)}"


@pytest.mark.parametrize(
    "kind, other_sites, crash",
    [
        ("fsdp", 0, 7),
        pytest.param("hf", 0, None, marks=full),
        pytest.param("lightning", 0, None, marks=full),
        *(pytest.param(kind, 1, 7, marks=full) for kind in KINDS),
    ],
)
def test_simulation(tmp_path, kind, other_sites, crash):
    """The other site has one process. A crash in step 7 repeats a round in the second epoch."""
    commands = [two_ranks(kind)] + other_sites * [f"{PYTHON} {script(kind)}"]
    write_config(tmp_path, commands, kind=kind, crash=crash)
    ended = run_weir(tmp_path, *SIM)
    assert ended.returncode == 0, ended.stderr
    assert (tmp_path / "crashed").exists() == (crash is not None)
    check_run(tmp_path, [2] + other_sites * [1])


@full
@pytest.mark.parametrize(
    "kind, args",
    [
        ("ddp", {"second_device": True}),
        ("fsdp", {"second_device": True, "length": 4 * STEPS}),
        ("zero", {"crash": 7}),
    ],
)
def test_every_rank_saves_the_final_model(tmp_path, kind, args):
    """On the second device, collectives refuse CPU tensors, as NCCL's do."""
    write_config(
        tmp_path, [two_ranks(kind)], versions=9 if "length" in args else 4, kind=kind, **args
    )
    ended = run_weir(tmp_path, *SIM)
    assert ended.returncode == 0, ended.stderr
    assert len(list(tmp_path.glob("saved-*"))) == 2
    check_run(tmp_path, [2])


@full
@pytest.mark.parametrize("kind", KINDS)
def test_cluster(tmp_path, kind):
    write_config(tmp_path, [two_ranks(kind), f"{PYTHON} {script(kind)}"], kind=kind)
    ended = run_weir(tmp_path, *UP)
    assert ended.returncode == 0, ended.stderr
    check_run(tmp_path, [2, 1])


@full
def test_accelerate_launch(tmp_path):
    pytest.importorskip("accelerate")
    launch = f"{PYTHON} -m accelerate.commands.launch --multi_gpu --num_processes 2"
    command = f"{launch} --main_process_port {free_ports(1)} {script('ddp')}"
    write_config(tmp_path, [command], kind="ddp")
    ended = run_weir(tmp_path, *SIM)
    assert ended.returncode == 0, ended.stderr
    check_run(tmp_path, [2])


@full
def test_multi_gpu_page(tmp_path, monkeypatch):
    page = (Path(__file__).parents[2] / "docs/multi-gpu.md").read_text()
    for name, text in re.findall(r"(?ms)^```\w+ (\S+)\n(.*?)^```", page):
        (tmp_path / name).write_text(text)
    monkeypatch.setenv("PATH", f"{Path(sys.executable).parent}:{os.environ['PATH']}")
    ended = run_weir(tmp_path, *SIM)
    assert ended.returncode == 0, ended.stderr
    loss = weir.read(tmp_path / "run").versions()["loss"]
    assert loss[-1] < loss[0] / 10


# Joins its network namespace by a cable to a second one, that of process $FAR. Runs its arguments.
TWO_MACHINES = """
set -e
unshare --net --uts sleep 1000 & export FAR=$!
trap 'kill $FAR' EXIT
until [ "$(readlink /proc/$FAR/ns/net)" != "$(readlink /proc/$$/ns/net)" ]; do sleep 0.1; done
ip link add cable type veth peer name cable netns $FAR
up='ip link set lo up; ip link set cable up
ip address add 10.9.0.$0/24 dev cable; hostname 10.9.0.$0'
sh -c "$up" 1
nsenter --target $FAR --net --uts sh -c "$up" 2
"$@"
"""


@full
@pytest.mark.parametrize("kind", KINDS)
def test_two_machines(tmp_path, kind):
    """Rank 1 has another network and host name, and no path to weir."""
    if subprocess.run(["unshare", "--net", "--uts", "true"]).returncode:
        pytest.skip("needs the right to make network namespaces")
    job = f"{TORCHRUN} --nnodes 2 --master-addr 10.9.0.1 --node-rank"
    (tmp_path / "job").write_text(f"""export GLOO_SOCKET_IFNAME=cable
WEIR_SOCKET=/nowhere nsenter --target $FAR --net --uts {job} 1 {script(kind)} 3>&- 4>&- &
exec {job} 0 {script(kind)}
""")
    write_config(tmp_path, ["sh job"], kind=kind)
    prefix = ["unshare", "--net", "--uts", "sh", "-c", TWO_MACHINES, "sh"]
    ended = run_weir(tmp_path, *UP, prefix=prefix)
    assert ended.returncode == 0, ended.stderr
    check_run(tmp_path, [2])


@full
@pytest.mark.parametrize(
    "args, said",
    [
        ({"kind": "ddp", "raise": 1}, "failed in rank 1: ranks_loop.py:"),
        ({"kind": "unsynchronised"}, "0.weight differs between ranks 0 and 1"),
    ],
)
def test_errors_name_their_cause(tmp_path, args, said):
    write_config(tmp_path, [two_ranks("ddp")], retries=0, **args)
    ended = run_weir(tmp_path, *SIM)
    assert ended.returncode == 1 and said in ended.stderr, ended.stderr


def test_a_trainer_class_is_refused_in_several_processes(tmp_path):
    (tmp_path / "t.py").write_text("import weir\nweir.serve(weir.Trainer)")
    write_config(tmp_path, [f"env RANK=0 WORLD_SIZE=2 {PYTHON} t.py 3>&- 4>&-"])
    ended = run_weir(tmp_path, *SIM)
    assert ended.returncode == 1 and "weir.serve runs in one process" in ended.stderr


class Sites(contextlib.ExitStack):
    """A node and two workers. The first worker's site has two ranks."""

    def __init__(self, folder, kind, **settings):
        super().__init__()
        self.folder, port = folder, free_ports(4)
        write_config(folder, [two_ranks(kind), f"{PYTHON} {script(kind)}"], kind=kind, **settings)
        node = f"raft: {port}, nats: {port + 1}, routes: {port + 2}, http: {port + 3}"
        (folder / "cluster.yaml").write_text(
            f"nodes: [{{id: n, host: 127.0.0.1, {node}}}]\n"
            "workers: [{id: a, clients: '0'}, {id: b, clients: '1'}]\n"
        )

    def start(self, role, name):
        flags = ["--config=sites.yaml", "--cluster=cluster.yaml", f"--id={name}", f"--dir={name}"]
        with open(self.folder / f"{name}.log", "a") as log:
            process = subprocess.Popen(
                [weir_binary(), role, *flags],
                cwd=self.folder,
                env=os.environ | LOOPBACK,
                stdout=log,
                stderr=log,
            )
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def count_steps(self):
        log = self.folder / "batches-0-0"
        return log.read_text().count("\n") if log.exists() else 0


def find_job(worker):
    """Returns the launcher and the two ranks of a worker."""
    job = pytest.importorskip("psutil").Process(worker.pid).children(recursive=True)
    launcher = next(p for p in job if "torch.distributed.run" in p.cmdline())
    return launcher, *launcher.children()


def seconds_until_dead(processes):
    def is_alive(process):
        with contextlib.suppress(pytest.importorskip("psutil").NoSuchProcess):
            return process.status() != "zombie"

    began = time.monotonic()
    wait_for(lambda: not any(map(is_alive, processes)))
    return time.monotonic() - began


@full
@pytest.mark.parametrize("victim", ["weir", "launcher"])
def test_busy_ranks_do_not_outlive_their_job(tmp_path, victim):
    """The ranks would sleep for an hour, without a message that tells them anything."""
    (tmp_path / "sleeps.py").write_text(
        "import os, time, weir\nweir.join()\nopen(os.environ['RANK'], 'w')\ntime.sleep(3600)"
    )
    write_config(tmp_path, [f"{LOCAL_TORCHRUN} sleeps.py"])
    with subprocess.Popen([weir_binary(), *SIM], cwd=tmp_path) as host:
        try:
            wait_for(lambda: (tmp_path / "0").exists() and (tmp_path / "1").exists())
            launcher, *ranks = find_job(host)
            (host if victim == "weir" else launcher).kill()
            print(f"the ranks have lived for {seconds_until_dead(ranks):.1f} s")
        finally:
            host.kill()


@full
@pytest.mark.parametrize("kind", ["ddp", "fsdp"])
def test_twenty_kills_change_nothing(tmp_path, kind):
    versions, rng = 40, random.Random(kind)
    digests = []
    for kills in 0, 20:
        folder = tmp_path / str(kills)
        with Sites(folder, kind, versions=versions, retries=30, pause=kills / 200) as sites:
            node, worker = sites.start("coordinator", "n"), sites.start("worker", "a")
            sites.start("worker", "b")
            for kill in range(kills):
                # A kill comes in a step, in the exchange, or while the ranks save their state.
                steps = sites.count_steps() + rng.randint(1, 2 * STEPS)
                while sites.count_steps() < steps:
                    assert node.poll() is None and worker.poll() is None
                    time.sleep(0.01)
                launcher, *ranks = find_job(worker)
                time.sleep(rng.uniform(0, 0.2))
                victim = [*ranks, launcher, worker][kill % 4]
                victim.send_signal(signal.SIGKILL)
                seconds = seconds_until_dead(ranks)
                if victim is worker:
                    print(f"the ranks have outlived their worker by {seconds:.1f} s")
                    worker.wait()
                    worker = sites.start("worker", "a")
            assert node.wait(DEADLINE) == 0
        assert len(os.listdir(folder / "a/trainers/0.kept")) <= 3
        digests.append(check_run(folder, [2, 1], versions, "n/run"))
    assert digests[0] == digests[1]
