"""Prints the README's table: the virtual time in which each method reaches the target."""

import argparse
import math
import statistics
import tempfile
from pathlib import Path
from typing import Any, NamedTuple

import weir

from actor import Actor
from learner import apply_updates

MAX_UPDATES = 400
UPDATES_PER_EVALUATION = 8

# For each way to wait for the actors: the updates in a version, and its keys.
SCHEDULES: dict[str, tuple[int, dict[str, Any]]] = {
    "all": (8, {"aggregate.kind": "fedavg"}),
    # The cutoff restarts the slow actors with every version, as a synchronous learner would.
    "half": (4, {"aggregate.kind": "fedavg", "aggregate.quorum": 0.5, "staleness.cutoff": 1}),
    "pairs": (2, {}),  # as in vcpo.yaml
    "async": (1, {}),
}


class Method(NamedTuple):
    name: str  # problem.args.method
    schedule: str
    step: float
    eta: float | None = None


METHODS = {
    "adam-all": Method("gradient", "all", 0.1),
    "adam-half": Method("gradient", "half", 0.1),
    "adam-async": Method("gradient", "async", 0.01),
    "nigt-all": Method("nigt", "all", 0.3, eta=0.5),
    "nigt-half": Method("nigt", "half", 0.3, eta=0.5),
    "afedpg": Method("nigt", "async", 0.033, eta=0.1),
    "no-lookahead": Method("momentum", "async", 0.033, eta=0.1),
    "harpg-all": Method("harpg", "all", 0.3, eta=0.5),
    "harpg-async": Method("harpg", "async", 0.033, eta=0.1),
    "ratios": Method("ratios", "pairs", 0.03),
    "vcpo": Method("vcpo", "pairs", 0.3),
}


def simulate_method(method: Method, env: str, seed: int, out: Path) -> weir.Record:
    updates, keys = SCHEDULES[method.schedule]
    args: dict[str, Any] = {"env": env, "method": method.name}
    keys = keys | {
        "seed": seed,
        "problem.args": args,
        "evaluate.every": UPDATES_PER_EVALUATION // updates,
        "stop.versions": MAX_UPDATES // updates,
    }
    if method.name == "gradient":
        config, rule = "adam.yaml", None
        keys["outer.lr"] = method.step
    elif method.eta is None:
        config, rule = "vcpo.yaml", apply_updates
        args["step"] = method.step
    else:
        config, rule = "afedpg.yaml", apply_updates
        args |= {"step": method.step, "eta": method.eta}
    path = Path(__file__).with_name(config)
    return weir.simulate(Actor, path, set=keys, out=out, progress=False, combine=rule)


def measure_seconds(method: Method, env: str, seed: int) -> float:
    """Returns the virtual time to the target, or infinity for a run that misses it."""
    with tempfile.TemporaryDirectory() as folder:
        summary = simulate_method(method, env, seed, Path(folder, "run")).summary
    return summary["time_to_target"]["seconds"] if summary["stopped_by"] == "target" else math.inf


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--env", default="CartPole-v1")
    parser.add_argument("--methods", nargs="+", choices=METHODS, default=list(METHODS))
    parser.add_argument("--seeds", type=int, default=15, help="number of seeds")
    parser.add_argument("--first-seed", type=int, default=1001)
    parser.add_argument("--step", type=float, help="replaces the methods' step sizes")
    options = parser.parse_args()
    seeds = range(options.first_seed, options.first_seed + options.seeds)
    for name in options.methods:
        method = METHODS[name]._replace(step=options.step or METHODS[name].step)
        seconds = sorted(measure_seconds(method, options.env, seed) for seed in seeds)
        reached = f"{sum(map(math.isfinite, seconds))}/{len(seconds)}"
        each = " ".join(f"{s:.0f}" for s in seconds)
        print(
            f"{name:13} median {statistics.median(seconds):4.0f} s ({reached}): {each}", flush=True
        )


if __name__ == "__main__":
    main()
