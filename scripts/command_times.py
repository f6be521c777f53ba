"""Times weir's commands on an input, and on one ten times as large: docs/benchmarks.md#commands.

    python scripts/command_times.py [WORD ...]

It prints a row for each command, or for those whose input is described by one of the words. The
program weir must be on the PATH. The service and the launched machines are on loopback.
"""

import json
import os
import random
import shlex
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path
from typing import NamedTuple

TIMEOUT_SECONDS = 100
ROUNDS = "--set stop.time=1000h --set stop.versions={size} --set evaluate.every=100"
NO_WAITS = "--set clients.speed.median=1ms --set clients.link.latency=0s "
NO_WAITS += "--set clients.link.up=10Gbit --set clients.link.down=10Gbit"
CLIENTS = "--set clients.count={size} --set problem.partition.kind=iid"
GRID = "--over local.lr=0.1,0.3 --set stop.time={size}s"
ENDLESS = "--set stop.time=1000h"
LOCAL_HOSTS = Path(__file__).resolve().parents[1] / "tests/launch/local_hosts.py"


def write_table(folder: Path, rows: int) -> None:
    numbers = random.Random(0)
    lines = [",".join([*(f"x{column}" for column in range(20)), "label"])]
    for _ in range(rows):
        values = [numbers.gauss() for _ in range(20)]
        lines.append(",".join([*(f"{value:.4f}" for value in values), str(sum(values) > 0)]))
    (folder / "table.csv").write_text("\n".join(lines))
    (folder / "labels").write_text("\n".join(str(row % 10) for row in range(rows)))
    problem = {"dataset": "csv:table.csv", "partition": {"kind": "iid"}}
    config = {"problem": problem, "clients": {"count": 10}, "stop": {"versions": 20}}
    (folder / "table.yaml").write_text(json.dumps(config))


def write_hosts(folder: Path, count: int) -> None:
    (folder / "hosts").write_text("".join(f"gpu{n}.invalid slots=1\n" for n in range(count)))
    cluster = {
        "nodes": [{"id": "node-1", "host": "127.0.0.1"}],
        "workers": [{"id": f"worker-{n}", "clients": str(n)} for n in range(count)],
    }
    (folder / "cluster.yaml").write_text(json.dumps(cluster))


def write_game(folder: Path, channels: int) -> None:
    numbers, users = random.Random(0), range(8)

    def draw(scale: float) -> list[float]:
        return [scale * numbers.expovariate() for _ in range(channels)]

    gain = [[draw(1 if i == j else 0.002) for j in users] for i in users]
    game = {"gain": gain, "noise": [[0.1] * channels for _ in users], "budget": [1] * len(users)}
    (folder / "game.json").write_text(json.dumps(game))


@contextmanager
def serve_queue(folder: Path, runs: int) -> Iterator[None]:
    """Runs a service, whose first run trains while the others wait."""
    with subprocess.Popen(
        ["weir", "serve"], env=build_environment(folder), stderr=subprocess.DEVNULL
    ) as service:
        try:
            time.sleep(2)
            for _ in range(runs):
                time_command(f"submit quickstart {ENDLESS}", folder)
            yield
        finally:
            for number in range(runs + 1, 0, -1):
                time_command(f"stop local:{number}", folder)
            service.terminate()


@contextmanager
def open_machines(folder: Path, count: int) -> Iterator[None]:
    """Writes the launch of a run on machines that are folders."""
    names = [f"m{n}" for n in range(count)]
    subprocess.run([sys.executable, LOCAL_HOSTS, folder / "lab", *names], check=True)
    flags = f"--name a --port 23000 {ENDLESS} {CLIENTS.format(size=count)}"
    time_command(f"launch ssh quickstart {' '.join(names)} {flags}", folder)
    try:
        yield
    finally:
        time_command("launch delete launches/a --force", folder)


class Input(NamedTuple):
    unit: str
    size: int
    """The smaller of the two sizes."""
    commands: list[str]
    """They run in this order, in one folder."""
    write: Callable[[Path, int], None] | None = None
    surround: Callable[[Path, int], AbstractContextManager[None]] = lambda _, __: nullcontext()
    """Starts and ends what the commands contact."""


INPUTS = [
    Input(
        "versions",
        1000,
        [
            f"sim quickstart {ROUNDS} --out run",
            "report run",
            "runs .",
            "trace run",
            "evaluate run",
            "calibrate run -o measured.yaml",
        ],
    ),
    Input(
        "cluster versions",
        200,
        [f"up quickstart {ROUNDS} {NO_WAITS} --record frames --out run", "logs run", "replay run"],
    ),
    Input(
        "virtual seconds",
        20,
        [
            "sim quickstart --set stop.time={size}s --out run",
            "calibrate run -o measured.yaml",
            f"sweep quickstart {GRID} --seeds 2",
            f"tune quickstart {GRID}",
            f"predict measured.yaml quickstart {GRID}",
        ],
    ),
    Input(
        "rows",
        100_000,
        [
            "data show table.csv",
            "data split '{{kind: dirichlet, alpha: 0.1}}' < labels",
            "sim table.yaml --out run",
            "evaluate run table.csv",
            "apply run table.csv",
        ],
        write_table,
    ),
    Input(
        "hosts",
        2000,
        [f"launch ssh quickstart --hostfile hosts {CLIENTS}", "keys make cluster.yaml"],
        write_hosts,
    ),
    Input(
        "workers",
        100,
        [
            f"launch slurm quickstart --name a --workers {{size}} {CLIENTS}",
            f"launch kubernetes quickstart --name b --image weir --workers {{size}} {CLIENTS}",
        ],
    ),
    Input("channels", 1000, ["waterfill game.json"], write_game),
    Input(
        "queued runs",
        20,
        [
            f"submit quickstart {ENDLESS}",
            "runs local:",
            "status local:1",
            "logs local:1",
            "stop local:1",
            "fetch local:1",
        ],
        surround=serve_queue,
    ),
    Input(
        "machines",
        3,
        [
            f"launch {verb} launches/a"
            for verb in ("start", "status", "fetch", "pause", "start", "stop", "wait", "delete")
        ],
        surround=open_machines,
    ),
]


def build_environment(folder: Path) -> dict[str, str]:
    path = f"{folder}/lab/bin:{os.environ['PATH']}"
    return os.environ | {"PATH": path, "WEIR_SERVICE": str(folder / "queue")}


def time_command(command: str, folder: Path) -> str:
    """Returns the command's seconds, and its error if it has failed."""
    began = time.monotonic()
    ended = subprocess.run(
        ["timeout", str(TIMEOUT_SECONDS), "sh", "-c", f"exec weir {command}"],
        cwd=folder,
        env=build_environment(folder),
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        text=True,
    )
    seconds = f"{time.monotonic() - began:.2f}"
    return f"{seconds} ({ended.stderr.strip()[-300:]})" if ended.returncode else seconds


def time_commands(given: Input, size: int) -> list[str]:
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        if given.write:
            given.write(folder, size)
        with given.surround(folder, size):
            return [time_command(command.format(size=size), folder) for command in given.commands]


def main() -> None:
    print("| command | input | seconds | with ten times the input |\n|---|---|---|---|")
    for given in INPUTS:
        if sys.argv[1:] and given.unit not in sys.argv[1:]:
            continue
        times = [time_commands(given, given.size * factor) for factor in (1, 10)]
        for command, small, large in zip(given.commands, *times, strict=True):
            first, second, *_ = shlex.split(command)
            name = f"{first} {second}" if first in ("data", "keys", "launch") else first
            print(f"| `{name}` | {given.size:,} {given.unit} | {small} | {large} |", flush=True)


if __name__ == "__main__":
    main()
