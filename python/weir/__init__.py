"""Trainers for weir: asynchronous and federated training, simulated or on a cluster.

Subclass `Trainer`, end the program with `weir.serve(MyTrainer)`, and name it in a config:

    problem: {kind: program, command: [python, train.py]}

`weir sim` and `weir up` then start it. `weir.simulate(MyTrainer, "config.yaml")` runs the same
trainer in this process, under a debugger or in a notebook.

A training script of your own joins a run with `weir.join()`, and keeps its loop.
"""

from weir.joined import Joined, join
from weir.partition import split
from weir.record import Record, read
from weir.rules import Updates
from weir.running import serve, simulate
from weir.trainer import Client, Report, Round, Run, Trainer, batches

__version__ = "0.3.0.dev0"

__all__ = [
    "Client",
    "Joined",
    "Record",
    "Report",
    "Round",
    "Run",
    "Trainer",
    "Updates",
    "batches",
    "join",
    "read",
    "serve",
    "simulate",
    "split",
]
