"""Runs a cell with the real program, and has the oracle judge it."""

from __future__ import annotations

import contextlib
import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Literal, NamedTuple

from conformance.matrix import Cell
from conformance.models import module_of

CELL_TIMEOUT = 300
"""Seconds after which a run or its oracle hangs. A cell takes about one."""

_HERE = Path(__file__).resolve().parent


class Result(NamedTuple):
    """What became of a cell."""

    verdict: Literal["right", "refused", "wrong"]
    detail: str


def _libraries(cell: Cell) -> list[str]:
    """Returns the modules that are worth importing before the fork."""
    module = module_of(cell.model)
    libraries = ["safetensors.numpy", module]
    if module.endswith(("torch", "keras")):
        libraries.append("torch._dynamo")  # the first optimiser imports it
    if cell.model == "lora":
        libraries.append("peft")
    return libraries + {"hf": ["transformers.trainer"], "lightning": ["lightning"]}.get(
        cell.api, []
    )


class Runner:
    """Runs cells, from any number of threads."""

    def __init__(self, binary: str, launcher: list[str], environment: dict[str, str]) -> None:
        self._binary, self._launcher, self._environment = binary, launcher, environment

    def run(self, cell: Cell, folder: Path) -> Result:
        """Runs a cell in a new folder."""
        folder.mkdir(parents=True)
        (folder / "cell.yaml").write_text(json.dumps(cell.config(self._launcher), indent=1))
        command = [self._binary, cell.command, "cell.yaml", "--out=run", "--quiet"]
        if cell.command == "up":
            command += ["--coordinators=1", "--workers=2"]
        try:
            run = self._call(command, folder)
            if run.returncode != 0:
                message = run.stderr.strip()
                named = cell.refusal and re.search(cell.refusal, message)
                return Result("refused" if named else "wrong", f"weir ended with: {message}")
            oracle = self._call([*self._launcher, "conformance.oracle", str(cell), "run"], folder)
        except subprocess.TimeoutExpired:
            return Result("wrong", f"no result after {CELL_TIMEOUT} s")
        if oracle.returncode != 0:
            return Result("wrong", f"weir ended with status 0: {oracle.stdout or oracle.stderr}")
        if cell.refusal:
            return Result("wrong", "weir ended with status 0, but REFUSALS expects a refusal")
        return Result("right", oracle.stderr.strip().rpartition("\n")[2])

    def _call(self, command: list[str], folder: Path) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            command,
            cwd=folder,
            env=self._environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=CELL_TIMEOUT,
        )


@contextlib.contextmanager
def start_runner(binary: str, cells: list[Cell]) -> Iterator[Runner]:
    """Starts a fork server with the libraries that the cells need."""
    with tempfile.TemporaryDirectory(prefix="weir-") as scratch:
        paths = [
            str(_HERE.parent),
            *filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep)),
        ]
        environment = {
            **os.environ,
            "PYTHONPATH": os.pathsep.join(os.path.abspath(path) for path in paths),
            "PYTHONUNBUFFERED": "1",
            # A library's threads would not survive the fork.
            "OMP_NUM_THREADS": "1",
            "MKL_NUM_THREADS": "1",
            "OPENBLAS_NUM_THREADS": "1",
            "CUDA_VISIBLE_DEVICES": "",
            "HF_HUB_OFFLINE": "1",
            "KERAS_BACKEND": "torch",
            "KERAS_HOME": scratch,
            "JAX_PLATFORMS": "cpu",
            "JAX_COMPILATION_CACHE_DIR": f"{scratch}/jax",
            "JAX_PERSISTENT_CACHE_MIN_COMPILE_TIME_SECS": "0",
        }
        address = f"{scratch}/fork"
        libraries = dict.fromkeys(name for cell in cells for name in _libraries(cell))
        with subprocess.Popen(
            [sys.executable, "-m", "conformance.forkserver", address, *libraries],
            env=environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        ) as server:
            assert server.stdout is not None
            if b"ready\n" not in server.stdout:
                sys.exit("a library cannot be imported: run .ci/run --install conform")
            launcher = [sys.executable, "-IS", str(_HERE / "launch.py"), address]
            yield Runner(binary, launcher, environment)
