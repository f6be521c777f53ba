"""Reads run folders, whose format is described in docs/record.md."""

from __future__ import annotations

import csv
import json
import os
import subprocess
import tempfile
import warnings
from collections.abc import Iterator
from dataclasses import dataclass
from html import escape
from pathlib import Path
from typing import Any, Literal

import numpy as np
from numpy.typing import NDArray

from weir._protocol.launch import binary
from weir._protocol.state_codec import decode
from weir.trainer import Client

Table = Literal["versions", "updates", "clients"]


@dataclass(frozen=True)
class Record:
    """The results in a run folder: summary, metrics, models and client states."""

    folder: Path
    summary: dict[str, Any]
    """The result, as in summary.json; empty if the run was killed or still runs."""

    @property
    def _tables_dir(self) -> Path:
        return _find_tables_dir(self.folder)

    def versions(self) -> dict[str, NDArray[Any]]:
        """Returns versions.csv by column: a row for every version of the model."""
        return _read_columns(self._tables_dir / "versions.csv")

    def updates(self) -> dict[str, NDArray[Any]]:
        """Returns updates.csv by column: a row for every update of a client."""
        return _read_columns(self._tables_dir / "updates.csv")

    def clients(self) -> dict[str, NDArray[Any]]:
        """Returns clients.csv by column: a row for every client and evaluation.

        Runs with `evaluate: {by: clients}` have it.
        """
        return _read_columns(self.folder / "clients.csv")

    def model(self, which: int | Literal["final", "best"] = "final") -> dict[str, NDArray[Any]]:
        """Returns a saved model as a dict of arrays, by tensor name and in the model's order.

        The config's `checkpoint` section chooses which models a run saves besides the final one.
        Tied weights appear under all their names.

        Args:
            which: `"final"`, `"best"`, or a version number.

        """
        data = self._model_path(which).read_bytes()
        tensors, begin = _parse_header(data)
        metadata = tensors.pop("__metadata__", {})
        tied = json.loads(metadata.get("tied", "{}"))
        stored = sorted(tensors, key=lambda name: tensors[name]["data_offsets"])
        order = [*json.loads(metadata.get("order", "[]")), *stored]
        tensors = {name: tensors[name] for name in order if name in tensors}
        tensors |= {again: tensors[name] for again, name in tied.items()}
        return {
            name: np.frombuffer(
                data[begin + t["data_offsets"][0] : begin + t["data_offsets"][1]],
                {"F32": "<f4", "F64": "<f8"}[t["dtype"]],
            ).reshape(t["shape"])
            for name, t in tensors.items()
        }

    def state_dict(self, which: int | Literal["final", "best"] = "final") -> dict[str, Any]:
        """Returns a model as torch's `load_state_dict` takes it.

        It lacks the frozen tensors: for a model that has any, see `load_into`. That of a prepared
        script has the integer buffers and the small frozen tensors that training has changed.

        Args:
            which: `"final"`, `"best"`, or a version number.

        """
        import torch

        trained = {name: torch.tensor(array) for name, array in self.model(which).items()}
        return trained | dict(self._read_unsent(which).get("values", {}))

    def load_into(self, model: Any, which: int | Literal["final", "best"] = "final") -> Any:
        """Loads a saved model into a torch module, and returns the module.

        A run saves only what it has trained. Frozen tensors keep the values that the module has, so
        build the module as the script did, with its pretrained weights and its adapters. Other
        values raise a `ValueError`, and so does the run of a script with a moving average.

        Args:
            model: The torch module, or the list of modules that `weir.prepare` got.
            which: `"final"`, `"best"`, or a version number.

        """
        import torch

        from weir._torch.parallel import unwrap
        from weir._torch.unsent_tensors import check_unsent

        whole = (
            torch.nn.ModuleList(map(unwrap, model)) if isinstance(model, list | tuple) else model
        )
        module, saved = unwrap(whole), self.state_dict(which)
        if unknown := saved.keys() - module.state_dict().keys():
            raise ValueError(
                f"the model lacks {len(unknown)} of the run's {len(saved)} tensors, such as "
                f"{min(unknown)}: build it as the script did"
            )
        unsaved = json.loads(_read_metadata(self._model_path(which)).get("unsaved", "{}"))
        check_unsent(unsaved | self._read_unsent(which), module.state_dict())
        module.load_state_dict(saved, strict=False)
        return model

    def _read_unsent(self, which: int | str) -> dict[str, Any]:
        """Returns what the first machine of a prepared script has noted beside a model."""
        from weir._torch.unsent_tensors import STATE_KEY

        try:
            folder = self._states_dir(which)
        except FileNotFoundError:
            final = self._read_unsent("final")
            lacking = [*final.get("lacking", []), *final.get("values", {})]
            counts = [name for name in lacking if not name.endswith("num_batches_tracked")]
            return {"lacking": counts}
        paths = sorted(folder.glob("*.state"), key=lambda path: (len(path.name), path.name))
        data = next(filter(None, map(Path.read_bytes, paths)), b"")
        # Another trainer's state may have any format.
        return dict(decode(bytearray(data))[STATE_KEY]) if STATE_KEY.encode() in data else {}

    def _model_path(self, which: int | str) -> Path:
        """Returns the file of a model."""
        if (aside := self.folder / "first-stage").exists():
            raise FileNotFoundError(
                f"{self.folder} has no model of the script's later training: load its own "
                f"checkpoint. The models of its first loop are in {aside}"
            )
        if which in ("final", self.summary.get("versions")):
            return self.folder / "model.safetensors"
        path = self.folder / "models" / f"{which}.safetensors"
        if not path.exists():
            kept = sorted(p.stem for p in path.parent.glob("*.safetensors")) or ["none"]
            raise FileNotFoundError(
                f"{self.folder} has no model {which!r}. Besides the final one it kept "
                f"{', '.join(kept)}: load 'final'. A run keeps others with checkpoint.best or "
                "checkpoint.every, and a prepared script its best one with loader.report"
            )
        return path

    def client(self, id: int, which: int | Literal["final", "best"] = "final") -> Client:
        """Returns a client with the state that belongs to `model(which)`.

        With `evaluate: {by: clients}` that is the state with which the model was evaluated.

        Args:
            id: Index of the client, from 0.
            which: `"final"`, `"best"`, or a version number.

        """
        path = self._states_dir(which) / f"{id}.state"
        return Client(id, decode(bytearray(path.read_bytes())) if path.exists() else {})

    def _states_dir(self, which: int | str) -> Path:
        """Returns the folder with the clients' states of a model; it is missing if none had any."""
        final, model = self.folder / "clients", self._model_path(which)
        if model.parent == self.folder:
            return final
        version = int(_read_metadata(model)["version"])
        kept = model.with_name(f"{version}.clients")
        if kept.exists() or version == 0 or not final.exists():
            return kept
        if version == self.summary.get("versions"):
            return final
        raise FileNotFoundError(
            f"{self.folder} has no client states of version {version}: weir 0.2.0 and earlier "
            f"kept only the final ones, and a cluster's workers have theirs in models/{kept.name}"
        )

    def preprocessing(self) -> dict[str, Any]:
        """Returns the preprocessing needed to apply the model to new rows.

        The result has the columns, mean and scale of the inputs, and the classes of the outputs, as
        far as the data set has them. A regression has `target` in place of `classes`: the
        prediction is `output / target["scale"] + target["mean"]`.
        """
        metadata = _read_metadata(self.folder / "model.safetensors")
        return dict(json.loads(metadata.get("preprocessing", "{}")))

    def predict(
        self,
        table: Any,
        which: int | Literal["final", "best"] = "final",
        *,
        missing: Literal["refuse", "drop", "mean"] | None = None,
    ) -> dict[str, NDArray[Any]]:
        """Applies a built-in model to a table, as `weir apply` does.

        Args:
            table: The path of a table, or a pandas or polars DataFrame. It needs no labels.
            which: `"final"`, `"best"`, or a version number.
            missing: What to do with missing values; by default the run's `problem.missing`.

        Returns:
            `prediction`, with a class name or a number for each row. A classifier also gives
            `classes`, and `probabilities` by row and class. A row that `missing="drop"` leaves
            out has `None` or NaN.

        Raises:
            ValueError: If the table lacks a column of the model, or has an invalid value.

        """
        return _apply_model(self._model_path(which), table, missing)

    def to_pandas(self, table: Table = "versions") -> Any:
        """Returns a table as a pandas DataFrame.

        Args:
            table: `"versions"`, `"updates"` or `"clients"`.

        """
        import pandas

        return pandas.DataFrame(_read_columns(self._tables_dir / f"{table}.csv"))

    def to_polars(self, table: Table = "versions") -> Any:
        """Returns a table as a polars DataFrame.

        Args:
            table: `"versions"`, `"updates"` or `"clients"`.

        """
        import polars

        return polars.DataFrame(_read_columns(self._tables_dir / f"{table}.csv"))

    def to_tensorboard(self) -> None:
        """Writes versions.csv for TensorBoard: `tensorboard --logdir runs` shows all such runs."""
        from tensorboard.summary import DirectoryOutput, Writer

        folder = self.folder / "tensorboard"
        for earlier in folder.glob("events.*"):  # both would be shown
            earlier.unlink()
        writer = Writer(DirectoryOutput(str(folder)))
        for name, value, seconds, version in self._metric_points():
            writer.add_scalar(name, value, version, wall_time=seconds)
        writer.close()

    def to_mlflow(self) -> str:
        """Logs the run to MLflow's active experiment, and returns the id that it has there."""
        import mlflow
        import yaml  # comes with mlflow

        metrics = [
            mlflow.entities.Metric(name, value, int(1000 * seconds), version)
            for name, value, seconds, version in self._metric_points()
        ]
        with mlflow.start_run(run_name=self.folder.name, nested=True) as run:
            config = yaml.safe_load((self.folder / "config.yaml").read_text("utf-8"))
            mlflow.log_params(dict(_flatten_config(config)))
            for i in range(0, len(metrics), 1000):  # MLflow's maximum batch size
                mlflow.MlflowClient().log_batch(run.info.run_id, metrics[i : i + 1000])
            for name in ("config.yaml", "summary.json", "report.html"):
                if (self.folder / name).exists():
                    mlflow.log_artifact(str(self.folder / name))
        return str(run.info.run_id)

    def to_wandb(self, **init: Any) -> Path:
        """Exports the run for Weights & Biases, and returns the folder for `wandb sync`.

        Args:
            **init: Keyword arguments for `wandb.init`. `mode="online"` uploads the run at once.

        """
        import wandb
        import yaml  # comes with wandb

        config = yaml.safe_load((self.folder / "config.yaml").read_text("utf-8"))
        usual = {"mode": "offline", "project": "weir", "name": self.folder.name, "dir": self.folder}
        rows: dict[int, dict[str, float]] = {}
        for name, value, _, version in self._metric_points():
            rows.setdefault(version, {})[name] = value
        versions = self.versions()
        with wandb.init(**{**usual, "config": dict(_flatten_config(config)), **init}) as run:
            for version, time in zip(versions["version"], versions["time"], strict=True):
                run.log({"time": float(time), **rows.get(version, {})}, step=int(version))
            return Path(run.dir).parent

    def _metric_points(self) -> Iterator[tuple[str, float, float, int]]:
        """Yields every measured value: name, value, time in seconds since 1970, and version."""
        columns = self.versions()
        began = (self.folder / "config.yaml").stat().st_mtime
        times, versions = columns.pop("time"), columns.pop("version")
        for name, values in columns.items():
            for value, time, version in zip(values, times, versions, strict=True):
                if np.isfinite(value):
                    yield name, float(value), began + float(time), int(version)

    def __repr__(self) -> str:
        return f"Record({str(self.folder)!r})"

    def _repr_html_(self) -> str:
        """A notebook shows the learning curve and a link to the report."""
        columns = self.versions()
        metrics = list(columns)[list(columns).index("samples") + 1 :]  # the last columns
        curves = "".join(_svg_chart(name, columns["time"], columns[name]) for name in metrics)
        report = self.folder / "report.html"
        return f'<div>{curves}</div><a href="{escape(str(report))}">{escape(str(report))}</a>'


def _flatten_config(config: dict[str, Any], section: str = "") -> Iterator[tuple[str, Any]]:
    """Yields every key of a config, such as aggregate.kind, with its value."""
    for key, value in config.items():
        if section + key == "origin":  # it holds no settings
            continue
        if isinstance(value, dict):
            yield from _flatten_config(value, f"{section}{key}.")
        else:
            yield section + key, value


def _svg_chart(name: str, time: NDArray[Any], values: NDArray[Any]) -> str:
    """Returns a small SVG chart of a metric; nothing if it was measured less than twice."""
    measured = np.isfinite(values)
    x, y = time[measured], values[measured]
    if len(x) < 2:
        return ""
    width, height = 320, 120
    across = (x - x[0]) / (x[-1] - x[0] or 1) * width
    up = height - (y - y.min()) / (np.ptp(y) or 1) * height
    points = " ".join(f"{a:.1f},{b:.1f}" for a, b in zip(across, up, strict=True))
    return (
        f'<figure style="display:inline-block;margin:8px"><figcaption>{escape(name)}: {y[-1]:.4g}, '
        f"between {y.min():.4g} and {y.max():.4g}, over {x[-1]:.4g} s</figcaption>"
        f'<svg width="{width}" height="{height}" style="overflow:visible">'
        f'<polyline points="{points}" fill="none" stroke="#1f77b4" stroke-width="2"/>'
        "</svg></figure>"
    )


def _find_tables_dir(folder: Path) -> Path:
    """Returns the folder that contains the CSV tables.

    An active or interrupted cluster run has them in its nodes' folders; the longest copy is used.
    """
    if (folder / "versions.csv").exists():
        return folder
    nodes = sorted(folder.glob("nodes/*/run/versions.csv"), key=lambda path: path.stat().st_size)
    return nodes[-1].parent if nodes else folder


def read(folder: str | os.PathLike[str]) -> Record:
    """Reads a run folder. The run may be finished, active or interrupted.

    Args:
        folder: Path of the run folder.

    Returns:
        The run's results.

    """
    path = Path(folder)
    if not (_find_tables_dir(path) / "versions.csv").exists():
        raise FileNotFoundError(f"{path} holds no run: it has no versions.csv")
    summary = path / "summary.json"
    return Record(path, json.loads(summary.read_text("utf-8")) if summary.exists() else {})


def _parse_header(model: bytes) -> tuple[dict[str, Any], int]:
    """Returns the header of a safetensors file, and where the numbers begin."""
    begin = 8 + int.from_bytes(model[:8], "little")
    return json.loads(model[8:begin]), begin


def _read_metadata(model: Path) -> dict[str, str]:
    with model.open("rb") as file:
        header = json.loads(file.read(int.from_bytes(file.read(8), "little")))
    return dict(header.get("__metadata__", {}))


def _read_columns(path: Path) -> dict[str, NDArray[Any]]:
    """Reads a CSV file. Numbers are integers, or floats with NaN for a missing value."""
    text = path.read_text("utf-8")
    header, *rows = csv.reader(
        text[: text.rfind("\n") + 1].splitlines()
    )  # a killed run may end within a line
    cells = zip(*rows, strict=True) if rows else [()] * len(header)
    return {name: _parse_column(name, column) for name, column in zip(header, cells, strict=True)}


def _parse_column(name: str, cells: tuple[str, ...]) -> NDArray[Any]:
    if name in ("verdict", "reason"):
        return np.array(cells, dtype=np.str_)
    try:
        return np.array([int(c) for c in cells], dtype=np.int64)
    except ValueError:
        return np.array([float(c or "nan") for c in cells])


def _apply_model(model: Path, table: Any, missing: str | None) -> dict[str, NDArray[Any]]:
    """Applies a built-in model through `weir apply`, so that tables are read as in training."""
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
