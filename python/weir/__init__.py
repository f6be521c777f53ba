"""Trainers for weir: asynchronous and federated training, simulated or on a cluster.

Subclass `Trainer`, end the program with `weir.serve(MyTrainer)`, and name it in a config:

    problem: {kind: program, command: [python, train.py]}

`weir sim` and `weir up` then start it. `weir.simulate(MyTrainer, "config.yaml")` runs the same
trainer in this process, under a debugger or in a notebook.

An existing script needs `weir.prepare` and `weir run`. For sites with their own data, it can join a
run with `weir.join()`.
"""

from weir import machines as _machines
from weir._prepare import outside_files as _outside_files
from weir._prepare import startup as _startup
from weir._protocol import read_files as _read_files
from weir.cycle import Cycle
from weir.joined import Joined, join
from weir.machines import per_machine
from weir.partition import split
from weir.prepared import Loader, prepare
from weir.private import train_private
from weir.record import Record, read
from weir.rules import Updates
from weir.running import serve, simulate
from weir.selection import Clients
from weir.trainer import Client, Report, Round, Run, Trainer, batches

__version__ = "0.10.0.dev0"

TrainResult = Report
"""The result of one round of local training: an alias of `Report`."""

is_main_machine: bool = _startup.is_main_machine()
"""Whether this script should do what must happen once, such as opening an experiment tracker.

It is true for a script that runs alone, and on the first machine of `weir run`.
"""

machine: int = _machines._read_number()
"""The number of this machine in `weir run`, from 0. It is 0 for a script that runs alone."""

machine_count: int = _machines._count_machines()
"""The number of machines in `weir run`, which is above `machine`. It is 1 for a script alone."""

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
    "is_main_machine",
    "join",
    "machine",
    "machine_count",
    "per_machine",
    "prepare",
    "read",
    "serve",
    "simulate",
    "split",
    "train_private",
]

_read_files.watch_reads()
_outside_files.keep_outside_files()
_startup.mark_import()
_startup.restore_umask()
_startup.seed_script()
