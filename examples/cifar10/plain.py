"""Repeats a run in plain torch, to compare the two: python plain.py RUN.

The run is one of fedavg.yaml. The same clients train in every round, with the same batches.
"""

import sys

import numpy as np
import torch

import weir

from cifar10 import measure, train
from data import load
from resnet import resnet

SEED, CLIENTS, LR, BATCH, EVERY = 1, 100, 0.02, 32, 5  # as in fedavg.yaml


def round_seed(client, number):
    """Returns the seed of a client's round: splitmix64 of these numbers, as in fleet/fleet.go."""
    h = 0
    for value in (SEED, 3, client, number):
        h = (h + value + 0x9E3779B97F4A7C15) % 2**64
        h = (h ^ h >> 30) * 0xBF58476D1CE4E5B9 % 2**64
        h = (h ^ h >> 27) * 0x94D049BB133111EB % 2**64
        h ^= h >> 31
    return h


def repeat(folder):
    """Returns the final model, and the accuracies of plain torch and of weir."""
    run = weir.read(folder)
    updates, versions = run.updates(), run.versions()
    x, y, *test = (torch.from_numpy(a[::EVERY]) for a in load())
    parts = weir.split(y, CLIENTS, "dirichlet", alpha=0.1, seed=SEED)
    torch.set_num_threads(1)
    torch.manual_seed(SEED)
    model, accuracies = resnet(), []
    for version in versions["version"][1:]:
        start = {name: tensor.clone() for name, tensor in model.state_dict().items()}
        mean = {
            name: torch.zeros_like(tensor, dtype=torch.float64) for name, tensor in start.items()
        }
        chosen = updates["version"] == version
        clients = updates["client"][chosen]
        total = sum(len(parts[client]) for client in clients)
        for client, number in zip(clients, updates["seq"][chosen], strict=True):
            model.load_state_dict(start)
            model.train()
            rng = np.random.default_rng(round_seed(int(client), int(number)))
            train(model, x, y, weir.batches(parts[client], BATCH, rng), LR)
            for name, tensor in model.state_dict().items():
                mean[name] += tensor * (len(parts[client]) / total)
        model.load_state_dict(mean)
        if np.isfinite(versions["test_accuracy"][version]):
            model.eval()
            with torch.no_grad():
                accuracy = measure(model, *test)["test_accuracy"]
            accuracies.append((accuracy, versions["test_accuracy"][version]))
            print("version {}: plain {:.3f}, weir {:.3f}".format(version, *accuracies[-1]))
    return model, accuracies


if __name__ == "__main__":
    _, accuracies = repeat(sys.argv[1])
    last = np.mean(accuracies[-10:], axis=0)
    print("mean of the last ten: plain {:.3f}, weir {:.3f}".format(*last))
