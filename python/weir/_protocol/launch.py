"""Finds the channels to weir, in a process that weir or a launcher such as torchrun has started.

trainer/PROTOCOL.md, "Launchers", describes weir's side.
"""

from __future__ import annotations

import faulthandler
import json
import os
import shutil
import signal
import socket
import stat
import sys
import sysconfig
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NoReturn

from weir._protocol.wire import Wire

MEMORY = 4  # file descriptor of the inherited shared memory

TRAINER = "problem: {{kind: program, command: [python, {script}]}}"
COMBINER = "aggregate: {{kind: program, command: [python, {script}]}}"
SELECTOR = "selection: {{kind: program, command: [python, {script}]}}"

# weir reports the rest of a line with such a prefix as the cause, whatever a launcher prints later.
_REFUSAL_PREFIX = "weir cannot run this trainer: "
_FAILURE_PREFIX = "weir trainer failed in rank "

# The variables of torchrun and accelerate, srun, Open MPI and MPICH. The first one counts.
_RANK_VARIABLES = ("RANK", "SLURM_PROCID", "OMPI_COMM_WORLD_RANK", "PMI_RANK")
_COUNT_VARIABLES = ("WORLD_SIZE", "SLURM_STEP_NUM_TASKS", "OMPI_COMM_WORLD_SIZE", "PMI_SIZE")


@dataclass(frozen=True)
class Launch:
    """How this process was started."""

    rank: int = 0
    """The rank in its job. Only rank 0 talks to weir."""
    count: int = 1
    """Number of processes in the job, as far as it is known before they form a process group."""
    has_launcher: bool = False
    """Whether a launcher started this process, and not weir itself."""


def start_process(usage: str, alternative: str = "") -> Launch:
    """Prepares a process of a run, or prints usage instructions and exits if it is none.

    Args:
        usage: The config line to show in the instructions.
        alternative: Text that ends the instructions.

    """
    launch = find_launch()
    if launch is None:
        script = Path(sys.argv[0])
        config = script.with_suffix(".yaml")
        print(
            f"""{script} is a program that weir starts. In {config}:

  {usage.format(script=script.name)}

Then one of:

  weir sim {config}     # simulates the run on a virtual clock
  weir up {config}      # runs it on a cluster of processes on this machine{alternative}""",
            file=sys.stderr,
        )
        sys.exit(2)
    # SIGUSR1 makes a hung trainer dump its stack. weir handles Ctrl-C and then sends `stop`.
    faulthandler.register(signal.SIGUSR1, all_threads=True)
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    return launch


def is_in_run() -> bool:
    """Returns whether weir has started this process, or its parent is a trainer."""
    is_child = os.environ.get("WEIR_TRAINER_PID") == str(os.getppid())
    return is_child or os.environ.get("WEIR_TRAINER") == "1"


def find_launch() -> Launch | None:
    """Returns how this process was started, or None if it does not belong to a run."""
    if not is_in_run():
        return None
    started = os.environ.pop("WEIR_TRAINER", None) == "1"
    local_rank = os.environ.get("LOCAL_RANK", "0")
    if started:
        launch = _find_own_launch()
    elif local_rank.isdigit() and local_rank != os.environ.get("WEIR_TRAINER_LOCAL_RANK", "0"):
        # Lightning's rank 0 starts the script again for each other rank.
        launch = Launch(int(local_rank), _read_number(_COUNT_VARIABLES, 2), has_launcher=True)
    else:
        refuse(
            "it has started its script again. With multiprocessing, call weir under "
            '`if __name__ == "__main__":`. For several ranks, start the script with torchrun'
        )
    os.environ["WEIR_TRAINER_PID"] = str(os.getpid())
    os.environ["WEIR_TRAINER_LOCAL_RANK"] = local_rank
    return launch


def _find_own_launch() -> Launch:
    rank, count = _read_number(_RANK_VARIABLES, 0), _read_number(_COUNT_VARIABLES, 1)
    if (distributed := find_process_group()) is not None:
        rank, count = distributed.get_rank(), distributed.get_world_size()
    # A shell passes the descriptors on to all ranks. A RANK that weir has inherited means nothing.
    is_new_rank = os.environ.get("RANK", "") != os.environ.get("WEIR_HOST_RANK", "")
    if _has_channels() and not (count > 1 and is_new_rank and os.environ.get("WEIR_SOCKET")):
        return Launch()
    return Launch(rank, count, has_launcher=True)


def find_process_group() -> Any:
    """Returns `torch.distributed` if this process is in a process group, and otherwise None."""
    distributed = sys.modules.get("torch.distributed")
    if distributed is not None and distributed.is_available() and distributed.is_initialized():
        return distributed
    return None


def _read_number(names: tuple[str, ...], default: int) -> int:
    values = (os.environ.get(name, "") for name in names)
    return next((int(value) for value in values if value.isdigit()), default)


def _has_channels() -> bool:
    """Returns whether descriptors 3 and 4 are weir's, and not what a library has opened."""
    try:
        if not (stat.S_ISSOCK(os.fstat(3).st_mode) and stat.S_ISREG(os.fstat(MEMORY).st_mode)):
            return False
        with socket.socket(fileno=os.dup(3)) as inherited:
            return inherited.family == socket.AF_UNIX and os.get_inheritable(3)
    except OSError:
        return False


def open_channels(launch: Launch) -> tuple[Wire, int]:
    """Returns the connection to weir and the descriptor of the shared memory. For rank 0 only.

    Args:
        launch: How this process was started.

    """
    descriptors = _request_channels() if launch.has_launcher else [3, MEMORY]
    for descriptor in descriptors:
        os.set_inheritable(descriptor, False)
    return Wire(socket.socket(fileno=descriptors[0])), descriptors[1]


def _request_channels() -> list[int]:
    path = os.environ.get("WEIR_SOCKET")
    if not path:
        refuse(
            "a launcher has closed descriptors 3 and 4, and WEIR_SOCKET is not set: "
            "give weir a temporary folder that it can write to"
        )
    try:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(path)
            connection.sendall(b"c")
            descriptors = socket.recv_fds(connection, 1, 2)[1]
    except OSError as error:
        reason = (
            f"cannot connect to {path} ({error.strerror}): rank 0 must run on weir's "
            f"machine, {os.environ.get('WEIR_HOST')}, and see that folder"
        )
    else:
        if len(descriptors) == 2:
            return descriptors
        reason = (
            "another process has connected as rank 0: start the script with torchrun and without "
            "--max-restarts, or call init_process_group before weir.join"
        )
    # This is no refusal: the process may be left over from a dead job, whose log lives on.
    report_failure(0, reason)
    sys.exit(1)


def is_beside_weir() -> bool:
    """Returns whether this process runs on the machine of the weir that started its job."""
    return os.environ.get("WEIR_HOST") == socket.gethostname()


def read_welcome() -> dict[str, Any]:
    """Returns the `welcome` message without `start`, for a rank that does not talk to weir."""
    if not os.environ.get("WEIR_WELCOME"):
        refuse("several ranks need problem.isolate: true, and problem.args of less than 60 kB")
    welcome: dict[str, Any] = json.loads(os.environ["WEIR_WELCOME"])
    return welcome


def refuse(reason: str) -> NoReturn:
    """Exits, and has weir end the run with a reason.

    Args:
        reason: Why the trainer cannot run, and what to do.

    """
    report_refusal(reason)
    sys.exit(1)


def report_refusal(reason: str) -> None:
    """Has weir end the run with a reason, once this job has exited.

    Args:
        reason: Why the trainer cannot run, and what to do.

    """
    _write_line(_REFUSAL_PREFIX + reason)


def report_failure(rank: int, error: str) -> None:
    """Tells weir why this job is about to exit. weir starts a new one, which repeats the round.

    Args:
        rank: The rank of this process.
        error: What has happened.

    """
    _write_line(f"{_FAILURE_PREFIX}{rank}: {error}")


def _write_line(text: str) -> None:
    """Writes a line in one piece, since all ranks share the log."""
    sys.stderr.write(" ".join(text.split()) + "\n")
    sys.stderr.flush()


def binary() -> str:
    """Returns the path of the weir executable: $WEIR_BINARY, the packaged one, or one on PATH."""
    installed = shutil.which("weir", path=sysconfig.get_path("scripts"))
    found = os.environ.get("WEIR_BINARY") or installed or shutil.which("weir")
    if not found:
        raise FileNotFoundError(
            "the program weir is missing: install this package with pip, "
            "or set WEIR_BINARY to the program's path"
        )
    return found
