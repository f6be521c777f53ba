"""Measures how much sooner several machines reach the loss of a script that trains alone.

    python scripts/methodbench/speedup.py DATA FOLDER [MACHINES ...] [--task TASK ...] [--stress]

The script takes 1,600 steps of AdamW, with warm-up and cosine decay, at the rate that is best for
one machine on validation data. A speed-up is its time on the fastest machine, divided by the
virtual time of a run whose schedule ends at the same test loss, in the mean of three seeds. DATA
has the data sets shakespeare and fashion-mnist, and FOLDER keeps the prepared tasks. It needs
torch, transformers and PyYAML.
"""

import argparse
import copy
import functools
import math
import os
import sys
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import geometric_mean, mean, variance

import tasks
import torch
from minilm import make_minilm_task
from simulation import BITS_PER_INT8_VALUE, Config, describe_machines, read_methods, simulate

import weir

STEPS, FIRST_RATE, TUNING_SEED, TEST_SEEDS = 1600, 0.004, 100, (1, 2, 3)
SEARCH_RATIO = 2**0.5  # of the two durations between which a speed-up is interpolated
MIN_SPEEDUP = 0.25
THIN_LINK_STEPS = 30  # a thin link carries an int8 model in the time of so many steps
FREE_LINK_RATE = 1e15
TASKS: dict[str, Callable[[str], tasks.Task]] = {
    "images": tasks.make_images_task,
    "text": tasks.make_text_task,
    "transformer": tasks.make_transformer_task,
    "minilm": make_minilm_task,
}
MACHINES = {"4": (1,) * 4, "8": (1,) * 8, "1:2:4:8": (1, 2, 4, 8), "4-thin": (1,) * 4}
POOLED, FINE_TUNE = read_methods("shared-data"), read_methods("fine-tune")
PLAIN = POOLED | {"aggregate": FINE_TUNE["aggregate"], "outer": {"kind": "sgd"}}
HIGH_RATE, SORTED, LOST = STRESSES = "three times the rate", "sorted by label", "fastest lost"


@dataclass(frozen=True)
class Run:
    task: Path
    machines: str = "4"
    lr: float = FIRST_RATE
    seconds: float = STEPS  # of training; a step of the fastest machine takes 1
    seed: int = TUNING_SEED
    stress: str = ""

    @property
    def speed(self) -> float:
        """The total speed, in units of the fastest machine."""
        return sum(1 / seconds for seconds in MACHINES[self.machines])

    @property
    def has_thin_links(self) -> bool:
        return self.machines.endswith("thin")


@dataclass(frozen=True)
class Result:
    """The mean of the test seeds."""

    loss: float
    variance: float  # of that mean
    seconds: float


Train = Callable[[Run], tuple[float, float]]  # returns the final loss and the seconds


def prepare_task(data: str, folder: Path, name: str) -> Path:
    file = folder / f"{name}.pt"
    if not file.exists():
        torch.manual_seed(0)
        torch.save(TASKS[name](data), file)
    return file


@functools.cache
def load_task(file: Path) -> tasks.Task:
    task: tasks.Task = torch.load(file, weights_only=False)
    return task


class Sites(weir.Trainer):
    """Every site shuffles all data, unless these are sorted by label."""

    metrics = {"loss": "down"}

    def __init__(self, run: Run) -> None:
        self.lr, self.task = run.lr, load_task(run.task)
        self.model = copy.deepcopy(self.task.model)
        count, rows = len(MACHINES[run.machines]), self.task.training
        parts = [rows] * count
        if run.stress == SORTED:
            parts = rows[rows[:, -1].argsort(stable=True)].chunk(count)
        self.trainings = [
            tasks.Training(self.model, tasks.shuffle_batches(part, self.task.batch, run.seed, site))
            for site, part in enumerate(parts)
        ]

    def work(self, client: weir.Client, round: weir.Round) -> weir.Report:
        shares = [round.progress(step) or 0 for step in range(round.steps + 1)]
        middles = [(shares[k] + shares[k + 1]) / 2 for k in range(round.steps)]
        rates = [self.lr * tasks.follow_cosine(share) for share in middles]
        loss = self.trainings[client.id].take_steps(rates)
        return weir.TrainResult(loss, round.steps * self.task.batch, round.steps)

    def evaluate(self) -> dict[str, float]:
        return {"loss": self.model(self.task.test).item()}


def train_in_weir(methods: Config, run: Run) -> tuple[float, float]:
    """A Trainer cannot overlap, so a config that would gets the same training from a script."""
    sites, step_seconds = Sites(run), MACHINES[run.machines]
    full_steps = methods["local"]["steps_by_speed"]
    bits = BITS_PER_INT8_VALUE * sum(p.numel() for p in sites.trainings[0].weights)
    rate = bits / THIN_LINK_STEPS if run.has_thin_links else FREE_LINK_RATE
    machines = describe_machines([s * full_steps for s in step_seconds], 0, rate, run.seed)
    if run.stress == LOST:
        machines[0]["outages"] = [[run.seconds / 2, 100 * run.seconds]]
    budget = round(run.seconds * sum(full_steps // s for s in step_seconds) / full_steps)
    config = methods | {"seed": run.seed, "stop": {"steps": budget}, "evaluate": {"every": 10**6}}
    if overlaps := run.has_thin_links and "overlap" in methods["local"]:
        command = [sys.executable, str(Path(__file__).with_name("speedup_script.py").resolve())]
        args = {"task": str(run.task), "lr": run.lr, "steps": STEPS}
        config["problem"] = {"kind": "program", "command": command, "args": args, "isolate": True}
    outcome = simulate(None if overlaps else sites, config, machines, "loss")
    return outcome.curve[-1], outcome.seconds


@functools.cache
def train_one_model(file: Path, lr: float, steps: int, seed: int, batches: float) -> float:
    task = load_task(file)
    model = copy.deepcopy(task.model)
    tasks.train_alone(model, task.training, round(batches * task.batch), lr, steps, seed)
    return float(model(task.validation if seed == TUNING_SEED else task.test).item())


def train_alone(run: Run) -> tuple[float, float]:
    return train_one_model(run.task, run.lr, STEPS, run.seed, 1), STEPS


def train_with_ddp(run: Run) -> tuple[float, float]:
    """Every machine adds to a step as many samples as its speed allows, and nothing travels."""
    steps = round(run.seconds)
    return train_one_model(run.task, run.lr, steps, run.seed, run.speed), steps


def tune_rate(train: Train, run: Run) -> Run:
    """Chooses the best of three rates, and of further ones while the best is at the edge."""

    def measure_loss(lr: float) -> float:
        loss, _ = train(replace(run, lr=lr, seed=TUNING_SEED))
        return math.inf if math.isnan(loss) else loss

    lr = run.lr
    while (best := min(lr, lr / 2, lr * 2, key=measure_loss)) != lr:
        lr = best
    return replace(run, lr=lr)


def measure_seeds(train: Train, run: Run) -> Result:
    losses, seconds = zip(*(train(replace(run, seed=seed)) for seed in TEST_SEEDS), strict=True)
    return Result(mean(losses), variance(losses) / len(losses), mean(seconds))


def find_speedup(train: Train, run: Run, goal: Result) -> tuple[float, float]:
    """Returns the speed-up and its standard error, or NaN if no run reaches the goal.

    It shortens or lengthens the run until two durations enclose the goal's loss.
    """

    @functools.cache
    def measure(level: int) -> Result:
        return measure_seeds(train, replace(run, seconds=run.seconds / SEARCH_RATIO**level))

    level = 0
    while not measure(level).loss <= goal.loss:
        if STEPS / measure(level).seconds < MIN_SPEEDUP:
            return math.nan, math.nan
        level -= 1
    while measure(level + 1).loss <= goal.loss:
        level += 1
    longer, shorter = measure(level), measure(level + 1)
    slope = math.log(longer.seconds / shorter.seconds) / (shorter.loss - longer.loss)
    speedup = STEPS / longer.seconds * math.exp(slope * (goal.loss - longer.loss))
    loss_error = math.sqrt(goal.variance + (longer.variance + shorter.variance) / 2)
    return speedup, speedup * slope * loss_error


def measure_speedups(run: Run, round_steps: int | None) -> dict[str, tuple[float, float]]:
    """The guessed speed-ups only say where each search begins."""
    goal = measure_seeds(train_alone, run)
    seconds = STEPS / run.speed**0.55 * (1.2 if run.has_thin_links else 1)
    if round_steps:
        methods = POOLED | {"local": POOLED["local"] | {"steps_by_speed": round_steps}}
        train = functools.partial(train_in_weir, methods)
        speedup = find_speedup(train, replace(run, seconds=seconds), goal)
        return {f"shared-data.yaml, rounds of {round_steps} steps": speedup}
    pooled, plain = (functools.partial(train_in_weir, methods) for methods in (POOLED, FINE_TUNE))
    speedups = {
        "shared-data.yaml": find_speedup(pooled, replace(run, seconds=seconds), goal),
        "fine-tune.yaml": find_speedup(plain, replace(run, seconds=STEPS / run.speed**0.1), goal),
    }
    if not run.has_thin_links:
        ddp = tune_rate(train_with_ddp, replace(run, seconds=STEPS / run.speed**0.8))
        speedups["DDP without any cost"] = find_speedup(train_with_ddp, ddp, goal)
    return speedups


def print_speedups(runs: list[Run], round_steps: int | None) -> None:
    columns = [measure_speedups(run, round_steps) for run in runs]
    for method in columns[0]:
        speedups = [column[method] for column in columns]
        cells = [f"{speedup:.2f} ± {error:.2f}" for speedup, error in speedups]
        average = geometric_mean([speedup for speedup, _ in speedups])
        print_row(runs[0].machines, method, *cells, f"{average:.3f}")


def measure_stress(run: Run) -> str:
    """Returns the losses at the recommended budget, less that of the script alone at that rate."""
    run = replace(run, lr=run.lr * (3 if run.stress == HIGH_RATE else 1))
    alone, run = measure_seeds(train_alone, run), replace(run, seconds=STEPS / run.speed**0.5)
    results = [measure_seeds(functools.partial(train_in_weir, m), run) for m in (POOLED, PLAIN)]
    return " / ".join(f"{result.loss - alone.loss:+.3f}" for result in results)


def print_row(*cells: str) -> None:
    print("|", " | ".join(cells), "|", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("data", type=os.path.abspath)
    parser.add_argument("folder", type=Path)
    parser.add_argument("machines", nargs="*", default=list(MACHINES), help=", ".join(MACHINES))
    parser.add_argument("--task", action="append", choices=TASKS, help="by default all")
    parser.add_argument("--stress", action="store_true", help="losses with " + ", ".join(STRESSES))
    parser.add_argument("--round-steps", type=int, help="only shared-data.yaml, with such rounds")
    args = parser.parse_args()
    if unknown := set(args.machines) - set(MACHINES):
        parser.error(f"no machines are called {min(unknown)}; they are {', '.join(MACHINES)}")
    os.environ["GOMAXPROCS"] = "1"
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    args.folder.mkdir(parents=True, exist_ok=True)
    names = args.task or list(TASKS)
    files = [prepare_task(args.data, args.folder.resolve(), name) for name in names]
    runs = [tune_rate(train_alone, Run(file)) for file in files]
    print_row("machines", "", *names, "pooled / plain" if args.stress else "geometric mean")
    losses = [f"{measure_seeds(train_alone, run).loss:.3f} at {run.lr:g}" for run in runs]
    print_row("1", "the script's loss and rate", *losses)
    for machines in args.machines:
        own = [replace(run, machines=machines) for run in runs]
        if not args.stress:
            print_speedups(own, args.round_steps)
            continue
        for stress in STRESSES:
            print_row(machines, stress, *(measure_stress(replace(r, stress=stress)) for r in own))


if __name__ == "__main__":
    main()
