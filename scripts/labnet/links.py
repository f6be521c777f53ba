"""Measures the time and the bytes of a version when all hosts have the same link.

    python scripts/labnet/links.py FOLDER [--nodes 3] [--workers 16] [--set KEY=VALUE]...

Every node and worker gets a network namespace, whose link tc shapes in both directions. There is
no training. Bytes come from the interfaces' counters, in models per version. It needs root,
iproute2, and weir on the PATH or in $WEIR.
"""

import argparse
import json
import os
import subprocess
import sys
import time
from pathlib import Path

WEIR = os.environ.get("WEIR", "weir")
SKIPPED_VERSIONS = 2  # they include the start of the processes

Counters = dict[str, tuple[int, int]]  # the bytes that each host has received and sent


def create_network(hosts: list[str], mbit: float) -> None:
    """Connects a namespace for each host to one bridge."""
    shape = f"root tbf rate {mbit}mbit burst {int(max(32, mbit))}kb latency 50ms"
    commands = ["mount -t tmpfs none /run", "ip link add name switch up type bridge"]
    for i, host in enumerate(hosts, 1):
        commands += [
            f"ip netns add {host}",
            f"ip link add {host} up master switch type veth peer name eth0 netns {host}",
            f"ip -n {host} addr add 10.61.0.{i}/24 dev eth0",
            f"ip -n {host} link set eth0 up",
            f"ip -n {host} link set lo up",
            f"tc qdisc add dev {host} {shape}",
            f"tc -n {host} qdisc add dev eth0 {shape}",
        ]
    for command in commands:
        subprocess.run(command.split(), check=True)


def write_configs(nodes: list[str], workers: list[str], args: argparse.Namespace) -> None:
    """Writes the run's config, the cluster file and the keys."""
    run = {
        "problem": {"kind": "none", "dim": args.parameters},
        "clients": {"count": len(workers), "concurrency": 0},
        "aggregate": {"kind": "fedavg"},
        "stop": {"versions": SKIPPED_VERSIONS + args.versions + 1},
    }
    cluster = {
        "nodes": [{"id": n, "host": f"10.61.0.{i}"} for i, n in enumerate(nodes, 1)],
        "workers": [{"id": w, "clients": str(i)} for i, w in enumerate(workers)],
        "timeouts": {"heartbeat": "3s", "election": "3s"},
    }
    Path("run.yaml").write_text(json.dumps(run))
    Path("cluster.yaml").write_text(json.dumps(cluster))
    subprocess.run([WEIR, "keys", "make", "cluster.yaml"], check=True, capture_output=True)


def start_process(role: str, host: str, settings: list[str]) -> subprocess.Popen[bytes]:
    """Starts a node or a worker in its namespace."""
    command = ["ip", "netns", "exec", host, WEIR, role, "--id", host, "--dir", host]
    command += ["--config", "run.yaml", "--cluster", "cluster.yaml", "--keys", f"keys/{host}"]
    command += [f"--set={s}" for s in settings] + ["--log-level=debug"] * (role == "coordinator")
    with Path(f"{host}.log").open("w") as log:
        return subprocess.Popen(command, stdout=log, stderr=log)


def await_version(nodes: list[str], version: int, deadline: float) -> tuple[float, Counters]:
    """Returns the time and the interfaces' counters once a node has committed a version."""
    while max(Path(f"{n}.log").read_text().count("\tcommitted\t") for n in nodes) < version:
        if time.monotonic() > deadline:
            sys.exit(f"version {version} was not committed in time: see the logs in {Path.cwd()}")
        time.sleep(0.05)
    lines = Path("/proc/self/net/dev").read_text().replace(":", " ").splitlines()[2:]
    return time.monotonic(), {r[0]: (int(r[9]), int(r[1])) for r in map(str.split, lines)}


def main() -> None:
    """Runs one cluster and prints its figures."""
    parser = argparse.ArgumentParser()
    parser.add_argument("folder", type=Path, help="a new folder for the logs and the state")
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--workers", type=int, default=16)
    parser.add_argument("--parameters", type=int, default=250_000)
    parser.add_argument("--mbit", type=float, default=20)
    parser.add_argument("--versions", type=int, default=4)
    parser.add_argument("--timeout", type=float, default=300, help="in seconds")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE")
    args = parser.parse_args()
    if "LINKS_UNSHARED" not in os.environ:
        os.environ["LINKS_UNSHARED"] = "1"
        os.execvp("unshare", ["unshare", "-nm", sys.executable, *sys.argv])
    args.folder.mkdir(parents=True)
    os.chdir(args.folder)
    nodes = [f"node-{i + 1}" for i in range(args.nodes)]
    workers = [f"worker-{i + 1}" for i in range(args.workers)]
    create_network(nodes + workers, args.mbit)
    write_configs(nodes, workers, args)
    processes = [start_process("coordinator", n, args.set) for n in nodes]
    try:
        processes += [start_process("worker", w, args.set) for w in workers]
        deadline = time.monotonic() + args.timeout
        began, before = await_version(nodes, SKIPPED_VERSIONS, deadline)
        ended, after = await_version(nodes, SKIPPED_VERSIONS + args.versions, deadline)
    finally:
        for process in processes:
            process.kill()
            process.wait()

    def count_models(hosts: list[str], way: int) -> float:
        total = sum(after[h][way] - before[h][way] for h in hosts)
        return float(total / (4 * args.parameters * args.versions))

    print(f"{(ended - began) / args.versions:.2f} s per version; models received / sent:")
    for name, hosts in {**{n: [n] for n in nodes}, "workers": workers}.items():
        print(f"  {name:8}{count_models(hosts, 0):6.1f} / {count_models(hosts, 1):.1f}")
    print(f"nodes sent / workers received: {count_models(nodes, 1) / count_models(workers, 0):.2f}")


if __name__ == "__main__":
    main()
