"""Compares configs/few-sites.yaml with FedAvg, DiLoCo and FedBuff in random environments.

    python scripts/methodbench/few_sites.py DATA [--first 5000] [--count 100]

An environment has two to ten sites with unequal data, speeds and class mixtures, a small network,
an optimiser with its rate, links and a time limit. All arms share these. DATA has the data sets
mnist, fashion-mnist and shakespeare. It needs PyYAML.
"""

import argparse
import functools
import gzip
import itertools
import os
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray
from simulation import (
    BITS_PER_INT8_VALUE,
    FEDAVG,
    INT8,
    Config,
    Outcome,
    describe_machines,
    format_mean,
    read_methods,
    simulate,
)

import weir

Array = NDArray[Any]
Layers = dict[str, Array]

FEATURES, BATCH, EVALUATIONS = 32, 16, 12
TRAINING, PRETRAINING, TEST = slice(10_000), slice(10_000, 12_000), slice(12_000, 14_000)
RATES = {
    "sgd": (0.03, 0.3),
    "momentum": (0.01, 0.1),
    "adam": (2e-3, 2e-2),
    "new adam": (2e-3, 2e-2),
}
DILOCO = FEDAVG | {"outer": {"kind": "nesterov", "lr": 0.7, "momentum": 0.7}}
BASELINES: dict[str, Config] = {
    "FedAvg": FEDAVG,
    "DiLoCo": DILOCO,
    "FedBuff": {"compress": INT8, "aggregate": {"kind": "fedbuff"}},
}
SHORT_DILOCO = "DiLoCo with short rounds"
ARMS = BASELINES | {
    SHORT_DILOCO: DILOCO | {"local": {"shorten_slow_rounds": True}},
    "thin-links.yaml": read_methods("thin-links"),
    "few-sites.yaml": read_methods("few-sites"),
}


@functools.cache
def load_task(data: str, name: str) -> tuple[Array, Array]:
    """Returns rows of FEATURES numbers, and their labels."""
    rng, count = np.random.default_rng(0), TEST.stop
    if name == "shakespeare":  # a character from random embeddings of the three before it
        raw = gzip.decompress(Path(data, name, "input.txt.gz").read_bytes()).lower()
        text = np.frombuffer(raw, np.uint8)
        symbols = np.argsort(np.argsort(-np.bincount(text, minlength=256))).clip(0, 31)[text]
        at = rng.integers(3, len(symbols), count)
        widths = enumerate((16, 10, 6), 1)
        x = np.hstack([rng.normal(size=(32, width))[symbols[at - back]] for back, width in widths])
        return x.astype("f4"), symbols[at]
    with gzip.open(Path(data, name, "train-images-idx3-ubyte.gz")) as file:
        pixels = np.frombuffer(file.read(16 + 784 * count)[16:], np.uint8)
    with gzip.open(Path(data, name, "train-labels-idx1-ubyte.gz")) as file:
        labels = np.frombuffer(file.read(8 + count)[8:], np.uint8)
    x = pixels.reshape(-1, 14, 2, 14, 2).mean((2, 4)).reshape(count, -1)
    x -= x.mean(0)
    rotation = np.linalg.qr(rng.normal(size=(FEATURES, FEATURES)))[0]
    x = x @ np.linalg.eigh(x.T @ x)[1][:, -FEATURES:] @ rotation
    return (x / x.std()).astype("f4"), labels.astype(int)


class Network:
    """A ReLU network on one vector of parameters."""

    def __init__(self, depth: int, classes: int) -> None:
        self.shapes = [(FEATURES + 1, FEATURES)] * depth + [(FEATURES + 1, classes)]
        self.ends = np.cumsum([0] + [rows * columns for rows, columns in self.shapes]).tolist()

    def split(self, w: Array) -> list[Array]:
        """Returns each layer's matrix, whose last row is the bias."""
        bounds = zip(itertools.pairwise(self.ends), self.shapes, strict=True)
        return [w[begin:end].reshape(shape) for (begin, end), shape in bounds]

    def run_layers(self, w: Array, x: Array) -> list[Array]:
        """Returns the input of each layer, and the logits."""
        values = [x]
        for layer in self.split(w):
            if len(values) > 1:
                np.maximum(values[-1], 0, out=values[-1])
            values.append(values[-1] @ layer[:-1] + layer[-1])
        return values

    def compute_gradient(self, w: Array, x: Array, y: Array) -> tuple[float, Array]:
        *inputs, logits = self.run_layers(w, x)
        error = np.exp(np.maximum(logits - logits.max(1, keepdims=True), -25))
        error /= error.sum(1, keepdims=True)
        at, gradient = (np.arange(len(y)), y), np.empty_like(w)
        loss = -float(np.log(error[at]).mean())
        error[at] -= 1
        error /= len(y)
        layers = zip(self.split(w), self.split(gradient), inputs, strict=True)
        for layer, part, values in reversed(list(layers)):
            part[:-1], part[-1] = values.T @ error, error.sum(0)
            error = error @ layer[:-1].T * (values > 0)
        return loss, gradient


class Optimizer:
    def __init__(self, kind: str, lr: float) -> None:
        self.kind, self.lr, self.steps = kind, lr, 0
        self.mean: Any = 0
        self.square: Any = 0

    def take_step(self, w: Array, gradient: Array) -> None:
        self.steps += 1
        if self.kind == "sgd":
            w -= self.lr * gradient
            return
        self.mean = 0.9 * self.mean + gradient
        if self.kind == "momentum":
            w -= self.lr * self.mean
            return
        self.square = 0.999 * self.square + gradient * gradient + 1e-20  # against denormals
        correction = 0.1 / (1 - 0.9**self.steps) * (1000 * (1 - 0.999**self.steps)) ** 0.5
        w -= self.lr * correction * self.mean / (np.sqrt(self.square) + 1e-7)


class Environment:
    """Everything that is drawn from a seed. Times are in rounds of the median site."""

    def __init__(self, data: str, seed: int) -> None:
        self.seed, self.rng = seed, np.random.default_rng(seed)
        self.sites = self.pick(2, 3, 3, 4, 4, 5, 5, 6, 7, 8, 8, 10)
        task = self.pick("mnist", "mnist", "fashion-mnist", "fashion-mnist", "shakespeare")
        self.x, self.y = load_task(data, task)
        self.network = Network(self.pick(1, 2), int(self.y.max()) + 1)
        self.start = self.rng.uniform(-1, 1, self.network.ends[-1]).astype("f4") / FEATURES**0.5
        self.optimizer = self.pick("sgd", "momentum", *["adam"] * 4, *["new adam"] * 2)
        self.lr, self.steps = self.draw_between(*RATES[self.optimizer]), self.pick(5, 5, 10, 20)
        if self.rng.random() < 0.3:
            self.pretrain()
        shares, self.times = self.draw_sites()
        alphas = (1, 100) if task == "shakespeare" else (0.1, 0.1, 0.3, 0.3, 1, 100)
        self.parts = self.divide_rows(shares, self.pick(*alphas))
        self.link = self.draw_between(0.05, 2)  # the time for an int8 model
        rounds = self.pick(12, 30, 60) * (1 + self.link / 2)
        self.seconds = max(rounds, 3.2 * (max(self.times) + 2 * self.link))

    def pick(self, *values: Any) -> Any:
        return values[self.rng.integers(len(values))]

    def draw_between(self, low: float, high: float) -> float:
        return float(np.exp(self.rng.uniform(np.log(low), np.log(high))))

    def pretrain(self) -> None:
        """Makes the run a fine-tuning, of a model that knows distorted features."""
        distortion = np.eye(FEATURES) + 0.2 * self.rng.normal(size=(FEATURES, FEATURES))
        x, y = (self.x[PRETRAINING] @ distortion / 1.5).astype("f4"), self.y[PRETRAINING]
        adam = Optimizer("adam", 0.005)
        for rows in self.rng.integers(len(y), size=(600, BATCH)):
            adam.take_step(
                self.start, self.network.compute_gradient(self.start, x[rows], y[rows])[1]
            )
        self.lr *= 0.4

    def draw_sites(self) -> tuple[Array, list[float]]:
        """Returns each site's share of the data, and its time for a round."""
        shares = np.exp(self.pick(0.3, 0.7, 1.2) * self.rng.normal(size=self.sites))
        times = np.exp(self.pick(0.1, 0.5, 0.5, 1) * self.rng.normal(size=self.sites))
        shape = self.pick("plain", "plain", "plain", "large is slow", "straggler", "dominant")
        if shape == "large is slow":
            times = times**0.5 * shares
        if shape in ("straggler", "dominant"):
            times[0] = np.median(times[1:]) * self.draw_between(4, 20)
        if shape == "dominant":
            shares[0] = 4 * shares[1:].sum()
        return shares / shares.sum(), np.maximum(0.3, times / np.median(times)).tolist()

    def divide_rows(self, shares: Array, alpha: float) -> list[Array]:
        """Draws Dirichlet class mixtures, and fits them to the shares by Sinkhorn's iteration."""
        y = self.y[TRAINING]
        prior = np.bincount(y, minlength=self.y.max() + 1) / len(y) + 1e-9
        mixture = self.rng.gamma(alpha, size=(len(prior), self.sites)) + 1e-9
        for _ in range(40):
            mixture *= shares / mixture.sum(0)
            mixture *= (prior / mixture.sum(1))[:, None]
        limits = np.cumsum(mixture / prior[:, None], 1)[y]
        owners = (self.rng.random((len(y), 1)) > limits).sum(1).clip(0, self.sites - 1)
        owners[: 8 * self.sites] = np.arange(8 * self.sites) % self.sites
        return [np.flatnonzero(owners == site) for site in range(self.sites)]


class Sites(weir.Trainer):
    metrics = {"accuracy": "up"}

    def __init__(self, environment: Environment) -> None:
        self.e = environment
        self.optimizers: dict[int, Optimizer] = {}  # one process trains all sites

    def start(self) -> Layers:
        return {"w": self.e.start.copy()}

    def samples(self, client: int) -> int:
        return len(self.e.parts[client])

    def work(self, client: weir.Client, model: Layers, round: weir.Round) -> Any:
        e, w = self.e, model["w"].copy()
        if e.optimizer != "adam" or client.id not in self.optimizers:
            self.optimizers[client.id] = Optimizer(e.optimizer, e.lr)
        for rows in round.rng.choice(e.parts[client.id], (round.steps, BATCH)):
            loss, gradient = e.network.compute_gradient(w, e.x[rows], e.y[rows])
            self.optimizers[client.id].take_step(w, gradient)
        return {"w": w}, weir.TrainResult(loss, BATCH * round.steps, round.steps)

    def evaluate(self, model: Layers) -> dict[str, float]:
        logits = self.e.network.run_layers(model["w"], self.e.x[TEST])[-1]
        return {"accuracy": 100 * float((logits.argmax(1) == self.e.y[TEST]).mean())}


def measure_environment(data: str, seed: int) -> dict[str, Outcome]:
    e = Environment(data, seed)
    machines = describe_machines(e.times, 0.1, BITS_PER_INT8_VALUE * len(e.start) / e.link, seed)
    limits = {
        "seed": seed,
        "stop": {"time": f"{e.seconds:.3f}s"},
        "evaluate": {"every": f"{e.seconds / EVALUATIONS:.3f}s"},
    }
    outcomes = {}
    for arm, methods in ARMS.items():
        local = {"local": methods.get("local", {}) | {"steps": e.steps}}
        outcomes[arm] = simulate(Sites(e), methods | limits | local, machines, "accuracy")
    return outcomes


def print_table(environments: list[dict[str, Outcome]]) -> None:
    """A run that has diverged ends at 0. A fall is the largest drop below an earlier evaluation."""
    curves = {arm: [np.nan_to_num(e[arm].curve) for e in environments] for arm in ARMS}
    final = {arm: np.array([curve[-1] for curve in curves[arm]]) for arm in ARMS}
    best = np.max([final[arm] for arm in BASELINES], 0)
    print(
        f"| | against the best baseline | against {SHORT_DILOCO} | falls over 5 | worst fall | MB |"
    )
    print("|---" * 6 + "|")
    for arm in ARMS:
        falls = np.array([(np.maximum.accumulate(c) - c).max() for c in curves[arm]])
        gaps = [format_mean((final[arm] - f).tolist(), 1, "+") for f in (best, final[SHORT_DILOCO])]
        megabytes = np.mean([e[arm].megabytes for e in environments])
        cells = [arm, *gaps, f"{(falls > 5).mean():.0%}", f"{falls.max():.1f}", f"{megabytes:.2f}"]
        print(f"| {' | '.join(cells)} |")


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("data", type=os.path.abspath)
    parser.add_argument("--first", type=int, default=5000, help="the first environment's seed")
    parser.add_argument("--count", type=int, default=100)
    args = parser.parse_args()
    os.environ["GOMAXPROCS"] = "1"  # every core has a run of its own
    seeds = range(args.first, args.first + args.count)
    with ProcessPoolExecutor() as pool:
        print_table(list(pool.map(functools.partial(measure_environment, args.data), seeds)))


if __name__ == "__main__":
    main()
