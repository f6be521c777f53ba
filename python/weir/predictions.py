"""Applies a built-in model through `weir apply`, so that tables are read as in training."""

from __future__ import annotations

import json
import os
import subprocess
import tempfile
import warnings
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from weir.running import binary


def apply_model(model: Path, table: Any, missing: str | None) -> dict[str, NDArray[Any]]:
    """Implements `Record.predict` for a model file."""
    is_file = isinstance(table, (str, os.PathLike))
    with tempfile.TemporaryDirectory() as folder:
        path = table if is_file else _write_frame(table, Path(folder) / "table.jsonl")
        options = ["--json", *(["--set", f"problem.missing={missing}"] if missing else [])]
        if not is_file:
            options += ["--set", 'problem.sheet=""']
        command = [binary(), "apply", *options, "--", model, path]
        done = subprocess.run(command, capture_output=True, encoding="utf-8", check=False)
    messages = done.stderr if is_file else done.stderr.replace(str(path), "the table")
    if done.returncode != 0:
        raise ValueError(messages.strip().removeprefix("weir: "))
    for line in messages.splitlines():
        warnings.warn(line.removeprefix("weir: warning: "), stacklevel=3)
    return _to_arrays(json.loads(done.stdout))


def _write_frame(frame: Any, path: Path) -> Path:
    """Writes a DataFrame with a row number, without which a row of missing values would vanish."""
    if not hasattr(frame, "columns"):
        raise TypeError(f"the table is a {type(frame).__name__}: must be a path or a DataFrame")
    columns = {str(name): frame[name].to_list() for name in frame.columns}
    with path.open("w", encoding="utf-8") as file:
        for row in range(len(frame)):
            cells = {name: values[row] for name, values in columns.items()}
            print(json.dumps({**cells, "weir row": row}, default=_format_cell), file=file)
    return path


def _format_cell(value: object) -> str:
    return "" if str(value) in ("<NA>", "NaT") else str(value).removesuffix(" 00:00:00")


def _to_arrays(result: dict[str, Any]) -> dict[str, NDArray[Any]]:
    if "classes" not in result:
        return {"prediction": np.array(result["prediction"], dtype=np.float64)}
    count = len(result["classes"])
    rows = [row or [np.nan] * count for row in result.get("probabilities", [])]
    return {
        "prediction": np.array(result["prediction"], dtype=object),
        "classes": np.array(result["classes"], dtype=object),
        "probabilities": np.array(rows, dtype=np.float64).reshape(-1, count),
    }
