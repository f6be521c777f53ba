"""Notes a script's steps and its result for measure.py."""

import json
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path


class StepLog:
    """Pads each step to a given time, so that several machines fit into one processor or GPU."""

    def __init__(self, machine: int, seconds: float) -> None:
        self._folder, self._machine, self._seconds = Path(os.environ["STEP_LOGS"]), machine, seconds
        self._file = (self._folder / f"steps-{machine}").open("a", buffering=1)

    @contextmanager
    def time_step(self) -> Iterator[None]:
        began = time.time()
        yield
        time.sleep(max(0, began + self._seconds - time.time()))
        print(began, time.time(), file=self._file)

    def write_result(self, **metrics: float) -> None:
        (self._folder / f"result-{self._machine}").write_text(json.dumps(metrics))
