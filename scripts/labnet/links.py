"""Compares the bytes of a cluster on shaped links with those of its simulation.

    python scripts/labnet/links.py CONFIG FOLDER [--workers 20] [--mbit 2] [--set KEY=VALUE]...

Every node and worker gets a network namespace. A worker hosts one client, and tc shapes its link in
both directions. The workers' interfaces count everything: TCP, TLS, NATS and heartbeats. Nodes
evaluate, since a simulation counts no downloads for that. It needs root, iproute2, and weir on the
PATH or in $WEIR.
"""

import argparse
import csv
import json
import os
import subprocess
import sys
import time
from pathlib import Path

WEIR = os.environ.get("WEIR", "weir")
NODES = ["node-1", "node-2", "node-3"]

Traffic = tuple[int, int]  # bytes up and down


def enter_namespaces() -> None:
    """Restarts this program with a network and mounts of its own, unless it has them."""
    if "LINKS_UNSHARED" not in os.environ:
        os.environ["LINKS_UNSHARED"] = "1"
        os.execvp("unshare", ["unshare", "-nm", sys.executable, *sys.argv])


def create_network(mbit_by_worker: dict[str, float]) -> None:
    """Connects a namespace for each host to one bridge."""
    commands = ["mount -t tmpfs none /run", "ip link add name switch up type bridge"]
    for i, host in enumerate([*NODES, *mbit_by_worker], 1):
        commands += [
            f"ip netns add {host}",
            f"ip link add {host} up master switch type veth peer name eth0 netns {host}",
            f"ip -n {host} addr add 10.61.0.{i}/24 dev eth0",
            f"ip -n {host} link set eth0 up",
            f"ip -n {host} link set lo up",
        ]
        if mbit := mbit_by_worker.get(host):
            shape = f"root tbf rate {mbit}mbit burst {max(4, mbit / 4):.0f}kb latency 400ms"
            commands += [
                f"tc qdisc add dev {host} {shape}",
                f"tc -n {host} qdisc add dev eth0 {shape}",
            ]
    for command in commands:
        subprocess.run(command.split(), check=True)


def write_cluster_file(workers: list[str]) -> None:
    """Writes the cluster file and the keys."""
    cluster = {
        "nodes": [{"id": n, "host": f"10.61.0.{i}"} for i, n in enumerate(NODES, 1)],
        "workers": [{"id": w, "clients": str(i)} for i, w in enumerate(workers)],
        "timeouts": {"heartbeat": "3s", "election": "3s"},
    }
    Path("cluster.yaml").write_text(json.dumps(cluster))
    subprocess.run([WEIR, "keys", "make", "cluster.yaml"], check=True, capture_output=True)


def start_process(
    host: str, config: Path, flags: list[str], emulate: bool = True
) -> subprocess.Popen[bytes]:
    """Starts a node or a worker in its namespace."""
    role = (
        ["coordinator", "--log-level=debug"]
        if host in NODES
        else ["worker", f"--emulate={str(emulate).lower()}"]
    )
    command = ["ip", "netns", "exec", host, WEIR, *role, "--id", host, "--dir", host, *flags]
    command += [f"--config={config}", "--cluster=cluster.yaml", f"--keys=keys/{host}"]
    with Path(f"{host}.log").open("w") as log:
        return subprocess.Popen(command, stdout=log, stderr=log)


def await_log(text: str, count: int, deadline: float) -> None:
    """Waits until a node has logged a text often enough."""
    while max(Path(f"{n}.log").read_text().count(text) for n in NODES) < count:
        if time.monotonic() > deadline:
            sys.exit(f"the cluster is too slow, or has failed: see the logs in {Path.cwd()}")
        time.sleep(0.02)


def read_counters(prefix: str = "worker-") -> Traffic:
    """Returns what the interfaces of the workers with a prefix have carried so far."""
    lines = Path("/proc/self/net/dev").read_text().replace(":", " ").splitlines()[2:]
    rows = [r for r in map(str.split, lines) if r[0].startswith(prefix)]
    return sum(int(r[1]) for r in rows), sum(int(r[9]) for r in rows)


def read_recorded_traffic(run: str, version: int) -> Traffic:
    """Returns the bytes that a run has recorded up to a version."""
    with Path(run, "versions.csv").open() as file:
        row = next(r for r in csv.DictReader(file) if int(r["version"]) == version)
    return int(row["bytes_up"]), int(row["bytes_down"])


def main() -> None:
    """Runs the simulation and the cluster, and prints their bytes."""
    parser = argparse.ArgumentParser()
    parser.add_argument("config", type=Path)
    parser.add_argument("folder", type=Path, help="a new folder for the logs and the state")
    parser.add_argument("--workers", type=int, default=20)
    parser.add_argument("--mbit", type=float, default=2)
    parser.add_argument("--versions", type=int, default=100)
    parser.add_argument("--timeout", type=float, default=300, help="in seconds")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE")
    args = parser.parse_args()
    enter_namespaces()
    config, workers = args.config.resolve(), [f"worker-{i + 1}" for i in range(args.workers)]
    args.folder.mkdir(parents=True)
    os.chdir(args.folder)
    settings = [f"clients.count={args.workers}", f"stop.versions={args.versions + 1}", *args.set]
    flags = [f"--set={s}" for s in settings]
    link = f"--set=clients.link={{up: {args.mbit}Mbit, down: {args.mbit}Mbit, latency: 0s}}"
    subprocess.run([WEIR, "sim", config, *flags, link, "-q", "--out=sim"], check=True)

    create_network(dict.fromkeys(workers, args.mbit))
    write_cluster_file(workers)
    flags += ["--set=clients.link={up: 0, down: 0, latency: 0s}", "--set=evaluate.by=node"]
    processes = [start_process(host, config, flags) for host in NODES + workers]
    try:
        deadline = time.monotonic() + args.timeout
        await_log("\tstarting\t", 1, deadline)
        before = read_counters()
        await_log("\tcommitted\t", args.versions, deadline)
        after = read_counters()
        processes[0].wait(args.timeout)
    finally:
        for process in processes:
            process.kill()
            process.wait()

    simulated = read_recorded_traffic("sim", args.versions)
    print(f"{'MB':12}{'up':>8}{'down':>8}   of the simulation")
    for name, (up, down) in {
        "simulation": simulated,
        "cluster": read_recorded_traffic("node-1/run", args.versions),
        "interfaces": (after[0] - before[0], after[1] - before[1]),
    }.items():
        print(f"{name:12}{up / 1e6:8.2f}{down / 1e6:8.2f}   {(up + down) / sum(simulated):.2f}")


if __name__ == "__main__":
    main()
