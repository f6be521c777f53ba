"""Compares the time that two builds of weir add to a round of a Flower app, in weir sim.

    python scripts/flower/overhead.py --before WEIR --before-package FOLDER [--turns N]

It wants flwr, the package weir and the program weir. FOLDER holds the other build's package weir.
Ten clients train and evaluate in every round (idle_app.py). The first round is left out.
"""

import argparse
import csv
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

import weir
from weir.running import binary

PROJECT = """
[tool.flwr.app]
components = {{serverapp = "idle_app:server", clientapp = "idle_app:client"}}
config = {{strategy = "{}", size = {}, rounds = {}}}
"""
CASES = [
    ("FedAvg", 10_000, 50),
    ("FedAvg", 2_000_000, 6),
    ("FedAdam", 10_000, 50),
    ("FedAdam", 2_000_000, 6),
]


def measure_round(program: str, package: Path, case: tuple[str, int, int]) -> float:
    """Returns the mean seconds of a round."""
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    env = {**os.environ, "PYTHONPATH": str(package), "PATH": path}
    with tempfile.TemporaryDirectory() as app:
        shutil.copy(Path(__file__).with_name("idle_app.py"), app)
        Path(app, "pyproject.toml").write_text(PROJECT.format(*case))
        command = [program, "sim", app, f"--out={app}/run", "--set=clients.count=10", "--quiet"]
        subprocess.run(command, env=env, check=True, capture_output=True)
        with Path(app, "run", "versions.csv").open() as file:
            times = [float(row["wall"]) for row in csv.DictReader(file)][1:]
    return (times[-1] - times[0]) / (len(times) - 1)


def main() -> None:
    """Runs both builds by turns and prints a table of the medians."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--before", required=True, help="another build of weir")
    parser.add_argument("--before-package", required=True, type=Path)
    parser.add_argument("--turns", type=int, default=1)
    args = parser.parse_args()
    builds = [
        (args.before, args.before_package.resolve()),
        (binary(), Path(weir.__file__).parents[1]),
    ]
    print(f"{'':8}{'parameters':>11}{'before':>12}{'now':>12}{'ratio':>7}")
    for case in CASES:
        turns = [[measure_round(*build, case) for build in builds] for _ in range(args.turns)]
        before, now = (1000 * statistics.median(t) for t in zip(*turns, strict=True))
        print(f"{case[0]:8}{case[1]:11,}{before:9.1f} ms{now:9.1f} ms{now / before:7.2f}")


if __name__ == "__main__":
    main()
