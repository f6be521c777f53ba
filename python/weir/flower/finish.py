"""Gives the result of a run to the ServerApp's code after training."""

from __future__ import annotations

import math
import os
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Any

import yaml  # a dependency of Flower

from weir._protocol.notices import warn
from weir.flower.capture import HeldServerApp
from weir.flower.metrics import CENTRAL_PREFIX, CLIENT_PREFIX
from weir.flower.model import Model
from weir.flower.project import Project
from weir.flower.replies import Reply, RoundMetrics
from weir.flower.schedule import Schedule, refuse_feedback
from weir.record import Record, read


class _ConfigLoader(yaml.SafeLoader):
    """Reads scalars as YAML 1.2 does, in which `1e-05` is a number and `no` is a text."""

    yaml_implicit_resolvers: dict[Any, Any] = {}


for _tag, _pattern in {
    "bool": "true|false",
    "null": "null",
    "int": r"-?\d+",
    "float": r"-?\d+(\.\d*)?(e[-+]?\d+)?|-?\.inf",
}.items():
    _ConfigLoader.add_implicit_resolver(
        f"tag:yaml.org,2002:{_tag}", re.compile(f"(?:{_pattern})$"), None
    )


def finish_app(folder: str) -> None:
    """Runs the ServerApp to its end. Its strategy returns the run's model and metrics at once.

    Args:
        folder: The run's folder.

    """
    record = read(folder)
    config = yaml.load((record.folder / "config.yaml").read_text("utf-8"), _ConfigLoader)
    os.chdir(record.folder / config["problem"]["folder"])
    project = Project(config["problem"]["args"], config["clients"]["count"], config["seed"])
    server = HeldServerApp(project)
    strategy, schedule = server.strategy, Schedule(server.strategy, project.seed)
    model = Model(strategy.initial).to_flower(record.model())
    before = schedule.configure(strategy.fork(), "train", 1, model).get(0)
    rounds, seconds = _read_rounds(record, project), record.summary["wall_seconds"]
    try:
        result = strategy.make_result(model, rounds, seconds)
    except KeyError as key:  # the app must still get its model
        warn(
            "result_lacks_metrics",
            f"the result lacks the clients' metrics: the app needs {key}, which was not recorded",
        )
        central = {n: RoundMetrics([], [], round.central) for n, round in rounds.items()}
        result = strategy.make_result(model, central, seconds)
    if schedule.configure(strategy.fork(), "train", 1, model).get(0) != before:
        refuse_feedback(strategy)  # its aggregate_evaluate would have changed the training
    server.release(lambda: result)


def _read_rounds(record: Record, project: Project) -> dict[int, RoundMetrics]:
    columns = project.settings["metrics"] or _guess_columns(record)
    rounds: dict[int, RoundMetrics] = defaultdict(lambda: RoundMetrics([], [], {}))
    for row in _rows(record.versions()):
        round = rounds[project.server_round(int(row["version"]))]
        round.central.update(_select(row, columns["central"]))
    updates = record.updates()
    reported = {c: c.removeprefix("round_") for c in updates if c.startswith("round_")}
    for row in _rows(updates):
        if row["version"] > 0 and not math.isnan(row["samples"]):  # a private run withholds them
            reply = Reply(int(row["client"]), int(row["samples"]), _select(row, reported))
            rounds[project.server_round(int(row["version"]))].trained.append(reply)
    if (record.folder / "clients.csv").exists():
        for row in _rows(record.clients()):
            if metrics := _select(row, columns["clients"]):
                reply = Reply(int(row["client"]), int(row["samples"]), metrics)
                rounds[project.server_round(int(row["version"]))].evaluated.append(reply)
    return dict(rounds)


def _guess_columns(record: Record) -> dict[str, dict[str, str]]:
    """Sorts the metrics of a run whose sites found them. Only central ones have a version 0."""
    first = next(_rows(record.versions()))
    names = list(record.summary["metrics"])
    central = _select(first, {name: name for name in names})
    return {
        "central": {name: name.removeprefix(CENTRAL_PREFIX) for name in central},
        "clients": {n: n.removeprefix(CLIENT_PREFIX) for n in names if n not in central},
    }


def _rows(table: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    return (dict(zip(table, row, strict=True)) for row in zip(*table.values(), strict=True))


def _select(row: Mapping[str, Any], columns: Mapping[str, str]) -> dict[str, float]:
    values = {name: row.get(column, math.nan) for column, name in columns.items()}
    return {n: float(v) for n, v in values.items() if v != "" and not math.isnan(v)}
