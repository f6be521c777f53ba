"""A joined script of unusual parts, which writes down what it has trained on.

Arguments: the names of its loader, sampler, scheduler and batch, and "on" or "off" for the checks.
Many parts draw random numbers or count their calls, so that any further call shows.
"""

import json
import random
import sys
from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Any

import numpy as np
import torch
from torch.optim import lr_scheduler
from torch.utils import data

import weir
from weir._protocol import checks

LENGTH = 12
SAMPLES = torch.arange(12.0)
calls: Counter[str] = Counter()


def draw(caller: str) -> float:
    calls[caller] += 1
    return (random.random() + np.random.rand() + torch.rand(()).item()) / 3


def shuffle_batches() -> list[list[int]]:
    return torch.randperm(len(SAMPLES)).reshape(-1, 2).tolist()


class WithoutLength:
    scale = 2.0

    def __iter__(self) -> Iterator[list[int]]:
        yield from shuffle_batches()


class RandomLength(WithoutLength):
    """It must fill its buckets to count them."""

    def __len__(self) -> int:
        draw("len")
        return len(shuffle_batches())


class OwnIterator(WithoutLength):
    """Every `iter` begins another epoch."""

    def __iter__(self) -> Any:
        self.rest = shuffle_batches()
        return self

    def __next__(self) -> list[int]:
        if not self.rest:
            raise StopIteration
        return self.rest.pop()


class Plain(data.BatchSampler):
    scale = 2.0

    def __init__(self) -> None:
        super().__init__(data.RandomSampler(range(len(SAMPLES))), 2, drop_last=False)


class Attributes:
    def __init__(self, x: torch.Tensor) -> None:
        self.fields = {"x": x}

    def __getattr__(self, name: str) -> Any:
        return self.fields[name]

    def __getitem__(self, name: str) -> Any:
        return self.fields[name]


class Augmenting(Mapping[str, Any]):
    def __init__(self, x: torch.Tensor) -> None:
        self.x = x

    def __getitem__(self, name: str) -> Any:
        return self.x + draw("batch")

    def __iter__(self) -> Iterator[str]:
        return iter("x")

    def __len__(self) -> int:
        return 1


class CountingTensor(torch.Tensor):
    @classmethod
    def __torch_function__(cls, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        calls["tensor"] += 1
        return super().__torch_function__(func, types, args, kwargs)


class Stream(data.IterableDataset[Any]):
    def __init__(self, sampler: Any) -> None:
        self.sampler = sampler

    def __iter__(self) -> Iterator[Any]:
        return (list(SAMPLES[indices]) for indices in self.sampler)


def build_loader(kind: str, sampler: Any, wrap: Any) -> Any:
    def collate(samples: list[torch.Tensor]) -> Any:
        scale = loader.batch_sampler.scale if kind == "reads-sampler" else 1.0
        return wrap(torch.stack(samples) * scale / 10)

    if kind == "stream":
        return data.DataLoader(Stream(sampler), batch_size=None, collate_fn=collate)
    base = type("Own", (data.DataLoader,), {}) if kind == "subclass" else data.DataLoader
    loader = base(SAMPLES, batch_sampler=sampler, collate_fn=collate)
    return loader


def warm_up(step: int) -> float:
    return min(1.0, (step + 1) / 8)


class LateDecay(lr_scheduler.LRScheduler):
    def get_lr(self) -> list[Any]:
        if self.last_epoch == 6:
            self.optimizer.param_groups[0]["weight_decay"] = 0.5
        return [base * warm_up(self.last_epoch) for base in self.base_lrs]


def build_scheduler(kind: str, optimizer: Any, model: Any) -> Any:
    def add_noise(step: int) -> float:
        return warm_up(step) + draw("rate") / 100

    def begin_dropout(step: int) -> float:
        if step == 6:
            model[0].p = 0.5
        return warm_up(step)

    if kind == "late-decay":
        return LateDecay(optimizer)
    factor = {"warm-up": warm_up, "noisy": add_noise, "late-dropout": begin_dropout}[kind]
    return lr_scheduler.LambdaLR(optimizer, factor)


LOADERS = ("plain", "reads-sampler", "stream", "subclass")
SAMPLERS = {
    "plain": Plain,
    "no-length": WithoutLength,
    "random-length": RandomLength,
    "own-iterator": OwnIterator,
}
SCHEDULERS = ("warm-up", "late-decay", "noisy", "late-dropout")
BATCHES = {
    "dict": lambda x: {"x": x},
    "attributes": Attributes,
    "augmenting": Augmenting,
    "tensor-subclass": lambda x: {"x": x.as_subclass(CountingTensor)},
}


def seed_generators() -> None:
    calls.clear()
    random.seed(0)
    np.random.seed(0)
    torch.manual_seed(0)


def read_inputs(batch: Any) -> list[float]:
    return list(batch["x"].tolist())


def train(loader: str, sampler: str, scheduler_kind: str, batch: str) -> None:
    run = weir.join()
    seed_generators()
    batches = weir.Cycle(build_loader(loader, SAMPLERS[sampler](), BATCHES[batch]))
    model = torch.nn.Sequential(torch.nn.Dropout(0.1), torch.nn.Linear(2, 1))
    optimizer = torch.optim.SGD(model.parameters(), 0.05)
    scheduler = build_scheduler(scheduler_kind, optimizer, model)
    run.attach(model, optimizer, keep=[batches], follow_budget={scheduler: LENGTH})
    steps = []
    while not run.over:
        inputs = read_inputs(next(batches))
        optimizer.zero_grad()
        (model(torch.tensor(inputs)) - 1).square().mean().backward()
        optimizer.step()
        group = optimizer.param_groups[0]
        steps.append([inputs, group["lr"], group["weight_decay"], model[0].p])
        scheduler.step()
        run.step()
    weights = [p.tolist() for p in model.parameters()]
    (run.folder / "seen.json").write_text(json.dumps([steps, weights, calls]))


if __name__ == "__main__":
    checks.are_enabled = sys.argv[5] == "on"
    train(*sys.argv[1:5])
