"""Compares weir with torchft's DiLoCo: a small GPT across four sites of two ranks, in scripts/lab.

    python scripts/torchft/compare.py [--seeds 1 2 3] [--kill site|coordinator] [SYSTEM...]

It needs root, the text of `weir data get shakespeare` in $WEIR_DATA, and a Python with torch,
torchft 0.2.0 and the package weir. Steps are paced by sleeping, so two cores suffice. A run takes
one or two minutes. Its columns:

  seconds    from the first step until site 0 has a global model with the target loss
  counted    the share of the steps that the sites could have taken by then that is in the model
  repeated   batches that are in the model twice
  skipped    batches that are not in the model, although a later one of their site is
"""

import argparse
import contextlib
import csv
import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, TypeVar

import setting
import torch
from setting import HERE, STEP_SECONDS, TARGET_LOSS, Schedule

from weir.running import binary

from gpt import GPT, estimate_loss, load_plays

SITES = range(len(STEP_SECONDS))
KILL_SECONDS, RESTART_SECONDS, MAX_SECONDS = 10, 20, 200
KILLED_SITE = 1

# The best schedules that tune.py found; weir's is in examples/gpt-shakespeare/sites.yaml. torchft
# waits for the slow site, or skips and heals it, or has each site's round length set by hand.
BASELINES = {
    "torchft-waits": Schedule(24, 0.8, delay=6, fragments=2, alpha=0.5),
    "torchft-skips": Schedule(36, 0.8, delay=12, fragments=2, alpha=0.5),
    "torchft-by-hand": Schedule(36, 0.8, by_speed=True, delay=12, fragments=2, alpha=0.5),
}

Event = dict[str, Any]  # a line of a site's log, as probe.py writes it
T = TypeVar("T")


def make_lab_command(*arguments: str | Path) -> list[str | Path]:
    return [HERE.parent / "lab", "-n", options.lab, *arguments]


def start_process(
    command: Sequence[str | Path], log: Path, **environment: str
) -> subprocess.Popen[bytes]:
    with open(log, "a") as output:
        return subprocess.Popen(
            command, stdout=output, stderr=output, env=os.environ | environment, process_group=0
        )


def read_events(folder: Path, site: int, kind: str) -> list[Event]:
    path = folder / f"site-{site}.jsonl"
    lines = path.read_text().splitlines(keepends=True) if path.exists() else []
    events = [json.loads(line) for line in lines if line.endswith("\n")]
    return [event for event in events if event["event"] == kind]


class Torchft:
    """A lighthouse and four sites."""

    def __init__(self, name: str, seed: str, folder: Path) -> None:
        self.folder = folder
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        plan = json.dumps(BASELINES[name]._asdict())
        wait = 100 if name == "torchft-skips" else 60_000
        flags = f"--min_replicas 2 --join_timeout_ms {wait} --quorum_tick_ms 20".split()
        self.commands: dict[str, list[str | Path]] = {"node-1": ["torchft_lighthouse", *flags]}
        for i in SITES:
            arguments = [str(i), f"10.77.0.{11 + i}", seed, plan]
            self.commands[f"worker-{i + 1}"] = [sys.executable, HERE / "baseline.py", *arguments]

    def begin_run(self) -> None:
        for host in self.commands:
            self.start_host(host)
            if host == "node-1":
                await_condition(lambda: "listening" in (self.folder / "node-1.log").read_text())
        await_condition(lambda: all(read_events(self.folder, i, "ready") for i in SITES))
        (self.folder / "go").touch()

    def find_coordinator(self) -> str:
        return "node-1"

    def start_host(self, host: str) -> None:
        self.processes[host] = start_process(
            make_lab_command("exec", host, *self.commands[host]),
            self.folder / f"{host}.log",
            TORCHFT_LIGHTHOUSE="http://10.77.0.1:29510",
        )

    def kill_host(self, host: str) -> None:
        process = self.processes.pop(host)
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()

    def end_run(self) -> None:
        for host in list(self.processes):
            self.kill_host(host)

    def read_counted_updates(self, site: int) -> list[Event]:
        return [u for u in read_events(self.folder, site, "update") if u["counted"]]


class Weir:
    """Three nodes and four workers."""

    def __init__(self, _: str, seed: str, folder: Path) -> None:
        self.folder, self.seed = folder, seed

    def begin_run(self) -> None:
        launcher = [
            sys.executable,
            "-m",
            "torch.distributed.run",
            "--standalone",
            "--local-addr=127.0.0.1",
        ]
        command = [*launcher, f"--nproc-per-node={setting.RANKS}", str(HERE / "probed.py")]
        sets = [f"problem.command={json.dumps(command)}", f"seed={self.seed}", "stop.versions=1000"]
        flags = [word for s in sets for word in ("--set", s)]
        config = setting.EXAMPLE / "sites.yaml"
        run = make_lab_command("run", config, "--out", self.folder / "weir", *flags)
        self.process = start_process(run, self.folder / "lab.log", GLOO_SOCKET_IFNAME="lo")

    def find_coordinator(self) -> str:
        terms = {
            int(term): log.stem
            for log in self.folder.glob("weir/logs/node-*.log")
            for term in re.findall(r'became leader.*"term": (\d+)', log.read_text())
        }
        return terms[max(terms)]

    def start_host(self, host: str) -> None:
        subprocess.run(make_lab_command("start", host), check=True)

    def kill_host(self, host: str) -> None:
        subprocess.run(make_lab_command("kill", host), check=True)

    def end_run(self) -> None:
        self.process.terminate()
        self.process.wait()

    def read_counted_updates(self, site: int) -> list[Event]:
        """Returns the last attempt at each round that the run's record has in a version."""
        record = max(self.folder.glob("weir/nodes/*/run/updates.csv"), key=os.path.getsize)
        rows = csv.DictReader(record.read_text().splitlines())
        counted = [int(r["seq"]) for r in rows if int(r["client"]) == site and r["version"] != "0"]
        attempts = {u["round"]: u for u in read_events(self.folder, site, "update")}
        return [attempts[number] for number in counted]


def await_condition(holds: Callable[[], T]) -> T:
    deadline = time.monotonic() + MAX_SECONDS
    while not (result := holds()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"no progress for {MAX_SECONDS} s: see the logs in {options.lab}")
        time.sleep(0.05)
    return result


def train_to_target(system: Torchft | Weir, folder: Path) -> tuple[float, float]:
    """Returns the time of the first step, and the time at which the loss reaches the target."""
    starts = await_condition(lambda: [e for i in SITES for e in read_events(folder, i, "start")])
    began = min(event["time"] for event in starts)
    faults = []
    if options.kill:
        host = system.find_coordinator() if options.kill != "site" else f"worker-{KILLED_SITE + 1}"
        faults = [(KILL_SECONDS, system.kill_host), (RESTART_SECONDS, system.start_host)]
    model = GPT(setting.WIDTH, setting.LAYERS)
    curve: list[tuple[float, float]] = []  # time and loss
    # Two more exchanges decide the fate of the steps that were under way at the target.
    while not (below := [i for i, (_, loss) in enumerate(curve[:-2]) if loss <= TARGET_LOSS]):
        if time.time() > began + MAX_SECONDS:
            raise TimeoutError(f"the loss is above {TARGET_LOSS} after {MAX_SECONDS} s")
        if faults and time.time() > began + faults[0][0]:
            faults.pop(0)[1](host)
        for path in sorted(folder.glob("model-*.pt"))[len(curve) :]:
            at, parameters = torch.load(path)
            for own, saved in zip(model.parameters(), parameters, strict=True):
                own.data = saved
            curve.append((at, estimate_loss(model, validation)))
            with open(folder / "curve.csv", "a") as file:
                print(f"{at - began:.2f},{curve[-1][1]:.4f}", file=file)
        time.sleep(0.1)
    (earlier, above), (later, loss) = curve[below[0] - 1 : below[0] + 1]
    return began, earlier + (later - earlier) * (above - TARGET_LOSS) / (above - loss)


def measure_run(name: str, seed: str) -> None:
    folder = Path(options.lab, f"{name}-{options.kill or 'whole'}-{seed}-{int(time.time())}")
    folder.mkdir()
    os.environ["PROBE"] = str(folder.resolve())
    system = (Weir if name == "weir" else Torchft)(name, seed, folder)
    try:
        system.begin_run()
        began, reached = train_to_target(system, folder)
    except TimeoutError as error:
        print(f"{name:16}{seed:>5}  {error}", flush=True)
        return
    finally:
        system.end_run()
    counted = repeated = skipped = 0
    for site in SITES:
        batches = [batch for u in system.read_counted_updates(site) for batch in u["batches"]]
        positions = {position for position, _ in batches}
        counted += sum(at <= reached for _, at in batches)
        repeated += len(batches) - len(positions)
        skipped += max(positions, default=0) - len(positions)
    share = counted / sum((reached - began) / seconds for seconds in STEP_SECONDS)
    print(
        f"{name:16}{seed:>5}{reached - began:9.1f}{share:9.0%}{repeated:9}{skipped:9}", flush=True
    )


parser = argparse.ArgumentParser(
    description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
)
parser.add_argument("systems", nargs="*", metavar="SYSTEM", help=", ".join(["weir", *BASELINES]))
parser.add_argument("--seeds", nargs="+", default=["1", "2", "3"])
parser.add_argument("--kill", choices=["site", "coordinator"], help="for ten seconds")
parser.add_argument("--lab", default="lab", help="the name and folder of the lab")
options = parser.parse_args()
if unknown := set(options.systems) - {"weir", *BASELINES}:
    parser.error(f"there is no system {unknown.pop()}")
signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the lab is removed
torch.set_num_threads(1)
os.environ.update(WEIR=binary(), OMP_NUM_THREADS="1")
os.environ["WEIR_DATA"] = os.path.abspath(os.environ.get("WEIR_DATA", "data"))
validation = load_plays()[1]
with contextlib.ExitStack() as stack:
    subprocess.run(make_lab_command("up", HERE / "lab.yaml"), check=True, stdout=sys.stderr)
    stack.callback(subprocess.run, make_lab_command("down"), stdout=sys.stderr)
    print(f"{'system':16}{'seed':>5}{'seconds':>9}{'counted':>9}{'repeated':>9}{'skipped':>9}")
    for name in options.systems or ["weir", *BASELINES]:
        for seed in options.seeds:
            measure_run(name, seed)
