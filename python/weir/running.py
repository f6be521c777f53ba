"""Runs trainers: started by weir, or in a program that starts weir."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping
from typing import Any

from weir._protocol.checks import check, run_in_child
from weir._protocol.discounts import TABLE_LENGTH, Discount, tabulate_discount
from weir._protocol.fingerprint import hash_roles
from weir._protocol.launch import COMBINER, SELECTOR, TRAINER, open_channels, refuse, start_process
from weir._protocol.launch import binary as binary
from weir._protocol.session import Measured, Session
from weir._protocol.wire import Wire
from weir.record import Record, read
from weir.rules import Rule
from weir.selection import Select
from weir.trainer import Trainer


def serve(
    trainer: type[Trainer] | None = None,
    *,
    combine: Rule | None = None,
    select: Select | None = None,
) -> None:
    """Serves the requests of weir, which has started this program.

    A program may train, aggregate, select clients, or do several of these. If weir did not start
    the program, this function prints usage instructions and exits.

    Args:
        trainer: The `Trainer` subclass (not an instance); None if the program does not train.
        combine: The aggregation function for `aggregate.kind: program`. `combine(model, updates,
            state)` returns the next model; see `Updates`.
        select: The selection function for `selection.kind: program`. `select(clients, count,
            state)` returns at most `count` idle clients, or a float for every client: its weight
            in a draw. See `Clients`.

    """
    if trainer is not None and not isinstance(trainer, type):
        raise TypeError(f"{trainer!r} is not a class: for a rule, call weir.serve(combine=rule)")
    usage = TRAINER if trainer else SELECTOR if select and not combine else COMBINER
    instance = trainer() if trainer else None
    launch = start_process(usage)
    if launch.count > 1:
        refuse(
            f"weir.serve runs in one process, but its launcher has started {launch.count}: "
            "for torchrun, accelerate and srun, write a script that calls weir.join"
        )
    Session(instance, *open_channels(launch), combine=combine, select=select).run()


def simulate(
    trainer: type[Trainer] | Trainer | None = None,
    config: str | os.PathLike[str] | None = None,
    *,
    set: Mapping[str, Any] | None = None,
    out: str | os.PathLike[str] | None = None,
    data: str | os.PathLike[str] | None = None,
    progress: bool = True,
    combine: Rule | None = None,
    select: Select | None = None,
    staleness: Discount | None = None,
    resume: str | os.PathLike[str] | None = None,
) -> Record:
    """Simulates a run, training all clients in this thread, so that breakpoints work.

    Args:
        trainer: A `Trainer` subclass, or an instance of one. With None, weir trains the config's
            own problem, such as a built-in model.
        config: Path of the YAML config, or a built-in name. With a trainer it needs no section
            `problem`.
        set: Config overrides by key, such as `{"stop.versions": 10}`.
        out: The run folder; by default runs/NAME-N.
        data: The folder of data sets.
        progress: Whether to print a trainer's evaluations to stderr, at most one per second.
        combine: An aggregation function that replaces `aggregate.combine`. `combine(model, updates,
            state)` returns the next model; see `Updates`. `aggregate.kind` still decides which
            updates make a version.
        select: A selection function that replaces `selection.kind`; see `serve`.
        staleness: A discount that replaces `staleness.kind`. `staleness(s)` returns the factor,
            from 0 to 1, of an update that is s versions old. It is tabulated for s below 1,000.
        resume: The folder of a run to continue, in place of `config` and `out`. Pass its trainer,
            `combine` and `select` again. `set` may change `local.lr` and the section `stop`.

    Returns:
        The run's results.

    """
    if os.name != "posix":
        raise RuntimeError("trainers need Linux or macOS: on Windows, run this program in WSL")
    if isinstance(config, Mapping):
        raise TypeError("config is the path of a YAML file: pass further keys as set={key: value}")
    if isinstance(trainer, str | os.PathLike):
        raise TypeError(f"for a built-in model, call weir.simulate(config={os.fspath(trainer)!r})")
    settings = set or {}
    if resume is not None:
        if config is not None or out is not None or staleness is not None:
            raise TypeError("a resumed run has its own config: leave out config, out and staleness")
        command = [binary(), "sim", f"--resume={os.fspath(resume)}", "--quiet"]
    elif config is not None:
        command = [binary(), "sim", os.fspath(config), "--quiet"]
        settings = _add_method_settings(settings, combine, select, staleness)
    else:
        raise TypeError("pass config, the path of a YAML file, or resume, the folder of a run")
    for key, value in settings.items():
        command.append(f"--set={key}={json.dumps(value, default=_to_plain)}")  # JSON is YAML
    command += [f"--out={os.fspath(out)}"] if out is not None else []
    command += [f"--data={os.fspath(data)}"] if data is not None else []
    ours, theirs = socket.socketpair()
    memory = _memory()
    digests = hash_roles(trainer=trainer, combine=combine, select=select)
    command += [f"--code={role}={digest}" for role, digest in digests.items()]
    command += [f"--attach={theirs.fileno()},{memory}"] if digests else []
    wire = Wire(ours)
    with tempfile.TemporaryFile("w+") as errors:
        # In a session of its own, so that Ctrl-C reaches this program alone.
        host = subprocess.Popen(
            command,
            stdout=subprocess.PIPE,
            stderr=errors,
            text=True,
            pass_fds=(theirs.fileno(), memory),
            start_new_session=True,
        )
        theirs.close()
        try:
            worker = trainer() if isinstance(trainer, type) else trainer
            show = _progress_printer() if progress else None
            if digests:
                Session(
                    worker, wire, memory, show, raises=True, combine=combine, select=select
                ).run()
            else:
                host.wait()
        except KeyboardInterrupt:
            host.send_signal(signal.SIGINT)  # weir then finishes writing the run folder
            with contextlib.suppress(subprocess.TimeoutExpired):
                host.wait(timeout=10)
            raise
        finally:
            wire.close()  # a host that still waits for an answer ends now
            folder = host.communicate()[0].strip()
            os.close(memory)
            errors.seek(0)
            error_output = errors.read().strip()
            if folder and error_output:
                print(error_output, file=sys.stderr)
    if not folder:
        raise RuntimeError(error_output or f"weir ended with status {host.returncode}")
    record = read(folder)
    if staleness is not None:
        _warn_of_short_table(staleness, record.summary["staleness"]["max"])
    return record


def _add_method_settings(
    given: Mapping[str, Any],
    combine: Rule | None,
    select: Select | None,
    staleness: Discount | None,
) -> dict[str, Any]:
    """Returns the user's overrides, followed by those that make a run use the given functions."""
    added: dict[str, Any] = {}
    if combine is not None:
        added |= {"aggregate.combine": "program", "aggregate.command": []}
        added["aggregate.name"] = given.get("aggregate.name", _name_method(combine))
    if select is not None:
        added |= {"selection.kind": "program", "selection.command": []}
        added["selection.name"] = given.get("selection.name", _name_method(select))
    if staleness is not None:
        added |= {"staleness.kind": "table", "staleness.factors": tabulate_discount(staleness)}
        added["staleness.name"] = given.get("staleness.name", _name_method(staleness))
    return {key: value for key, value in given.items() if key not in added} | added


def _name_method(function: Any) -> str:
    name = getattr(getattr(function, "func", function), "__name__", type(function).__name__)
    return "custom" if name == "<lambda>" else str(name)


@check
def _warn_of_short_table(staleness: Discount, oldest: int) -> None:
    if oldest < TABLE_LENGTH:
        return
    if run_in_child(lambda: bool(staleness(oldest) != staleness(TABLE_LENGTH - 1))):
        print(
            f"weir: warning: updates were up to {oldest} versions old, and had the factor of "
            f"{TABLE_LENGTH - 1}: set a longer list as staleness.factors",
            file=sys.stderr,
        )


def _to_plain(value: Any) -> Any:
    """Converts the value of a config key that JSON does not know, such as a NumPy number."""
    if isinstance(value, os.PathLike):
        return os.fspath(value)
    if hasattr(value, "tolist"):
        return value.tolist()
    raise TypeError(f"set has a {type(value).__name__}: pass numbers, texts, lists and dicts")


def _memory() -> int:
    """Returns a descriptor of memory that can be shared."""
    if hasattr(os, "memfd_create") and os.environ.get("WEIR_PORTABLE") != "1":
        return os.memfd_create("weir", os.MFD_CLOEXEC | os.MFD_ALLOW_SEALING)
    # Python lacks memfd_create on macOS, and where it was built with an old C library.
    with tempfile.TemporaryFile(dir="/dev/shm" if os.path.isdir("/dev/shm") else None) as file:
        return os.dup(file.fileno())


def _progress_printer() -> Measured:
    """Returns a function that prints evaluations, at most one a second."""
    last = 0.0

    def show(rounds: int, metrics: Mapping[str, float]) -> None:
        nonlocal last
        if time.monotonic() - last >= 1:
            last = time.monotonic()
            text = ", ".join(f"{k} {v:.4g}" for k, v in metrics.items())
            print(f"{rounds} rounds: {text}", file=sys.stderr)

    return show
