"""What an operator does with a launch on any back end, and what must hold after each step.

The checks read the lab's disks, and so do not rely on what weir reports.
"""

import json
import math
import random
import re
import shlex
import subprocess
import time
from abc import ABC, abstractmethod
from collections.abc import Iterable
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from labs import SYSTEM_PATH, TIMEOUT_SECONDS, Shell, retry

CLIENTS = 6
FIRST_RATE, LOWERED_RATE = 0.05, 0.01
TOKEN = "a-secret-of-the-operator"
NOTE = "it's $(not) run"


class Round(NamedTuple):
    """A line of the trainer's journal."""

    time: float
    client: int
    number: int
    version: int
    rate: float
    origin: str


def parse_round(line: str) -> Round:
    at, client, number, version, rate, origin = line.split(" ", 5)
    return Round(float(at), int(client), int(number), int(version), float(rate), origin)


def read_rounds(journals: Iterable[Path]) -> list[Round]:
    return sorted(parse_round(line) for f in journals for line in f.read_text().split("\n")[:-1])


class Sequence(ABC):
    """One launch, from its first command to its deletion."""

    interpreter = "venv-python"  # only the environment in tools/venv has it

    def __init__(self, lab: Shell, tools: Path, seed: int) -> None:
        self.random, self.tools, self.name = random.Random(seed), tools, f"run{seed}"
        self.seed, self.project = seed, lab.folder / f"project {seed}"
        self.folder = self.project / "launches" / self.name
        self.launch = shlex.quote(str(self.folder))
        variables = {"PATH": f"{tools}/venv:{SYSTEM_PATH}", "HUB_TOKEN": TOKEN}
        self.lab, self.shell = lab, replace(lab, folder=self.project, variables=variables)
        self.workers, self.version = self.random.randint(2, 4), 0
        self.seen: set[Round] = set()
        self.given_up: set[Round] = set()  # on a lost disk; an earlier fetch may have some
        self.lost_states: list[tuple[float, float]] = []  # when clients may have begun anew
        self.waiter: subprocess.Popen[str] | None = None
        self.history: list[str] = []
        self.corrected_at = math.inf
        self.lowered_from = math.inf  # a version
        self.site = random.Random(f"site {seed}") if seed else None  # seed 0 has the plain lab

    def vary_site(self) -> None:  # noqa: B027
        """Gives the lab some habits of other people's sites, and names them in the history."""

    @abstractmethod
    def submit(self, arguments: str) -> None:
        """Makes the launch, and starts it."""

    @abstractmethod
    def list_projects(self) -> Iterable[Path]:
        """Returns the copies of the project on the lab's disks."""

    @abstractmethod
    def cut(self) -> None:
        """Cuts the power of a machine, and repairs the run as the manual says."""

    @abstractmethod
    def disturb(self) -> None:
        """Interrupts a worker in the cluster's own way, while all machines answer."""

    def lose_machine(self) -> None:
        """Loses a machine for good. Only over ssh does that differ from a cut."""
        self.cut()

    @abstractmethod
    def fail_to_scale(self) -> None:
        """Asks for workers that the cluster cannot provide."""

    @abstractmethod
    def check_cluster(self) -> None:
        """Checks that the cluster runs the workers where and how they were submitted."""

    @abstractmethod
    def check_nothing_left(self) -> None:
        """Checks that the cluster has nothing of the launch."""

    def weir(self, verb: str, *, fails: bool | None = False, says: str = "") -> str:
        return self.shell.run(f"weir launch {verb} {self.launch}", fails=fails, says=says)

    def read_disks(self) -> list[Round]:
        return read_rounds(f for copy in self.list_projects() for f in copy.glob("files/rounds-*"))

    def play(self, steps: list[str]) -> None:
        for step in ["begin", *steps[:-1]]:
            self.history.append(step)
            getattr(self, step)()
            self.check_running()
        for step in steps[-1], "deliver":
            self.history.append(step)
            getattr(self, step)()

    def begin(self) -> None:
        self.project.mkdir()
        (self.project / "train.py").write_text(Path(__file__).with_name("counter.py").read_text())
        (self.project / "train.yaml").write_text(
            f"problem: {{kind: program, command: [{self.interpreter}, train.py], processes: 1}}\n"
            f"clients: {{count: {CLIENTS}, concurrency: {CLIENTS}}}\nstop: {{versions: 100000}}\n"
            f"aggregate: {self.random.choice(['{kind: fedavg}', '{kind: fedbuff, size: 3}'])}\n"
        )
        self.vary_site()
        self.submit(f"train.yaml --name {self.name} --env {shlex.quote('NOTE=' + NOTE)}")

    def edit(self) -> None:
        for name, old, new in ("train.py", "original", "edited"), ("train.yaml", "100000", "1"):
            (self.project / name).write_text((self.project / name).read_text().replace(old, new))

    def change_shell(self) -> None:
        variables = {
            "PATH": f"{self.tools}/bin:{SYSTEM_PATH}",
            "HUB_TOKEN": TOKEN,
            "NOTE": "another",
            "SBATCH_PARTITION": "all",
            "SQUEUE_PARTITION": "all",
            "KUBECONFIG": str(self.lab.folder / "elsewhere"),
        }
        self.shell = replace(self.lab, variables=variables)

    def scale(self) -> None:
        self.workers = self.random.choice([n for n in (2, 3, 4) if n != self.workers])
        self.weir(f"scale --workers {self.workers}")

    def pause_and_resume(self) -> None:
        self.weir("pause")
        rounds = self.read_disks()
        self.weir("status", fails=None, says="weir launch start")
        self.finish_waiter(1)
        self.weir("wait", fails=True, says="weir launch start")
        self.delete()
        assert self.read_disks() == rounds, "a paused run trains"
        is_edited = bool({"edit", "fail_and_update"} & set(self.history))
        assert ("lacks your edits of train.py" in self.weir("start")) == is_edited

    def fail_and_update(self) -> None:
        """Lets the trainer meet an error, and continues the run with corrected code."""
        self.weir("update", fails=True, says="weir launch pause")
        for copy in self.list_projects():
            (copy / "files/bad-input").touch()
        self.weir("wait", fails=True, says="weir launch update")
        self.finish_waiter(2)
        self.weir("start", fails=True, says="weir launch update")
        code = (self.project / "train.py").read_text()
        (self.project / "train.py").write_text(re.sub(r"CODE = .*", 'CODE = "corrected"', code))
        self.corrected_at = time.time()
        self.weir("update", says="train.py changed after version")
        (self.project / "train.py").write_text(code)

    def steer(self) -> None:
        """Lowers the learning rate, and keeps the code."""
        self.weir("pause")
        self.finish_waiter(1)
        self.weir("update --set seed=2", fails=True, says="seed cannot change")
        code = (self.project / "train.py").read_text()
        (self.project / "train.py").write_text(code.replace("edited", "original"))
        said = self.weir(f"update --set local.lr={LOWERED_RATE}", says="start from version")
        (self.project / "train.py").write_text(code)
        assert ("ignores your edits of stop.versions" in said) == ("edit" in self.history), said
        self.lowered_from = int(re.findall(r"start from version (\d+)", said)[0])

        def check_lowered() -> None:
            assert self.read_disks()[-1].rate == LOWERED_RATE

        retry(check_lowered)

    def follow_advice(self, said: str, verb: str, machine: str = "") -> None:
        """Runs a command as weir has printed it."""
        command = re.search(rf"weir launch {verb} '[^']*'( --remove MACHINE --force)?", said)
        assert command, said
        self.shell.run(command[0].replace("MACHINE", machine))

    def wait(self) -> None:
        """Leaves a wait running beside the following steps."""
        self.waiter = self.waiter or self.shell.start(f"weir launch wait {self.launch}")
        self.shell.run(f"weir logs {self.launch}", says="joined the run")
        self.shell.run(f"weir top {self.launch}", says="WORKER")

    def finish_waiter(self, status: int) -> None:
        if self.waiter:
            out = self.waiter.communicate(timeout=TIMEOUT_SECONDS)[0]
            assert self.waiter.returncode == status, out
            assert re.search(rf"(?m)^{self.name}: .*version \d", out), f"no progress:\n{out}"
            self.waiter = None

    def find_results(self) -> Path:
        return Path(json.loads((self.folder / "results.json").read_text())["Dir"])

    def fetch(self) -> None:
        self.weir("fetch", says="is unfinished")
        fetched = read_rounds(self.find_results().glob("files/*/rounds-*"))
        assert {r.client for r in fetched} == set(range(CLIENTS))

    def delete(self) -> None:
        self.weir("delete", fails=True, says="not fetched")

    def stop(self) -> None:
        self.weir("stop")

    def deliver(self) -> None:
        self.finish_waiter(0)
        said = self.weir("wait", says="has ended")
        assert "missed the end" not in said or "stop_without_a_machine" in self.history, said
        self.check_rounds()
        self.shell.run(f"grep -rl {TOKEN} {self.launch}", fails=True)
        results = self.find_results()
        self.weir("delete")
        fetched = set(read_rounds(results.glob("files/*/rounds-*")))
        assert fetched - self.given_up == self.seen, "files are lost"
        assert json.loads((results / "summary.json").read_text())["versions"] >= self.version
        late = re.findall(".*earlier rate.*", (results / "summary.json").read_text())
        assert not late, late
        if "steer" in self.history:
            assert f"from {self.lowered_from}" in (results / "config.yaml").read_text()
        assert (results / "model.safetensors").stat().st_size > 0
        assert len(list(results.glob("clients/*.state"))) == CLIENTS, "states are lost"
        revisions = json.loads((results / "code.json").read_text())["revisions"]
        assert len(revisions) == 1 + self.history.count("fail_and_update"), revisions
        assert not self.folder.exists()
        retry(self.check_nothing_left)

    def check_rounds(self) -> None:
        rounds = self.read_disks()
        assert self.seen <= set(rounds), "the trainer's files have lost lines"
        self.seen = set(rounds)
        for r in rounds:
            code = "original" if r.time < self.corrected_at else "corrected"
            assert r.origin == f"{code}/{NOTE}/{len(TOKEN)}", r
            assert r.rate == (FIRST_RATE if r.version < self.lowered_from else LOWERED_RATE), r
        for client in range(CLIENTS):
            for old, new in pairwise(r for r in rounds if r.client == client):
                may_be_lost = any(old.time < b and a < new.time for a, b in self.lost_states)
                # An interrupted round is repeated.
                assert may_be_lost or new.number - old.number in (0, 1), f"{old}, then {new}"

    def check_running(self) -> None:
        began = time.time()

        def check_training() -> None:
            clients = {r.client for r in self.read_disks() if r.time > began}
            assert len(clients) == CLIENTS, f"only the clients {clients} train"

        def check_status() -> None:
            status = self.weir("status")
            version = re.search(r"version (\d+)", status)
            assert version, status
            assert len(re.findall(r"(?m)^\S*worker-\d+ .* ago ", status)) == self.workers, status
            assert not re.search("does not (run|answer)|paused", status), status
            assert int(version[1]) > self.version, status
            self.version = int(version[1])

        for check in check_training, check_status, self.check_cluster:
            retry(check)
        self.check_rounds()
        assert not self.waiter or self.waiter.poll() is None, self.waiter.communicate()[0]
