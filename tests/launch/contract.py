"""Plays seeded sequences of an operator's commands on real sshd, Slurm and Kubernetes.

    python tests/launch/contract.py                  one short sequence each on ssh and Slurm
    python tests/launch/contract.py ssh:1-20 slurm:1-20 kubernetes:1-5

It needs root, numpy and the labs' programs, and starts and removes its labs. Seed 0 is the short
sequence. WEIR_BINARY saves it from building weir.
"""

import argparse
import os
import random
import shutil
import subprocess
import sys
import time
import traceback
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from backends import SSH, Kubernetes, Slurm
from labs import REPOSITORY, load_image, make_work_folder, open_lab
from sequence import Sequence

BACKENDS: dict[str, type[Sequence]] = {"ssh": SSH, "slurm": Slurm, "kubernetes": Kubernetes}
CHANGES = ["scale", "fail_to_scale", "cut", "pause_and_resume"]
OTHER_STEPS = ["edit", "change_shell", "wait", "fetch", "delete"]


def choose_steps(seed: int) -> list[str]:
    """Returns the steps after the launch. The last one ends the run."""
    if seed == 0:
        return ["edit", "change_shell", "scale", "pause_and_resume", "stop"]
    chooser = random.Random(f"steps {seed}")
    changes = [CHANGES[seed % len(CHANGES)]]  # so that a few seeds have them all
    changes.append(chooser.choice([step for step in CHANGES if step not in changes]))
    steps = [changes[0], *chooser.sample(OTHER_STEPS, 4)]
    chooser.shuffle(steps)
    if seed % 3 == 1:
        steps.insert(chooser.randrange(len(steps) + 1), "fail_and_update")
    if seed % 3 == 2:
        steps.insert(chooser.randrange(len(steps) + 1), "steer")
    steps.append(changes[1])
    if seed % 3 == 0:
        steps += ["disturb"] if seed % 2 or seed % 5 == 0 else ["lose_machine", "steer"]
    return [*steps, "stop" if seed % 5 else "stop_without_a_machine"]


def make_tools(folder: Path) -> None:
    """Makes bin, with weir, and venv, which also has the trainer's interpreter."""
    for name in "bin", "venv":
        (folder / name).mkdir()
    weir = folder / "bin/weir"
    if "WEIR_BINARY" in os.environ:
        shutil.copy(os.environ["WEIR_BINARY"], weir)
    else:
        command = ["go", "build", "-ldflags=-s -w", "-o", str(weir), "./cmd/weir"]
        subprocess.run(command, cwd=REPOSITORY, check=True)
    shutil.copytree(REPOSITORY / "python/weir", folder / "lib/weir")
    (folder / "venv/weir").symlink_to(weir)
    (folder / "venv/activate").write_text(f"PATH={folder}/venv:$PATH\n")
    interpreter = folder / "venv" / Sequence.interpreter
    interpreter.write_text(
        "#!/bin/sh\n[ ! -e ~/broken ] || exit 1\n"
        f'OPENBLAS_NUM_THREADS=1 PYTHONPATH={folder}/lib exec "{sys.executable}" "$@"\n'
    )
    interpreter.chmod(0o755)


def play_in_lab(backend: str, seeds: deque[int], tools: Path, name: str) -> bool:
    """Plays sequences until none is left. The first failure ends its lab."""
    with open_lab(backend, tools / f"{backend}{name}") as lab:
        if backend == "kubernetes":
            load_image(lab, tools / "bin/weir", tools / "lib/weir", "numpy")
        while seeds:
            seed, began = seeds.popleft(), time.monotonic()
            sequence = BACKENDS[backend](lab, tools, seed)
            try:
                sequence.play(choose_steps(seed))
            except (AssertionError, OSError, subprocess.SubprocessError):
                print(f"FAILED {backend}:{seed}", *sequence.history, "\n", traceback.format_exc())
                print(sequence.weir("status", fails=None))
                print(sequence.shell.run(f"weir logs {sequence.launch} | tail -n 40"), flush=True)
                return False
            seconds = time.monotonic() - began
            print(f"ok {backend}:{seed} {seconds:.0f}s", *sequence.history, flush=True)
    return True


def play_in_labs(backend: str, seeds: deque[int], tools: Path, number: int) -> bool:
    """Continues in a new lab after each failure."""
    failures = 0
    while seeds:
        failures += not play_in_lab(backend, seeds, tools, f"{number}-{failures}")
    return failures == 0


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("sequences", nargs="*", default=["ssh:0", "slurm:0"])
    parser.add_argument("--labs", type=int, default=2, help="labs at a time for each back end")
    args = parser.parse_args()
    queues: dict[str, deque[int]] = {backend: deque() for backend in BACKENDS}
    for text in args.sequences:
        backend, _, seeds = text.partition(":")
        first, _, last = seeds.partition("-")
        if backend not in BACKENDS or not (first + last).isdigit():
            parser.error(f"{text}: must be a back end and seeds, such as slurm:1-20")
        queues[backend].extend(range(int(first), int(last or first) + 1))
    with make_work_folder() as tools, ThreadPoolExecutor(len(BACKENDS) * args.labs) as pool:
        make_tools(tools)
        labs = [
            pool.submit(play_in_labs, backend, queue, tools, number)
            for backend, queue in queues.items()
            for number in range(min(len(queue), args.labs))
        ]
        try:
            return int(sum(not lab.result() for lab in labs) > 0)
        finally:  # after a signal, each lab ends with its present sequence
            for queue in queues.values():
                queue.clear()


if __name__ == "__main__":
    sys.exit(main())
