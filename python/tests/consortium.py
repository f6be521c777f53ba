"""Four sites with different tables, and the two ways to run them: a service, or plain processes."""

import contextlib
import glob
import os
import random
import re
import signal
import socket
import subprocess
import time
from pathlib import Path

import numpy as np

SITES = {"oslo": 2000, "bern": 600, "ghent": 200, "porto": 60}
FEATURES = ["age", "pulse", "sugar", "weight"]
CLASSES = ["mild", "none", "severe"]
DEADLINE = 300


def write_tables(root):
    """Writes each site's tables. bern has another column order, and porto no severe case."""
    rng = np.random.default_rng(7)
    centres = rng.normal(size=(len(CLASSES), len(FEATURES)))
    for shift, (site, rows) in enumerate(SITES.items()):
        (root / site / "data").mkdir(parents=True)
        order = [3, 4, 1, 0, 2] if site == "bern" else range(5)
        for name, n in ("train", rows), ("test", rows // 2):
            y = rng.integers(2 if site == "porto" else 3, size=n)
            x = (centres[y] + rng.normal(size=(n, 4))) * [2, 1, 0.5, 1] + 0.2 * shift
            table = [[*FEATURES, "outcome"]]
            table += [[*(f"{v:.4f}" for v in r), CLASSES[c]] for r, c in zip(x, y, strict=True)]
            text = "".join(",".join(row[i] for i in order) + "\n" for row in table)
            (root / site / "data" / f"{name}.csv").write_text(text)


def wait_for(condition):
    end = time.monotonic() + DEADLINE
    while not (result := condition()):
        assert time.monotonic() < end, "timed out"
        time.sleep(0.3)
    return result


def free_ports(count):
    """Returns the first of `count` free ports, below those that the system hands out."""
    while True:
        first = random.SystemRandom().randrange(10000, 20000)
        with contextlib.suppress(OSError):
            for port in range(first, first + count):
                socket.create_server(("127.0.0.1", port)).close()
            return first


class Machines(contextlib.ExitStack):
    """Runs weir as several machines, each with a folder under `root`."""

    def __init__(self, binary, root):
        super().__init__()
        self.binary, self.root = binary, root

    def environment(self, machine):
        folder = self.root / machine
        return os.environ | {"WEIR_SERVICE": str(folder), "NO_PROXY": "127.0.0.1"}

    def run(self, machine, *arguments, check=True):
        done = subprocess.run(
            [self.binary, *map(str, arguments)],
            env=self.environment(machine),
            cwd=self.root,
            capture_output=True,
            text=True,
            timeout=DEADLINE,
        )
        assert done.returncode == 0 or not check, done.stderr
        return done.stdout if done.returncode == 0 else done.stderr

    def start(self, machine, *arguments, **variables):
        with open(self.root / f"{machine}.log", "a") as log:
            process = subprocess.Popen(
                [self.binary, *map(str, arguments)],
                env=self.environment(machine) | variables,
                cwd=self.root,
                stdout=log,
                stderr=log,
            )
        self.callback(process.wait)
        self.callback(process.kill)
        return process


class Service(Machines):
    """A server, a researcher, and the sites."""

    site_rules = ""
    """Further lines of each site.yaml."""

    def __enter__(self):
        super().__enter__()
        self.callback(self.end_runs)
        port = free_ports(110)
        self.start("server", "serve", "--host", f"127.0.0.1:{port}", "--ports", port + 1)
        wait_for(lambda: "leads" in self.run("server", "members", check=False))
        login = self.run("ada", "login", self.invite("ada", "--role", "submit"))
        ada = re.search(r"ada:[0-9a-f]{32}", login)[0]
        for site in SITES:
            data = self.root / site / "data"
            (self.root / site / "site").mkdir()
            (self.root / site / "site" / "site.yaml").write_text(
                f"from: [{ada}]\nprograms: any\ndatasets: {data}\nenv: {{TABLES: {data}}}\n"
                + self.site_rules
            )
            self.start(site, "join", self.invite(site))
            wait_for(lambda s=site: re.search(rf"(?m)^{s} .*here", self.run("server", "members")))
        return self

    def invite(self, *arguments):
        return re.search(r"https://[^']*", self.run("server", "invite", *arguments))[0]

    def end_runs(self):
        """Ends the processes of runs, which outlive the service by design."""
        for name in glob.glob("**/runs/*/.pid", root_dir=self.root, recursive=True):
            file = self.root / name
            with contextlib.suppress(OSError, ValueError):
                pid = int(file.read_text())
                if str(self.root).encode() in Path(f"/proc/{pid}/cmdline").read_bytes():
                    os.kill(pid, signal.SIGKILL)

    def train(self, config):
        """Submits a config, and returns the fetched folder."""
        address = self.run("ada", "submit", config, "--quiet").strip()
        ended = rf"(?m)^{address} .* (done|failed|stopped)( .*)?$"
        self.result = wait_for(lambda: re.search(ended, self.run("ada", "runs", "team:")))[0]
        self.run("ada", "fetch", address, "--out", config.parent / "fetched")
        return config.parent / "fetched"


class Cluster(Machines):
    """One `weir coordinator`, and a `weir worker` at each site."""

    def start_node(self, config):
        port, self.folder = free_ports(4), config.parent
        node = f"raft: {port}, nats: {port + 1}, routes: {port + 2}, http: {port + 3}"
        workers = ", ".join(f"{{id: {site}, clients: '{i}'}}" for i, site in enumerate(SITES))
        layout = self.folder / "cluster.yaml"
        layout.write_text(f"nodes: [{{id: n, host: 127.0.0.1, {node}}}]\nworkers: [{workers}]\n")
        self.flags = ["--config", config, "--cluster", layout, "--set", "clients.own_data=true"]
        return self.start("n", "coordinator", *self.flags, "--id", "n", "--dir", self.folder / "n")

    def start_worker(self, site):
        data = self.root / site / "data"
        flags = ["--id", site, "--dir", self.folder / "workers" / site, "--data", data]
        return self.start(site, "worker", *self.flags, *flags, TABLES=str(data))

    def train(self, config):
        """Runs a config, and returns the node's record."""
        for process in [self.start_node(config), *map(self.start_worker, SITES)]:
            process.wait(DEADLINE)
        return self.folder / "n" / "run"
