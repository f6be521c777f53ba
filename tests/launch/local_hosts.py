"""Stand-in machines for `weir run --hosts`: folders on this machine, and an ssh that enters them.

    python tests/launch/local_hosts.py /tmp/lab a b c
    PATH=/tmp/lab/bin:$PATH weir run --hosts a,b,c --port 21000 -- python train.py

That ssh connects to nothing, and the nodes use loopback. A script finds its machine's name in
MACHINE. While the file down/NAME exists in the lab's folder, a machine does not answer.
"""

import contextlib
import os
import shlex
import signal
import sys
from pathlib import Path

SSH = """#!/bin/bash
lab={lab} command=${{*: -1}}
[[ $1 == -G ]] && {{ echo "hostname $(<"$lab/address/$2")"; exit; }}
export MACHINE=${{*: -2:1}}
export HOME=$lab/home/$MACHINE
[[ -e $lab/down/$MACHINE ]] && {{ echo "ssh: $MACHINE: No route to host" >&2; exit 255; }}
[[ -e $lab/hook ]] && . "$lab/hook"
cd "$HOME" && exec sh -c "$command"
"""


def create_hosts(lab: Path, names: list[str], *, shares_home: bool = False) -> None:
    """Makes the machines' homes, and bin/ssh. That runs the file `hook` before each command."""
    for folder in ("bin", "down", "address", f"home/{names[0]}"):
        (lab / folder).mkdir(parents=True)
    for number, name in enumerate(names):
        (lab / "address" / name).write_text(f"127.0.0.{number + 1}")
    for name in names[1:]:
        if shares_home:
            (lab / "home" / name).symlink_to(names[0])
        else:
            (lab / "home" / name).mkdir()
    (lab / "bin/ssh").write_text(SSH.format(lab=shlex.quote(str(lab.absolute()))))
    (lab / "bin/ssh").chmod(0o755)


def find_processes(lab: Path, name: str, pattern: str) -> list[int]:
    """Returns the running processes of a machine whose ids match a pattern, such as worker-0."""
    found = []
    for file in (lab / "home" / name).glob(f"weir-launches/*/{pattern}.pid"):
        with contextlib.suppress(OSError, ValueError):
            pid = int(file.read_text())
            if Path(f"/proc/{pid}/cwd").samefile(file.parent):  # the number may be another's
                found.append(pid)
    return found


def cut_power(lab: Path, name: str, number: int) -> None:
    """Ends a machine's processes at once, and leaves no exit status."""
    (lab / "down" / name).touch()
    for pid in find_processes(lab, name, f"*-{number}"):
        with contextlib.suppress(OSError):
            shell = int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1])
            if Path(f"/proc/{shell}/cwd").samefile(f"/proc/{pid}/cwd"):
                os.kill(shell, signal.SIGKILL)
            os.kill(pid, signal.SIGKILL)


if __name__ == "__main__":
    create_hosts(Path(sys.argv[1]), sys.argv[2:])
