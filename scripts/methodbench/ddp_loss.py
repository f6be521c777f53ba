"""Measures the loss of `weir run --ddp` beside DDP's: docs/results.md#scripts-for-ddp.

    python scripts/methodbench/ddp_loss.py --data DIR --out DIR [--rounds 4,16,64]

It needs the programs weir and python with CI's libraries. Results that --out has are used again.
"""

from __future__ import annotations

import argparse
import os
import statistics
import tempfile
from functools import partial
from pathlib import Path

import numpy as np
from ddp_script import SCRIPTS
from gain import STEP_SECONDS, Bench, make_tasks, run_seeds

MACHINES = 4
RATES = (1, 2, 4)
SHARES = (0.35, 0.5, 0.71, 1.0)
"""Of its steps, with which a script runs under DDP."""


def run_ddp(bench: Bench, name: str, share: float, ranks: int, rate: int, seed: int) -> list[float]:
    """Returns the validation loss and the test loss."""
    key = f"ddp {name} {seed} {share} {ranks} {rate}"
    return bench.run_script(key, [], "ddp_script", name, seed, share, ranks, rate)


def run_local_steps(bench: Bench, name: str, steps: int, rate: int, seed: int) -> list[float]:
    """The links are so slow that weir chooses rounds of so many steps, and overlaps half."""
    settings = ["problem.ddp=local", f"seed={seed}", f"local.steps_by_speed={steps}"]
    settings += [f"clients.speed.unit={steps * STEP_SECONDS}s", "compress.kind=lloyd"]
    settings += ["compress.down.kind=lloyd", "compress.beta=0.5"]
    settings += [f"clients.link.latency={steps * STEP_SECONDS / 4}s"]
    command = [os.environ.get("WEIR_BINARY", "weir"), "run", "--ddp", "--out=run"]
    command += [f"--simulate={','.join('1' * MACHINES)}", *(f"--set={s}" for s in settings), "--"]
    key = f"local {name} {seed} {steps} {rate}"
    return bench.run_script(key, command, "ddp_script", name, seed, 1, 1, rate)[:2]


def measure_script(bench: Bench, name: str, rounds: list[int]) -> list[float]:
    """Prints a row, and returns the shares of its steps with which DDP reaches its losses."""
    rate = min(RATES, key=lambda rate: run_ddp(bench, name, 1.0, MACHINES, rate, 1)[0])
    ddp = [run_seeds(partial(run_ddp, bench, name, x, MACHINES, rate))[:, 1].mean() for x in SHARES]
    alone = run_seeds(partial(run_ddp, bench, name, 1.0, 1, 1))[:, 1].mean()
    losses = [
        run_seeds(partial(run_local_steps, bench, name, n, rate))[:, 1].mean() for n in rounds
    ]
    curve = np.minimum.accumulate(ddp)[::-1]
    shares = np.exp(np.interp(losses, curve, np.log(SHARES[::-1]))).tolist()
    cells = [f"{loss:.3f} ({share:.2f})" for loss, share in zip(losses, shares, strict=True)]
    print(f"| {name} | {ddp[-1]:.3f} | {alone:.3f} | {' | '.join(cells)} |", flush=True)
    return list(shares)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--data", required=True)
    parser.add_argument("--out", type=Path, required=True)
    parser.add_argument("--rounds", default="4,16,64", help="their lengths, in steps")
    parser.add_argument("--scripts", nargs="+", default=list(SCRIPTS))
    arguments = parser.parse_args()
    out, rounds = arguments.out.resolve(), [int(n) for n in arguments.rounds.split(",")]
    make_tasks({SCRIPTS[name].task for name in arguments.scripts}, arguments.data, out)
    print(f"| script | DDP | one rank | {' | '.join(f'rounds of {n}' for n in rounds)} |")
    with tempfile.TemporaryDirectory() as scratch:
        bench = Bench(out, scratch, [])
        shares = [measure_script(bench, name, rounds) for name in arguments.scripts]
    means = [f"{statistics.geometric_mean(column):.2f}" for column in zip(*shares, strict=True)]
    print(f"| geometric mean | | | {' | '.join(means)} |")


if __name__ == "__main__":
    main()
