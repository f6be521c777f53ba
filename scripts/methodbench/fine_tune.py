"""Compares configs/fine-tune.yaml with FedAvg and with the fastest machine alone.

    python scripts/methodbench/fine_tune.py DATA [MACHINES ...] [--task TASK ...]

An ordinary script, with AdamW, warm-up and cosine decay, fine-tunes three tiny pretrained models on
IID shards. A link carries an int8 model in the time of ten steps of the median machine. Each arm's
learning rate is chosen on validation data and the unequal machines, with another seed than those of
the table. DATA has the data sets shakespeare and fashion-mnist. It needs torch and PyYAML.
"""

import argparse
import copy
import functools
import math
import os
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, replace
from statistics import mean, median

import torch
from pretrained import TASKS, follow_cosine, load_task, train, train_alone
from simulation import (
    BITS_PER_INT8_VALUE,
    FEDAVG,
    Config,
    Outcome,
    describe_machines,
    format_mean,
    read_methods,
    simulate,
)

import weir

BUDGET, USUAL_STEPS, FIRST_RATE = 1600, 10, 0.008
TUNING_SEED, TEST_SEEDS = 100, (1, 2)
SHIPPED = read_methods("fine-tune")
BASELINE: Config = FEDAVG | {"local": {"steps": USUAL_STEPS}}
CANDIDATES: dict[str, Config] = {
    "the five methods without a memory": read_methods("few-sites")
    | {
        "local": SHIPPED["local"],
        "aggregate": {"kind": "fedfix", "window": "auto", "memory": "none", "weights": "identical"},
    },
    "FedBuff": SHIPPED | {"local": BASELINE["local"], "aggregate": {"kind": "fedbuff"}},
}


@dataclass(frozen=True)
class Machines:
    step_seconds: tuple[int, ...]  # the fastest takes 1
    jitter: float = 0
    outage: tuple[float, ...] = ()  # of the second machine, in seconds


MACHINES = {
    "unequal": Machines((1, 2, 4, 8)),
    "jitter": Machines((1, 2, 4, 8), jitter=0.2),
    "outage": Machines((1, 2, 4, 8), outage=(300, 600)),
    "equal": Machines((1,) * 4),
    "eight-unequal": Machines((1, 2, 4, 8) * 2),
    "eight-equal": Machines((1,) * 8),
}
CHOICE_MACHINES = "unequal", "jitter", "outage"  # on which the candidates run too


@dataclass(frozen=True)
class Run:
    data: str
    task: str
    machines: Machines
    methods: Config | None  # None is the fastest machine alone
    steps: int = BUDGET
    lr: float = FIRST_RATE
    seed: int = TUNING_SEED


class Sites(weir.Trainer):
    metrics = {"loss": "down"}

    def __init__(self, run: Run) -> None:
        self.lr, self.task = run.lr, load_task(run.data, run.task)
        self.model = copy.deepcopy(self.task.model)
        self.held_out = self.task.validation if run.seed == TUNING_SEED else self.task.test
        torch.manual_seed(run.seed)
        self.shards = torch.randperm(len(self.task.training)).chunk(len(run.machines.step_seconds))
        self.optimizers = [
            torch.optim.AdamW(self.model.parameters(), fused=True) for _ in self.shards
        ]

    def samples(self, client: int) -> int:
        return len(self.shards[client])

    def work(self, client: weir.Client, round: weir.Round) -> weir.Report:
        rows = round.rng.choice(self.shards[client.id].numpy(), (round.steps, self.task.batch))
        shares = [round.progress(step) or 0 for step in range(round.steps + 1)]
        rates = [self.lr * follow_cosine(mean(shares[k : k + 2])) for k in range(round.steps)]
        loss = train(self.model, self.optimizers[client.id], self.task.training[rows], rates)
        return weir.TrainResult(loss, rows.size, round.steps)

    def evaluate(self) -> dict[str, float]:
        with torch.no_grad():
            return {"loss": self.model(self.held_out).item()}


def measure_run(run: Run) -> Outcome:
    sites, seconds = Sites(run), run.machines.step_seconds
    if run.methods is None:
        before = sites.evaluate()["loss"]
        train_alone(sites.model, sites.task.training, sites.task.batch, run.lr, run.steps)
        return Outcome([before, sites.evaluate()["loss"]], run.steps, 0)
    bits = BITS_PER_INT8_VALUE * sum(p.numel() for p in sites.model.parameters())
    round_seconds = [s * max(run.methods["local"].values()) for s in seconds]
    rate = bits / (USUAL_STEPS * median(seconds))
    machines = describe_machines(round_seconds, run.machines.jitter, rate, run.seed)
    if run.machines.outage:
        machines[1]["outages"] = [run.machines.outage]
    limits = {"seed": run.seed, "stop": {"steps": run.steps}, "evaluate": {"every": 10**6}}
    return simulate(sites, run.methods | limits, machines, "loss")


def tune_rate(run: Run) -> float:
    """Returns the best of three rates, and of further ones while the best is at the edge."""

    @functools.cache
    def measure_loss(lr: float) -> float:
        loss = measure_run(replace(run, lr=lr)).curve[-1]
        return math.inf if math.isnan(loss) else loss

    lr = run.lr
    while (best := min(lr, lr / 2, lr * 2, key=measure_loss)) != lr:
        lr = best
    return lr


def measure_task(data: str, names: list[str], task: str) -> None:
    """Prints the rows of one task."""
    rates: dict[str, float] = {}

    def measure_arm(arm: str, run: Run) -> list[Outcome]:
        if arm not in rates:
            rates[arm] = tune_rate(replace(run, machines=MACHINES["unequal"], steps=BUDGET))
        return [measure_run(replace(run, lr=rates[arm], seed=seed)) for seed in TEST_SEEDS]

    for name in names:
        run = Run(data, task, MACHINES[name], BASELINE)
        arms = {"int8 FedAvg": measure_arm("FedAvg", run)}
        if name in CHOICE_MACHINES:
            for arm, methods in CANDIDATES.items():
                arms[arm] = measure_arm(arm, replace(run, methods=methods))
        run = replace(run, methods=SHIPPED)
        arms["fine-tune.yaml"] = measure_arm("shipped", run)
        if not run.machines.jitter and not run.machines.outage:
            twice = measure_arm("shipped", replace(run, steps=2 * BUDGET))
            arms["fine-tune.yaml, twice the steps"] = twice
            alone = replace(run, methods=None, steps=round(mean(o.seconds for o in twice)))
            arms["the fastest machine alone, in that time"] = measure_arm("alone", alone)
        for arm, outcomes in arms.items():
            cells = format_cells(outcomes, arms["int8 FedAvg"])
            print(f"| {name} | {task} | {arm} | {cells} |", flush=True)


def format_cells(outcomes: list[Outcome], baseline: list[Outcome]) -> str:
    """Returns the loss, and its fall, the time and the bytes as shares of the baseline's."""

    def list_totals(runs: list[Outcome]) -> list[float]:
        totals = [(o.curve[0] - o.curve[-1], o.seconds, o.megabytes) for o in runs]
        return [mean(column) for column in zip(*totals, strict=True)]

    pairs = zip(list_totals(outcomes), list_totals(baseline), strict=True)
    loss = format_mean([o.curve[-1] for o in outcomes], 3)
    return " | ".join([loss, *(f"{own / other:.0%}" for own, other in pairs)])


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("data", type=os.path.abspath)
    parser.add_argument("machines", nargs="*", default=list(MACHINES), help=", ".join(MACHINES))
    parser.add_argument("--task", action="append", choices=TASKS, help="by default all")
    args = parser.parse_args()
    if unknown := set(args.machines) - set(MACHINES):
        parser.error(f"no machines are called {min(unknown)}; they are {', '.join(MACHINES)}")
    os.environ["GOMAXPROCS"] = "1"  # every core has a run of its own
    print(
        "| machines | model | | loss | fall of the loss | time | bytes |\n" + "|---" * 7 + "|",
        flush=True,
    )
    measure = functools.partial(measure_task, args.data, args.machines)
    with ProcessPoolExecutor() as pool:
        list(pool.map(measure, args.task or reversed(TASKS)))  # the slowest first


if __name__ == "__main__":
    main()
