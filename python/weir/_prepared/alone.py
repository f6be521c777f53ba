"""What a prepared script records when it trains without a run."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any


class AloneRecord:
    """Notes the training time and the metrics of a script without a run, for `--compare`."""

    def __init__(self) -> None:
        self._path = os.environ.get("WEIR_ALONE_FILE")
        self._began = time.monotonic()
        self._evaluations: list[dict[str, float]] = []

    @property
    def is_wanted(self) -> bool:
        """Whether `weir run --compare` has started the script."""
        return bool(self._path)

    def begin(self) -> None:
        """Runs before the first step."""
        self._began = time.monotonic()

    def report(self, metrics: Mapping[str, float]) -> None:
        """Runs after each validation."""
        if self.is_wanted:
            self._evaluations.append(dict(metrics))

    def end(self) -> None:
        """Runs after the last validation."""
        if self._path:
            result: dict[str, Any] = {"seconds": time.monotonic() - self._began}
            finite = [{n: v for n, v in e.items() if v - v == 0} for e in self._evaluations]
            Path(self._path).write_text(json.dumps(result | {"evaluations": finite}))
