"""Compares the five methods of configs/thin-links.yaml with tuned baselines, on seven problems.

    python scripts/methodbench/compare.py DATA [PROBLEM ...]

DATA has the data sets shakespeare, fashion-mnist, mnist and a9a. Each arm gets the best of three
local learning rates, and a baseline also the better of two upload densities. They are chosen on
validation data, with other seeds than those of the tables. It needs torch and PyYAML.
"""

import argparse
import math
import os
import sys
from collections.abc import Iterable
from concurrent.futures import Executor, ProcessPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import mean, stdev

import yaml
from problems import PROBLEMS, Config, Problem, make_config, simulate_run

SHIPPED = yaml.safe_load((Path(__file__).parents[2] / "configs/thin-links.yaml").read_text())
METHODS: Config = {s: SHIPPED[s] for s in ("selection", "compress", "aggregate", "staleness")}
BASELINES = ("default policy", "FedBuff", "DiLoCo")
DENSITIES = (0.03, 0.15)
RATE_FACTORS = (0.5, 1, 2)
TUNING_SEEDS, TEST_SEEDS = (101, 102), (21, 22, 23, 24, 25)
ROUND_SECONDS = (0.2, 2, 10, 100)
GAPS_TITLE = "Gap to the best baseline, in points or percent; positive is worse"
TOLERANCES = {"accuracy": 1, "loss": 3, "seconds": 10}  # in the units of compute_gap


@dataclass(frozen=True)
class Setting:
    """An arm on a problem, with one value of everything that is tuned."""

    problem: Problem
    methods: Config
    lr: float


@dataclass(frozen=True)
class Result:
    setting: Setting
    values: list[float]  # by seed
    megabytes: float


def list_arms(problem: Problem) -> dict[str, list[Setting]]:
    """Returns the settings among which each arm is tuned. All have the same downloads."""

    def vary_rate(methods: Config, on: Problem = problem) -> list[Setting]:
        return [Setting(on, methods, factor * on.lr) for factor in RATE_FACTORS]

    def vary_density(methods: Config, **feedback: object) -> list[Setting]:
        sections = [METHODS["compress"] | feedback | {"density": d} for d in DENSITIES]
        return [s for section in sections for s in vary_rate(methods | {"compress": section})]

    buffer = {"kind": "fedbuff", "size": max(2, problem.active // 4)}
    nesterov = {"kind": "nesterov", "lr": 0.7, "momentum": 0.6}
    dilocos = [{"aggregate": {"kind": "fedavg", "quorum": q}, "outer": nesterov} for q in (0.5, 1)]
    one_step = replace(problem, steps=1, round_seconds=problem.round_seconds / problem.steps)
    return {
        "five methods": vary_rate(METHODS),
        "default policy": vary_density({}),
        "FedBuff": vary_density({"aggregate": buffer}, feedback="ec", beta=0.95),
        "DiLoCo": [s for diloco in dilocos for s in vary_density(diloco, feedback="ec")],
        "one local step": vary_rate(METHODS, one_step),
        "EF21 for EControl": vary_rate(
            METHODS | {"compress": METHODS["compress"] | {"feedback": "ef21"}}
        ),
        "FedAvg for FedFix": vary_rate(
            METHODS | {"aggregate": {"kind": "fedavg", "memory": "mean"}}
        ),
        "no penalty": vary_rate(METHODS | {"staleness": {"kind": "constant"}}),
        "random selection": vary_rate(METHODS | {"selection": {"kind": "random"}}),
    }


def compute_gap(measure: str, value: float, reference: float) -> float:
    """Returns how much worse a value is: in points of accuracy, or else in percent."""
    if math.isnan(value):  # the run has diverged
        return math.inf
    return reference - value if measure == "accuracy" else 100 * (value / reference - 1)


def choose_best(results: Iterable[Result]) -> Result:
    return min(results, key=lambda r: compute_gap(r.setting.problem.measure, mean(r.values), 1))


def run_settings(pool: Executor, settings: list[Setting], split: str, data: str) -> list[Result]:
    seeds = TEST_SEEDS if split == "test" else TUNING_SEEDS
    pending = []
    for s in settings:
        configs = [make_config(s.problem, s.lr, seed, split) | s.methods for seed in seeds]
        pending.append([pool.submit(simulate_run, s.problem, c, split, data) for c in configs])
    return [
        Result(s, [run.result()[0] for run in runs], mean(run.result()[1] for run in runs))
        for s, runs in zip(settings, pending, strict=True)
    ]


def measure_arms(pool: Executor, problem: Problem, data: str) -> dict[str, Result]:
    """Tunes every arm, and tests it. The five methods also run with rounds of other lengths."""
    chosen = {
        arm: choose_best(run_settings(pool, settings, "validation", data)).setting
        for arm, settings in list_arms(problem).items()
    }
    if problem.measure == "accuracy":
        for seconds in ROUND_SECONDS:
            scaled = replace(problem, round_seconds=seconds, budget_rounds=25)
            chosen[f"rounds of {seconds} s"] = replace(chosen["five methods"], problem=scaled)
    return dict(zip(chosen, run_settings(pool, list(chosen.values()), "test", data), strict=True))


def format_cells(result: Result, best_baseline: Result) -> dict[str, str]:
    """Returns a result's cell in each table, by the table's title."""
    s, value = result.setting, mean(result.values)
    digits = 3 if s.problem.measure == "loss" else 1
    error = stdev(result.values) / len(result.values) ** 0.5 if math.isfinite(value) else math.nan
    cells = {"Loss, accuracy in %, or seconds to 78%": f"{value:.{digits}f} ± {error:.{digits}f}"}
    if not s.problem.budget_rounds:
        gap = compute_gap(s.problem.measure, value, mean(best_baseline.values))
        cells[GAPS_TITLE] = f"{gap:+.1f}{'' if s.problem.measure == 'accuracy' else '%'}"
        cells["Megabytes in both directions"] = f"{result.megabytes:.1f}"
        cells["Chosen rate and upload density"] = (
            f"{s.lr:g}, {s.methods['compress']['density']:.0%}"
        )
    return cells


def print_tables(results: dict[str, dict[str, Result]]) -> None:
    """Prints Markdown. An arm's worst gap is the largest in units of TOLERANCES."""
    tables: dict[str, dict[str, dict[str, str]]] = {}
    worst_gaps: dict[str, float] = {}
    for name, arms in results.items():
        best = choose_best(arms[arm] for arm in BASELINES)
        measure = best.setting.problem.measure
        for arm, result in arms.items():
            gap = compute_gap(measure, mean(result.values), mean(best.values)) / TOLERANCES[measure]
            for title, cell in format_cells(result, best).items():
                row = tables.setdefault(title, {}).setdefault(arm, {})
                row[name] = cell
                if title == GAPS_TITLE and gap > worst_gaps.get(arm, -math.inf):
                    worst_gaps[arm], row["worst"] = gap, f"{cell} ({name})"
    for title, rows in tables.items():
        columns = [*results, "worst"] if title == GAPS_TITLE else [*results]
        print(f"{title}\n\n| | {' | '.join(columns)} |\n{'|---' * (len(columns) + 1)}|")
        for arm, row in rows.items():
            print(f"| {arm} | {' | '.join(row.get(column, '') for column in columns)} |")
        print()


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("data", type=os.path.abspath)
    parser.add_argument("problems", nargs="*", default=list(PROBLEMS), help=", ".join(PROBLEMS))
    args = parser.parse_args()
    if unknown := set(args.problems) - set(PROBLEMS):
        parser.error(f"no problem is called {min(unknown)}; they are {', '.join(PROBLEMS)}")
    os.environ["GOMAXPROCS"] = "1"  # every core has a run of its own
    results = {}
    with ProcessPoolExecutor() as pool:
        for name in args.problems:
            results[name] = measure_arms(pool, PROBLEMS[name], args.data)
            print(f"measured {name}", file=sys.stderr)
    print_tables(results)


if __name__ == "__main__":
    main()
