"""scripts/slurm/worker.sbatch under a real Slurm. CONTRIBUTING.md says how to set WEIR_SLURM."""

import contextlib
import os
import subprocess
from pathlib import Path

import pytest

pytest.importorskip("torch")

from consortium import wait_for
from sites import (
    DEADLINE,
    LOOPBACK,
    PYTHON,
    STEPS,
    TORCHRUN,
    check_run,
    script,
    weir_binary,
    write_config,
)

pytestmark = pytest.mark.skipif(not os.environ.get("WEIR_SLURM"), reason="set WEIR_SLURM")

HERE = Path(__file__).parent
BATCH_SCRIPT = HERE.parents[1] / "scripts/slurm/worker.sbatch"
NAMESPACES = ["--net", "--mount", "--uts", "--pid"]
VERSIONS = 8
SRUN = f"srun --kill-on-bad-exit {PYTHON} {script('fsdp')}"
SRUN_TORCHRUN = (
    f"srun --kill-on-bad-exit sh -c 'exec {TORCHRUN} --nnodes $SLURM_NNODES "
    f"--node-rank $SLURM_NODEID --master-addr $MASTER_ADDR --master-port $MASTER_PORT "
    f"{script('fsdp')}'"
)


class Slurm(contextlib.ExitStack):
    """A Slurm cluster in namespaces of its own. All their processes end with it."""

    def __init__(self, folder):
        super().__init__()
        self.folder = folder
        (folder / "bin").mkdir(parents=True)
        (folder / "bin/weir").symlink_to(weir_binary())
        self.environment = os.environ | LOOPBACK
        self.environment["SLURM_CONF"] = str(folder / "slurm/slurm.conf")
        self.environment["PATH"] = f"{folder / 'bin'}:{os.environ['PATH']}"

    def __enter__(self):
        super().__enter__()
        unshare = ["unshare", *NAMESPACES, "--fork", "--kill-child", "--mount-proc"]
        cluster = self._start_process([*unshare, "bash", HERE / "slurm.sh"], "slurm")
        wait_for(lambda: (self.folder / "slurm/started").exists() or cluster.poll() is not None)
        assert cluster.poll() is None, (self.folder / "slurm.log").read_text()
        first = pytest.importorskip("psutil").Process(cluster.pid).children()[0]
        self.enter = ["nsenter", f"--target={first.pid}", *NAMESPACES, "--wd"]
        return self

    def _start_process(self, command, name):
        with open(self.folder / f"{name}.log", "w") as log:
            process = subprocess.Popen(
                command, cwd=self.folder, env=self.environment, stdout=log, stderr=log
            )
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def start(self, name, *command):
        return self._start_process([*self.enter, *command], name)

    def run(self, *command):
        return subprocess.check_output(
            [*self.enter, *command], env=self.environment, text=True, timeout=DEADLINE
        ).strip()


def flags(name):
    return ["--config=sites.yaml", "--cluster=cluster.yaml", f"--id={name}", f"--dir={name}"]


def train(folder, command, requeues):
    """Trains with one site on two nodes of Slurm and one outside it, and returns the digest."""
    with Slurm(folder) as slurm:
        commands = [command, f"{PYTHON} {script('fsdp')}"]
        write_config(folder, commands, VERSIONS, kind="fsdp", pause=len(requeues) / 4)
        (folder / "cluster.yaml").write_text(
            "nodes: [{id: n, host: 127.0.0.1}]\n"
            "workers: [{id: a, clients: '0'}, {id: b, clients: '1'}]\n"
        )
        node = slurm.start("n", "weir", "coordinator", *flags("n"))
        slurm.start("b", "weir", "worker", *flags("b"))
        job = slurm.run("sbatch", "--parsable", "--nodes=2", BATCH_SCRIPT, *flags("a"))

        def has(fact):
            return fact in slurm.run("scontrol", "show", "job", job).split()

        log = folder / "batches-0-0"
        for count, requeue in enumerate(requeues, 1):
            wait_for(lambda n=count: log.exists() and f"\n{n * 2 * STEPS + 1} " in log.read_text())
            slurm.run(*requeue, job)
            wait_for(lambda n=count: has(f"Restarts={n}"))
        assert node.wait(DEADLINE) == 0
        wait_for(lambda: has("JobState=COMPLETED"))
        assert has(f"Restarts={len(requeues)}")
    return check_run(folder, [2, 1], VERSIONS, "n/run")


def test_two_requeues_change_nothing(tmp_path):
    time_limit, preemption = ["scancel", "--batch", "--signal=USR1"], ["scontrol", "requeue"]
    requeued = train(tmp_path / "requeued", SRUN_TORCHRUN, [time_limit, preemption])
    assert requeued == train(tmp_path / "plain", SRUN, [])
