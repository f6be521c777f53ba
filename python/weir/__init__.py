"""Trainers for weir: asynchronous and federated training, simulated or on a cluster.

Subclass `Trainer`, end the program with `weir.serve(MyTrainer)`, and name it in a config:

    problem: {kind: program, command: [python, train.py]}

`weir sim` and `weir up` then start it. `weir.simulate(MyTrainer, "config.yaml")` runs the same
trainer in this process, under a debugger or in a notebook.

An existing script needs `weir.prepare` and `weir run`. For sites with their own data, it can join a
run with `weir.join()`.
"""

import sys as _sys
import typing as _typing

from weir import _moved
from weir._prepared.startup import seed_script as _seed_script
from weir.cycle import Cycle
from weir.joined import Joined, join
from weir.partition import split
from weir.prepared import Loader, prepare
from weir.private import train_private
from weir.record import Record, read
from weir.rules import Updates
from weir.running import serve, simulate
from weir.selection import Clients
from weir.trainer import Client, Report, Round, Run, Trainer, batches

__version__ = "0.9.0.dev0"

TrainResult = Report
"""The result of one round of local training: an alias of `Report`."""

__all__ = [
    "Client",
    "Clients",
    "Cycle",
    "Joined",
    "Loader",
    "Record",
    "Report",
    "Round",
    "Run",
    "TrainResult",
    "Trainer",
    "Updates",
    "batches",
    "join",
    "prepare",
    "read",
    "serve",
    "simulate",
    "split",
    "train_private",
]

_seed_script()
_sys.meta_path.append(_moved.MovedModules())
if not _typing.TYPE_CHECKING:  # a type checker would accept every misspelt name
    __getattr__ = _moved.import_attribute
