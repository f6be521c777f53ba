"""Reads the replies of ClientApps, and converts models, in Flower's two APIs."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Literal, NamedTuple

import numpy as np
from flwr.app import Array, ArrayRecord
from flwr.common import (
    Code,
    ndarrays_to_parameters,
    parameters_to_ndarrays,
)
from flwr.server.compat.grid_client_proxy import compat
from numpy.typing import NDArray

from weir._protocol.notices import UnsupportedError
from weir.flower.metrics import to_columns

Arrays = dict[str, NDArray[Any]]
Task = Literal["train", "evaluate"]

# The values in a reply's ConfigRecord travel as metrics with these prefixes.
NUMBER_PREFIX, FLAG_PREFIX = "config__", "flag__"


class Reply(NamedTuple):
    """What weir keeps of a client's reply."""

    client: int
    examples: int
    metrics: Mapping[str, Any]
    """By column."""
    arrays: Arrays | None = None


class RoundMetrics(NamedTuple):
    """The recorded metrics of one of Flower's rounds."""

    trained: list[Reply]
    evaluated: list[Reply]
    central: dict[str, float]


class ReplyReader(NamedTuple):
    """Converts the content of a ClientApp's reply."""

    weight_key: str | None
    """The metric that holds a client's weight; None in the API of `NumPyClient`."""
    needs_weight: bool = False
    is_strict: bool = True
    """Whether the strategy gets only what weir keeps, so that anything else is refused."""
    warns: bool = False

    def read_reply(self, task: Task, client: int, content: Any) -> Reply:
        """Returns what weir keeps of a reply.

        Args:
            task: What the client has done.
            client: Index of the client.
            content: The reply's RecordDict.

        """
        if self.weight_key is None:
            return self._read_legacy(task, client, content)
        metrics = {k: v for record in content.metric_records.values() for k, v in record.items()}
        if self.weight_key not in metrics and self.needs_weight and self.is_strict:
            raise UnsupportedError(f"{self.weight_key} is missing in the reply to {task}")
        weight = metrics.pop(self.weight_key, 1)
        is_whole = not isinstance(weight, list) and weight >= 0 and weight == int(weight)
        if not is_whole and self.is_strict:
            raise UnsupportedError(
                f"{self.weight_key} is {weight}: a client's weight must be a whole number"
            )
        examples = int(weight) if is_whole else 1
        if task == "evaluate":
            return Reply(client, examples, to_columns(metrics, warns=self.warns))
        records = list(content.array_records.values())
        if len(records) != 1 and self.is_strict:
            raise UnsupportedError(
                f"ArrayRecords: a reply has {len(records)}, and weir sends only the model to the "
                "server. Run this app synchronously and without compression, in weir sim or weir up"
            )
        for record in content.config_records.values():
            for key, value in record.items():
                metrics[(FLAG_PREFIX if isinstance(value, bool) else NUMBER_PREFIX) + key] = value
        arrays = from_record(records[0]) if records else {}
        return Reply(client, examples, to_columns(metrics, warns=self.warns), arrays)

    def _read_legacy(self, task: Task, client: int, content: Any) -> Reply:
        if task == "evaluate":
            result = compat.recorddict_to_evaluateres(content)
            if result.status.code != Code.OK:  # the client has no method evaluate
                return Reply(client, 0, {})
            metrics = {**result.metrics, "loss": result.loss}
            return Reply(client, result.num_examples, to_columns(metrics, warns=self.warns))
        result = compat.recorddict_to_fitres(content, True)
        if result.status.code != Code.OK:
            raise RuntimeError(f"fit failed: {result.status.message}")
        columns = to_columns(result.metrics, warns=self.warns)
        return Reply(client, result.num_examples, columns, from_parameters(result.parameters))


def to_record(model: Arrays) -> Any:
    """Returns a model as the Message API holds it."""
    return ArrayRecord({name: Array(np.asarray(array)) for name, array in model.items()})


def from_record(record: Any) -> Arrays:
    """Reverses `to_record`."""
    return {name: array.numpy() for name, array in record.items()}


def to_parameters(model: Arrays) -> Any:
    """Returns a model as the API of `NumPyClient` holds it."""
    return ndarrays_to_parameters(list(model.values()))


def from_parameters(parameters: Any) -> Arrays:
    """Reverses `to_parameters`. The arrays are named by their positions."""
    return {str(i): array for i, array in enumerate(parameters_to_ndarrays(parameters))}
