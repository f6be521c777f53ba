"""Checks that a cluster slows down instead of stopping, and how soon it recovers.

    python scripts/labnet/slowness.py [TRIAL...] [--keep FOLDER]

Every trial starts three nodes and a worker in scripts/lab, with keys and without `timeouts`. All
trials take five minutes. The exit status is 1 if one misses its limit. It needs root, iproute2, Go,
and weir on the PATH or in $WEIR.
"""

import argparse
import contextlib
import itertools
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from datetime import datetime
from functools import partial
from pathlib import Path

WEIR = os.path.abspath(shutil.which(os.environ.get("WEIR", "weir")) or "weir")
LAB = Path(__file__).resolve().parents[1] / "lab"
NODES = ["node-1", "node-2", "node-3"]
WORKER = "worker-1"
CLIENTS = 8
WATCHED_SECONDS = 20

Result = tuple[bool, str]  # whether the limit is met, and the figures


def change_network(*command: str) -> None:
    """Sends a command to the lab's network."""
    subprocess.run(["lab/labnet", "tell", "lab", *command], check=True)


def shape_links(nodes: list[str], mbit: float = 0, delay_ms: float = 0) -> None:
    """Sets the rate and the delay of the nodes' links, alike in both directions."""
    for node in nodes:
        change_network("rate", node, *[f"{mbit}Mbit" if mbit else "0"] * 2)
        change_network("delay", node, f"{delay_ms}ms")


def wait_until(is_done: Callable[[], object]) -> None:
    """Waits for a condition, for at most a minute."""
    deadline = time.monotonic() + 60
    while not is_done():
        if time.monotonic() > deadline:
            raise TimeoutError("the run stands still")
        time.sleep(0.1)


class Cluster:
    """The processes of a run in which every update is dense and makes a version."""

    def __init__(self, parameters: int, active: int, round_ms: int) -> None:
        """Writes the config into a new folder."""
        self.folder = Path(tempfile.mkdtemp(prefix=time.strftime("%H%M%S-"), dir="."))
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        speed = {"kind": "lognormal", "median": f"{round_ms}ms", "sigma": 0.2}
        config = {
            "problem": {"kind": "none", "dim": parameters},
            "clients": {"count": CLIENTS, "concurrency": active, "speed": speed},
            "aggregate": {"kind": "fedasync"},
            "stop": {"versions": 10**7},
        }
        (self.folder / "run.yaml").write_text(json.dumps(config))

    def start_process(self, host: str) -> None:
        """Starts a node or the worker."""
        role = "coordinator --log-level=debug" if host in NODES else "worker --emulate"
        flags = f"{role} --id {host} --dir {host} --keys ../lab/keys/{host} --json-log"
        flags += " --config run.yaml --cluster ../lab/cluster.yaml"
        command = ["ip", "netns", "exec", f"lab-{host}", WEIR, *flags.split()]
        with (self.folder / f"{host}.log").open("a") as log:
            self.processes[host] = subprocess.Popen(command, cwd=self.folder, stderr=log)

    def kill_process(self, host: str) -> None:
        """Kills a node or the worker."""
        self.processes[host].kill()
        self.processes.pop(host).wait()

    def read_events(self, message: str, key: str, nodes: list[str]) -> dict[int, float]:
        """Returns when a message was first logged with each value of a key."""
        times: dict[int, float] = {}
        for node in nodes:
            for line in (self.folder / f"{node}.log").read_text().split("\n")[:-1]:
                if f'"msg":"{message}"' in line:
                    entry = json.loads(line)
                    at = entry["ts"]
                    at = datetime.fromisoformat(at).timestamp() if isinstance(at, str) else at
                    times[entry[key]] = min(at, times.get(entry[key], at))
        return times

    def find_version(self, nodes: list[str] = NODES) -> int:
        """Returns the newest version of any of the nodes."""
        return max(self.read_events("committed", "version", nodes), default=0)

    def find_leader(self) -> str:
        """Returns the winner of the newest election."""
        return max(NODES, key=lambda n: max([0, *self.read_events("election won", "term", [n])]))

    def count_elections(self) -> int:
        """Counts the elections after the first."""
        return len(self.read_events("election won", "term", NODES)) - 1

    def measure_throughput(self) -> float:
        """Watches the run, and returns its versions per second."""
        time.sleep(2)
        before = self.find_version()
        time.sleep(WATCHED_SECONDS)
        return (self.find_version() - before) / WATCHED_SECONDS

    def await_versions(self, count: int, nodes: list[str] = NODES) -> None:
        """Waits until one of the nodes is a number of versions beyond the run's present one."""
        goal = self.find_version() + count
        wait_until(lambda: self.find_version(nodes) >= goal)


@contextlib.contextmanager
def run_cluster(
    parameters: int = 1000, active: int = CLIENTS, round_ms: int = 100, delay_ms: float = 0
) -> Iterator[Cluster]:
    """Yields a cluster that has made its first versions."""
    cluster = Cluster(parameters, active, round_ms)
    shape_links(NODES, delay_ms=delay_ms)
    try:
        for host in [*NODES, WORKER]:
            change_network("heal", host)
            cluster.start_process(host)
        cluster.await_versions(2 * active)
        yield cluster
    finally:
        for host in list(cluster.processes):
            cluster.kill_process(host)


def raise_round_trip(ms: int) -> Result:
    """Compares a run whose round trip rises with one that began so."""
    with run_cluster(delay_ms=ms / 4) as cluster:  # a round trip passes four links
        usual = cluster.measure_throughput()
    with run_cluster() as cluster:
        shape_links(NODES, delay_ms=ms / 4)
        rate, elections = cluster.measure_throughput(), cluster.count_elections()
    text = f"{elections} elections, {rate:.1f} versions/s; {usual:.1f} in a run that began so"
    return elections == 0 and rate >= 0.8 * usual > 0, text


def check_progress(cluster: Cluster) -> Result:
    """Requires versions, and no election."""
    rate, elections = cluster.measure_throughput(), cluster.count_elections()
    return elections == 0 and rate > 0, f"{elections} elections, {rate:.1f} versions/s"


def fill_links() -> Result:
    """Offers 256 Mbit/s of updates to nodes with 10 Mbit/s."""
    with run_cluster(parameters=100_000) as cluster:
        shape_links(NODES, mbit=10, delay_ms=5)
        return check_progress(cluster)


def occupy_cores() -> Result:
    """Runs beside eight busy processes."""
    with run_cluster() as cluster:
        for i in range(8):
            cluster.processes[f"busy-{i}"] = subprocess.Popen(["sh", "-c", "while :; do :; done"])
        return check_progress(cluster)


def lose_leaders(is_silent: bool, limit: float) -> Result:
    """Measures the longest time without a version after the loss of a leader, in three runs."""
    pauses = []
    for _ in range(3):
        with run_cluster() as cluster:
            time.sleep(1)
            leader, first = cluster.find_leader(), cluster.find_version()
            if is_silent:
                change_network("cut", leader)
            else:
                cluster.kill_process(leader)
            cluster.await_versions(10 * CLIENTS)
            times = cluster.read_events("committed", "version", NODES)
            recent = sorted(at for version, at in times.items() if version >= first)
            pauses.append(max(b - a for a, b in itertools.pairwise(recent)))
    return max(pauses) <= limit, f"pauses {' '.join(f'{p:.2f}' for p in pauses)} s; limit {limit} s"


def catch_up(parameters: int, mbit: float, round_trip_ms: int) -> Result:
    """Restarts a follower that has missed fifteen updates, in as many seconds."""
    with run_cluster(parameters, active=1, round_ms=1000) as cluster:
        node = NODES[NODES.index(cluster.find_leader()) - 1]
        cluster.await_versions(0, [node])
        cluster.kill_process(node)
        cluster.await_versions(15)
        cluster.kill_process(WORKER)
        megabytes = (cluster.find_version() - cluster.find_version([node])) * parameters * 4e-6
        shape_links([node], mbit, round_trip_ms / 2)
        began = time.monotonic()
        cluster.start_process(node)
        cluster.await_versions(0, [node])
        took, limit = time.monotonic() - began, 2 * megabytes * 8 / mbit + 5
    link = f"{mbit} Mbit/s and {round_trip_ms} ms"
    return took <= limit, f"{megabytes:.1f} MB at {link} in {took:.1f} s; limit {limit:.1f} s"


TRIALS: dict[str, Callable[[], Result]] = {
    "rise-200ms": partial(raise_round_trip, 200),
    "rise-600ms": partial(raise_round_trip, 600),
    "full-links": fill_links,
    "busy-cores": occupy_cores,
    "killed-leader": partial(lose_leaders, is_silent=False, limit=0.5),
    "cut-leader": partial(lose_leaders, is_silent=True, limit=4),
    "thin-catch-up": partial(catch_up, 70_000, mbit=2.5, round_trip_ms=10),
    "distant-catch-up": partial(catch_up, 1_000_000, mbit=100, round_trip_ms=200),
}


def main() -> int:
    """Runs the trials in namespaces of their own, with which all processes end."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("trials", nargs="*", help=f"default: {' '.join(TRIALS)}")
    parser.add_argument("--keep", type=Path, help="a new folder for the logs")
    args = parser.parse_args()
    if unknown := set(args.trials) - set(TRIALS):
        parser.error(f"there is no trial {min(unknown)}: --help lists them")
    if "SLOWNESS_UNSHARED" not in os.environ:
        os.environ.update(SLOWNESS_UNSHARED="1", WEIR=WEIR)
        isolate = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        os.execvp("unshare", [*isolate, sys.executable, *sys.argv])
    has_missed = False
    with tempfile.TemporaryDirectory() as temporary:
        if args.keep:
            args.keep.mkdir(parents=True)
        os.chdir(args.keep or temporary)
        subprocess.run(["mount", "-t", "tmpfs", "none", "/run"], check=True)
        subprocess.check_output([LAB, "up", "--workers", "1", "--clients", str(CLIENTS)])
        for name in args.trials or TRIALS:
            try:
                is_met, text = TRIALS[name]()
            except TimeoutError as error:
                is_met, text = False, str(error)
            has_missed |= not is_met
            print(f"{'ok' if is_met else 'MISSED':7}{name:18}{text}", flush=True)
    return int(has_missed)


if __name__ == "__main__":
    sys.exit(main())
