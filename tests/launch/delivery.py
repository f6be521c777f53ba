"""Runs a prepared script on stand-in machines under random faults, and judges what arrives.

    python tests/launch/delivery.py            the short form: a few fixed plans
    python tests/launch/delivery.py 17 100-120 these plans

With WEIR_TESTS=full it plays WEIR_REPEAT fresh plans, 200 by default. It needs Linux and torch.
WEIR_BINARY saves it from building weir.

A plan kills, delays, excludes and restarts machines, fills disks and cuts transfers, from the
script's first line to the end of the fetch. Then either the delivered files are whole and have
the best model, or weir says otherwise, and the machines keep their copies.
"""

import contextlib
import csv
import json
import os
import random
import resource
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import torch
from local_hosts import create_hosts, cut_power, find_processes

HERE = Path(__file__).absolute().parent
REPOSITORY = HERE.parents[1]
SHORT_FORM = [43, 54, 55, 56, 67]  # plans without long waits: a cut fetch, and bad endings
EPOCHS = 3
PARALLEL_PLANS = 3 * (os.cpu_count() or 1)  # they mostly wait
PLAN_TIMEOUT_SECONDS = 300
DOUBTS = {"no_script_ended", "missed_validations", "disturbed_folder"}

SCRIPT_ACTIONS = ["kill", "fail", "delay", "fill_disk"]
MACHINE_ACTIONS = ["reboot", "lose", "fill_worker_disk"]
FETCH_ACTIONS = ["reboot", "lose", "cut_transfer"]
FETCH_POINTS = ["step scripts", "step results", "step script-files"]
ENDING_POINTS = ["after the loop", "final save", "exit"]

HOOK = """if [[ $MACHINE == {host} && $command == *"{point}"* ]] &&
    mkdir "$lab/marks/fault-{i}" 2>/dev/null; then
    {action}
fi
"""
CUT_TRANSFER = 'cd "$HOME"; sh -c "$command" | head -c 700; exit 0'
AWAIT_ACTION = "for _ in {{1..200}}; do [[ -e $lab/marks/done-{i} ]] || sleep 0.1; done; exit 255"


@dataclass
class Fault:
    host: str
    point: str
    action: str
    is_late: bool  # the script's next process loads until another has ended its loop


@dataclass
class Plan:
    hosts: list[str]
    shares_home: bool
    keeps: bool
    best_weight: float
    faults: list[Fault]
    is_large: bool  # so that its optimiser's state is written in the background
    epochs: int = EPOCHS


def choose_plan(seed: int) -> Plan:
    rng = random.Random(f"delivery {seed}")
    hosts = ["a", "b", "c"][: rng.choice([2, 3, 3])]
    faults: list[Fault] = []
    for _ in range(rng.randint(1, 3)):
        within = f"{rng.choice(['step', 'validation', 'saving'])} {rng.randrange(EPOCHS)}"
        points = [within, rng.choice(ENDING_POINTS), rng.choice(FETCH_POINTS), "loading"]
        point = rng.choices(points, [9, 7, 3, 1])[0]
        action = rng.choice(2 * SCRIPT_ACTIONS + MACHINE_ACTIONS)
        if point in FETCH_POINTS:
            action = rng.choice(FETCH_ACTIONS)
        # Without a majority of its nodes a run only waits, and says so after minutes.
        if action == "lose" and (len(hosts) < 3 or any(f.action == "lose" for f in faults)):
            action = "reboot"
        is_everywhere = action in SCRIPT_ACTIONS and rng.random() < 0.25
        for host in hosts if is_everywhere else [rng.choice([hosts[0], *hosts])]:
            faults.append(Fault(host, point, action, rng.random() < 0.3 and not is_everywhere))
    shares_home, keeps, best_weight = (
        rng.random() < 0.15,
        rng.random() < 0.7,
        rng.uniform(0.05, 0.4),
    )
    return Plan(hosts, shares_home, keeps, best_weight, faults, rng.random() < 0.3)


@contextlib.contextmanager
def reserve_ports() -> Iterator[int]:
    """Yields the first of four ports, below those that the system hands out."""
    while True:
        first = 20000 + 16 * random.SystemRandom().randrange(700)
        with socket.socket() as claim, contextlib.ExitStack() as others:
            try:
                claim.bind(("127.0.0.1", first + 15))
                for port in range(first, first + 4):
                    for address in ("127.0.0.1", "127.0.0.2", "127.0.0.3"):
                        others.enter_context(socket.socket()).bind((address, port))
            except OSError:
                continue
            others.close()
            yield first
            return


class Trial:
    """One plan, with its machines and its user."""

    def __init__(self, plan: Plan, work: Path, lab: Path) -> None:
        self.plan, self.work, self.lab = plan, work, lab
        self.project, self.result = lab / "project", lab / "project/result"
        self.environment = os.environ | {"PATH": f"{lab}/bin:{work}:{os.environ['PATH']}"}
        self.commands: list[subprocess.Popen[bytes]] = []
        self.repairs: list[tuple[float, Fault]] = []  # with their times
        self.features: set[str] = set()  # of the exchange, that the run has used
        create_hosts(lab, plan.hosts, shares_home=plan.shares_home)
        self.project.mkdir()
        (self.project / "notes.txt").write_text("The script never changes this file.")
        (lab / "marks").mkdir()
        (lab / "plan.json").write_text(json.dumps(asdict(plan)))
        with (lab / "hook").open("w") as hook:
            for i, fault in enumerate(plan.faults):
                if fault.point in FETCH_POINTS:
                    action = CUT_TRANSFER if fault.action == "cut_transfer" else AWAIT_ACTION
                    hook.write(HOOK.format(**asdict(fault) | {"action": action.format(i=i)}, i=i))

    def start_weir(self, *arguments: str) -> subprocess.Popen[bytes]:
        with (self.lab / f"{arguments[arguments[0] == 'launch']}.log").open("a") as log:
            command = [str(self.work / "weir"), *arguments]
            self.commands.append(
                subprocess.Popen(
                    command, cwd=self.project, env=self.environment, stdout=log, stderr=log
                )
            )
        return self.commands[-1]

    def play(self, port: int) -> str:
        """Returns the outcome, or raises an AssertionError."""
        script = [sys.executable, "-IS", str(REPOSITORY / "conformance/launch.py")]
        script += [str(self.work / "socket"), "delivered_script", str(self.lab)]
        hosts = ",".join(self.plan.hosts)
        run = ["run", "--hosts", hosts, "--port", str(port), "--out", "result"]
        if any(f.action == "fail" and f.point not in ENDING_POINTS for f in self.plan.faults):
            run += ["--set", "problem.retries=0"]  # the exclusion would take a minute
        outcome = self.judge(self.follow(self.start_weir(*run, "--", *script)))
        if outcome != "whole" and (launch := self.find_launch()):  # as weir advises
            for host in self.plan.hosts:
                (self.lab / "down" / host).unlink(missing_ok=True)
            self.follow(self.start_weir("launch", "start", launch))
            wait = self.start_weir("launch", "wait", launch, "--out", "result")
            outcome += ", then " + self.judge(self.follow(wait))
        return outcome

    def find_launch(self) -> str | None:
        return next((str(folder) for folder in self.project.glob("launches/*")), None)

    def follow(self, command: subprocess.Popen[bytes]) -> int:
        """Does to the machines what is due, until a command has ended."""
        deadline = time.monotonic() + PLAN_TIMEOUT_SECONDS
        while (status := command.poll()) is None:
            assert time.monotonic() < deadline, "weir has not ended"
            for i, fault in enumerate(self.plan.faults):
                due, done = self.lab / f"marks/fault-{i}", self.lab / f"marks/done-{i}"
                if fault.action in MACHINE_ACTIONS and due.exists() and not done.exists():
                    self.harm_machine(fault)
                    done.touch()
            for repair in [repair for repair in self.repairs if repair[0] < time.monotonic()]:
                self.repairs.remove(repair)
                self.repair_machine(repair[1])
            time.sleep(0.1)
        return status

    def harm_machine(self, fault: Fault) -> None:
        if fault.action == "fill_worker_disk":
            self.limit_worker_files(fault.host, 0)
            self.repairs.append((time.monotonic() + 4, fault))  # the run waits until then
            return
        cut_power(self.lab, fault.host, self.plan.hosts.index(fault.host))
        if fault.action == "reboot":
            self.repairs.append((time.monotonic() + 1, fault))
        elif fault.point == "loading":  # a run begins only with all machines, and asks for this one
            self.repairs.append((time.monotonic() + 75, fault))

    def repair_machine(self, fault: Fault) -> None:
        if fault.action == "fill_worker_disk":
            self.limit_worker_files(fault.host, resource.RLIM_INFINITY)
        elif launch := self.find_launch():
            (self.lab / "down" / fault.host).unlink(missing_ok=True)
            self.start_weir("launch", "start", launch)

    def limit_worker_files(self, host: str, size: int) -> None:
        for pid in find_processes(self.lab, host, f"worker-{self.plan.hosts.index(host)}"):
            with contextlib.suppress(ProcessLookupError):
                resource.prlimit(pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))

    def judge(self, status: int) -> str:
        summary_file = self.result / "summary.json"
        summary = json.loads(summary_file.read_text()) if summary_file.exists() else {}
        doubts = sorted(DOUBTS & {finding["kind"] for finding in summary.get("findings") or []})
        self.check_exchange(summary)
        defect = self.find_defect(summary)
        if status == 0 and not doubts:
            assert not defect, f"weir has succeeded without a doubt, but {defect}"
            return "whole"
        happened = [
            f for i, f in enumerate(self.plan.faults) if (self.lab / f"marks/fault-{i}").exists()
        ]
        assert status == 0 or any(f.action != "delay" for f in happened), "weir fails for nothing"
        has_only_script_faults = all(f.action in SCRIPT_ACTIONS for f in happened)
        if (self.lab / "marks/whole").exists() and has_only_script_faults:
            is_excused = summary.get("error") or doubts == ["disturbed_folder"]
            assert status == 0 or is_excused, "a script has ended well, but weir fails"
            assert self.plan.shares_home or not defect, f"a script has whole files, but {defect}"
        if list(self.lab.glob("marks/loop-ended")) or summary.get("versions"):
            for host in self.plan.hosts:
                kept = list((self.lab / "home" / host).glob("weir-launches/*/project"))
                assert kept, f"the result is in doubt, but {host} has lost its folder"
                named = f"{host}:weir-launches/{kept[0].parent.name}"
                assert named in (self.lab / "run.log").read_text(), f"weir has not named {named}"
        return doubts[0] if doubts else "failed"

    def check_exchange(self, summary: dict[str, Any]) -> None:
        """Checks that all have validated the same models, and no update has counted twice."""
        models: dict[str, set[str]] = {}
        for note in self.lab.glob("marks/validated *"):
            _, epoch, weight = note.name.split()
            models.setdefault(epoch, set()).add(weight)
        if summary.get("stopped_by") == "steps":  # otherwise the last validation is of another step
            assert all(len(x) == 1 for x in models.values()), f"the scripts have validated {models}"
        if not (updates := self.result / "updates.csv").exists():
            return
        with updates.open() as file:
            rows = [row for row in csv.DictReader(file) if row["version"] not in ("", "0")]
        assert len({(row["client"], row["seq"]) for row in rows}) == len(rows), "a round repeats"
        if summary.get("overlapped_steps"):
            self.features.add("overlap")
        if any(row["staleness"] != "0" for row in rows):
            self.features.add("a late update")

    def find_defect(self, summary: dict[str, Any]) -> str:
        output = self.result / "output"
        try:
            best, final = torch.load(output / "best.pt"), torch.load(output / "latest.pt")
        except Exception as error:
            return f"a file does not load: {error!r:.200}"
        if not (output / "latest.pt").samefile(self.result / "output.parent/results/final.pt"):
            return "latest.pt does not lead to the fetched final.pt"
        reported = summary["metrics"].get("val_loss")
        kinds = {found["kind"] for found in summary.get("findings") or []}
        if "unrecorded_validation" in kinds or summary.get("error"):  # the scripts' own notes count
            weights = [float(n.name.split()[2]) for n in sorted(self.lab.glob("marks/validated *"))]
            losses = [abs(weight - self.plan.best_weight) for weight in weights]
            reported = {"best": min(losses), "final": losses[-1]}
            self.features.add("an unrecorded validation")
        for name, saved in (("best", best), ("final", final)):
            measured = abs(saved["model"]["weight"].item() - self.plan.best_weight)
            if abs(measured - reported[name]) > 1e-6:
                return f"the {name} model has the loss {measured}, and the run {reported[name]}"
        return ""

    def clean_up(self) -> None:
        for command in self.commands:
            command.kill()
            command.wait()
        for number, host in enumerate(self.plan.hosts):
            cut_power(self.lab, host, number)


def play_plan(seed: int, work: Path) -> str:
    plan, began = choose_plan(seed), time.monotonic()
    trial = Trial(plan, work, work / str(seed))
    try:
        with reserve_ports() as port:
            outcome = trial.play(port)
    except AssertionError as error:
        print(f"plan {seed} FAILED: {error}\n  {plan}\n  its files are in {trial.lab}", flush=True)
        return "FAILED"
    finally:
        trial.clean_up()
    faults = ", ".join(f"{f.action} {f.host} at {f.point}" for f in plan.faults)
    details = ", ".join([f"{time.monotonic() - began:.0f} s", *sorted(trial.features)])
    print(f"plan {seed}: {outcome} ({details}): {faults}", flush=True)
    shutil.rmtree(trial.lab, ignore_errors=True)
    return outcome


def choose_seeds(arguments: list[str]) -> list[int]:
    if arguments:
        ranges = [[int(number) for number in text.split("-")] for text in arguments]
        return [seed for ends in ranges for seed in range(ends[0], ends[-1] + 1)]
    if os.environ.get("WEIR_TESTS") != "full":
        return SHORT_FORM
    first = int(os.environ.get("WEIR_SEED") or random.SystemRandom().randrange(10**9))
    return list(range(first, first + int(os.environ.get("WEIR_REPEAT") or 200)))


def main() -> None:
    seeds, work = choose_seeds(sys.argv[1:]), Path(tempfile.mkdtemp(prefix="weir-delivery-"))
    if binary := os.environ.get("WEIR_BINARY"):
        shutil.copy(binary, work / "weir")
    else:
        subprocess.run(
            ["go", "build", "-o", work / "weir", "./cmd/weir"], cwd=REPOSITORY, check=True
        )
    paths = os.pathsep.join(map(str, (REPOSITORY, REPOSITORY / "python", HERE)))
    libraries = ["torch", "torch._dynamo"]  # the first optimiser imports the second
    with subprocess.Popen(
        [sys.executable, "-m", "conformance.forkserver", work / "socket", *libraries],
        env=os.environ | {"PYTHONPATH": paths, "OMP_NUM_THREADS": "1"},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    ) as server:
        assert server.stdout is not None and server.stdout.readline() == b"ready\n"
        with ThreadPoolExecutor(PARALLEL_PLANS) as pool:
            outcomes = Counter(pool.map(lambda seed: play_plan(seed, work), seeds))
    print("; ".join(f"{outcome}: {count}" for outcome, count in outcomes.most_common()))
    if outcomes["FAILED"]:
        sys.exit(1)
    shutil.rmtree(work)


if __name__ == "__main__":
    main()
