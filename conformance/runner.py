"""Runs a cell with the real program, and has the oracle judge it."""

from __future__ import annotations

import contextlib
import json
import os
import re
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Literal, NamedTuple

from conformance import composed_oracle, habit_oracle, scripts
from conformance.composed import ComposedCell
from conformance.endings import EndingCell
from conformance.habits import HabitCell
from conformance.matrix import Cell
from conformance.models import module_of
from conformance.scripts import ScriptCell
from conformance.service import Service

AnyCell = Cell | EndingCell | ScriptCell | ComposedCell | HabitCell

CELL_TIMEOUT = 300
"""Seconds after which a run or its oracle hangs. A cell takes about one."""

_ABSENCE_WARNING = re.compile(r".*(forgot client|absen|has ended before|trains again).*")
_SCRIPT_WARNING = re.compile(r"weir: (output_dir|torch.save|evaluate|keep|finish|follow).*")
_SHARD_WARNING = "this client's data gives the schedule"
_HERE = Path(__file__).resolve().parent


class Result(NamedTuple):
    """What became of a cell."""

    verdict: Literal["right", "refused", "wrong"]
    detail: str


def _libraries(cell: AnyCell) -> list[str]:
    """Returns the modules that are worth importing before the fork."""
    of_api = {"hf": ["transformers.trainer"], "lightning": ["lightning"]}.get(cell.api, [])
    if isinstance(cell, ScriptCell) and cell.kind in ("sft", "dpo"):
        of_api += ["conformance.models.with_trl", f"trl.trainer.{cell.kind}_trainer"]
    if isinstance(cell, ComposedCell | HabitCell):
        return ["torch._dynamo", *of_api]
    if not isinstance(cell, Cell):
        return ["conformance.models.with_bert", "torch._dynamo", *of_api]
    module = module_of(cell.model)
    libraries = ["safetensors.numpy", module]
    if module.endswith(("torch", "keras")):
        libraries.append("torch._dynamo")  # the first optimiser imports it
    if cell.model == "lora":
        libraries.append("peft")
    return libraries + of_api


class Runner:
    """Runs cells, from any number of threads."""

    def __init__(
        self, binary: str, launcher: list[str], environment: dict[str, str], service: Service
    ) -> None:
        self._binary, self._launcher, self._environment = binary, launcher, environment
        self._service, self._service_lock = service, threading.Lock()

    def run(self, cell: AnyCell, folder: Path) -> Result:
        """Runs a cell in a new folder."""
        folder.mkdir(parents=True)
        try:
            if isinstance(cell, EndingCell):
                return self._run_ending(cell, folder)
            if isinstance(cell, ScriptCell):
                return self._run_script(cell, folder)
            if isinstance(cell, ComposedCell | HabitCell):
                return self._run_composed(cell, folder)
            return self._run_model(cell, folder)
        except subprocess.TimeoutExpired:
            return Result("wrong", f"no result after {CELL_TIMEOUT} s")

    def _run_model(self, cell: Cell, folder: Path) -> Result:
        run = self._train(cell.command, cell.config(self._launcher), folder)
        if run.returncode != 0:
            message = run.stderr.strip()
            named = cell.refusal and re.search(cell.refusal, message)
            return Result("refused" if named else "wrong", f"weir ended with: {message}")
        result = self._judge("conformance.oracle", str(cell), folder)
        if cell.refusal and result.verdict == "right":
            return Result("wrong", "weir ended with status 0, but REFUSALS expects a refusal")
        return result

    def _run_ending(self, cell: EndingCell, folder: Path) -> Result:
        run = self._train(cell.command, cell.config(self._launcher, folder), folder)
        if run.returncode != 0:
            return Result("wrong", f"weir ended with: {run.stderr.strip()}")
        if absence := _ABSENCE_WARNING.search(run.stderr):
            return Result("wrong", f"a normal end has caused a warning: {absence[0]}")
        return self._judge("conformance.ending_oracle", str(cell), folder)

    def _run_script(self, cell: ScriptCell, folder: Path) -> Result:
        if not cell.follows_budget:  # its rounds do not depend on when the faults come
            (plain := folder / "plain").mkdir()
            self._train("sim", cell.config(self._launcher, plain, has_faults=False), plain)
        config = cell.config(self._launcher, folder, has_faults=True)
        command = self._prepare_run(cell.command, config, folder)
        resume = [self._binary, cell.command, "--resume=run", "-q"]
        if cell.kind == "ema":
            run, command = self._call(command, folder), resume
            if run.returncode != 1 or f"ValueError: {scripts.ERROR_TEXT}" not in run.stderr:
                return Result("wrong", f"weir has not shown the script's error: {run.stderr}")
        said = self._train_until_interrupt(command, folder)
        if not (folder / scripts.INTERRUPT_FILE).exists():
            return Result("wrong", f"weir ended before the interrupt, with: {said}")
        run = self._call(resume, folder)
        if run.returncode != 0:
            return Result("wrong", f"the resumed run ended with: {run.stderr.strip()}")
        # The sites of these cells have shards, from whose length the schedule is built.
        if cell.follows_budget and _SHARD_WARNING not in said + run.stderr:
            return Result("wrong", "weir has not named the schedule that comes from a shard")
        lines = [line for line in (said + run.stderr).splitlines() if _SHARD_WARNING not in line]
        if warning := _SCRIPT_WARNING.search("\n".join(lines)):
            return Result("wrong", f"a correct script has caused a warning: {warning[0]}")
        return self._judge("conformance.script_oracle", str(cell), folder)

    def _run_composed(self, cell: ComposedCell | HabitCell, folder: Path) -> Result:
        config = cell.config(self._launcher, folder)
        command, said = self._prepare_run(cell.command, config, folder), ""
        if cell.fault == "pause":
            said = self._train_until_interrupt(command, folder)
            command = [self._binary, cell.command, "--resume=run", "-q"]
        run = self._call(command, folder)
        (folder / "weir.log").write_text(said := said + run.stderr)
        if run.returncode != 0:
            named = cell.refusal and re.search(cell.refusal, said)
            return Result("refused" if named else "wrong", f"weir ended with: {said.strip()}")
        if cell.refusal:
            return Result("wrong", "weir ended with status 0, but must refuse the script")
        if (alone := self._call(config["problem"]["command"], folder)).returncode != 0:
            return Result("wrong", f"the script alone ended with: {alone.stderr.strip()}")
        if isinstance(cell, HabitCell):
            self._call([*config["problem"]["command"], "unchanged"], folder).check_returncode()
            errors = list(habit_oracle.judge(cell, folder))
        else:
            errors = list(composed_oracle.judge(cell, folder, said))
        return Result("wrong" if errors else "right", "\n".join(errors))

    def _train_until_interrupt(self, command: list[str], folder: Path) -> str:
        """Kills weir when a script asks for that, and returns what weir has said."""
        deadline = time.monotonic() + CELL_TIMEOUT
        with (
            (folder / "first.log").open("w") as log,
            subprocess.Popen(
                command, cwd=folder, env=self._environment, stdout=log, stderr=log
            ) as process,
        ):
            needed = [scripts.INTERRUPT_FILE, *["run/checkpoint.bin"] * ("sim" in command)]
            while process.poll() is None and time.monotonic() < deadline:
                if all((folder / name).exists() for name in needed):
                    break
                time.sleep(0.02)
            process.kill()
        return (folder / "first.log").read_text()

    def _prepare_run(self, command: str, config: dict[str, Any], folder: Path) -> list[str]:
        """Writes the config, and returns the command line that runs it."""
        (folder / "cell.yaml").write_text(json.dumps(config, indent=1))
        flags = ["--coordinators=1", "--workers=2"] if command == "up" else []
        return [self._binary, command, "cell.yaml", "--out=run", "-q", *flags]

    def _train(
        self, command: str, config: dict[str, Any], folder: Path
    ) -> subprocess.CompletedProcess[str]:
        arguments = self._prepare_run(command, config, folder)
        if command == "service":
            with self._service_lock:
                return self._service.train(folder)
        return self._call(arguments, folder)

    def _judge(self, oracle: str, name: str, folder: Path) -> Result:
        verdict = self._call([*self._launcher, oracle, name, "run"], folder)
        if verdict.returncode != 0:
            return Result("wrong", f"weir ended with status 0: {verdict.stdout or verdict.stderr}")
        return Result("right", verdict.stderr.strip().rpartition("\n")[2])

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
def start_runner(binary: str, cells: list[AnyCell]) -> Iterator[Runner]:
    """Starts a fork server with the libraries that the cells need, and a service if any does."""
    with tempfile.TemporaryDirectory(prefix="weir-") as scratch, contextlib.ExitStack() as stack:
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
            service = Service(binary, Path(scratch), environment, CELL_TIMEOUT)
            stack.enter_context(service)
            if any(cell.command == "service" for cell in cells):
                service.start()
            if b"ready\n" not in server.stdout:
                sys.exit("a library cannot be imported: run .ci/run --install conform")
            launcher = [sys.executable, "-IS", str(_HERE / "launch.py"), address]
            yield Runner(binary, launcher, environment, service)
