"""Translates Flower's metrics to the columns of a record, and back."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Mapping
from functools import cache
from numbers import Real
from typing import Any, Literal

from flwr.app import MetricRecord

from weir._protocol.notices import warn

CLIENT_PREFIX, CENTRAL_PREFIX = "client_", "central_"
RESERVED_COLUMNS = frozenset(
    "version time wall updates weight staleness_mean staleness_max window_loss bytes_up bytes_down "
    "contraction error_norm samples step_cosine outer_rate in_flight client site".split()
)
"""The columns that versions.csv and clients.csv have besides the metrics."""

_MAX_NAME_LENGTH = 56  # weir allows 64 characters, and prefixes are added
_WORD = "(?:^|[^a-z])(?:val|test|train|eval)?(?:{})(?:[^a-z]|$)"
_LOWER_IS_BETTER = re.compile(
    _WORD.format("(?:log)?loss(?:es)?|err(?:or)?s?|r?msl?e|mae|perplexity|ppl|nll|[wc]er")
)
_HIGHER_IS_BETTER = re.compile(
    _WORD.format("acc(?:uracy)?|(?:roc|pr)?auc|f1(?:score)?|precision|recall|m?iou|dice|scores?|r2")
)


@cache
def warn_once(kind: str, text: str, subject: str = "") -> None:
    """Shows a warning, unless this process has shown it before.

    Args:
        kind: See `warn`.
        text: The warning.
        subject: See `warn`.

    """
    warn(kind, text, subject)


def column_name(name: str) -> str:
    """Returns a metric's name with only the characters that weir allows.

    Args:
        name: The name in Flower.

    """
    return re.sub(r"[^A-Za-z0-9_]", "_", name)[:_MAX_NAME_LENGTH] or "_"


def to_columns(metrics: Mapping[str, Any], *, warns: bool = False) -> dict[str, float]:
    """Returns the numeric metrics by column. A list becomes a column for each element.

    Args:
        metrics: The metrics in Flower.
        warns: Whether to name the other metrics, because the strategy gets only the columns.

    """
    columns = {}
    for name, value in metrics.items():
        for suffix, item in enumerate(value) if isinstance(value, list) else [(None, value)]:
            column = column_name(name) + ("" if suffix is None else f"__{suffix}")
            if isinstance(item, Real) or (
                hasattr(item, "__float__") and not getattr(item, "ndim", 0)
            ):
                columns[column] = float(item)
            elif item is not None and warns:
                warn_once(
                    "metric_not_number",
                    f"{name} is not a number: it is neither recorded nor given to the strategy",
                    name,
                )
    return columns


def from_columns(columns: Mapping[str, Any]) -> dict[str, Any]:
    """Reverses `to_columns`, except for the spelling of names. Missing values are left out.

    Args:
        columns: The metrics by column.

    """
    metrics: dict[str, Any] = {}
    lists: dict[str, dict[int, float]] = {}
    for column, value in columns.items():
        if value is None or math.isnan(value):
            continue
        if element := re.fullmatch(r"(.+)__(\d+)", column):
            lists.setdefault(element[1], {})[int(element[2])] = float(value)
        else:
            metrics[column] = float(value)
    return metrics | {name: [items[i] for i in sorted(items)] for name, items in lists.items()}


def rank_directions(names: Iterable[str]) -> dict[str, Literal["up", "down", "neither"]]:
    """Guesses from its name which direction of each metric is better, and puts accuracy first.

    Args:
        names: The columns.

    """
    names = list(names)
    words = {n: re.sub(r"([a-z])([A-Z])", r"\1_\2", n).lower() for n in names}
    down = [n for n in names if _LOWER_IS_BETTER.search(words[n])]
    up = [n for n in names if _HIGHER_IS_BETTER.search(words[n]) and n not in down]
    if not up + down:
        up = names[:1]  # weir ranks models by the first metric
    return {n: "up" if n in up else "down" if n in down else "neither" for n in up + down + names}


class _ByColumn:
    """Finds a metric under its name in Flower, although it is stored under its column name."""

    def _resolve(self, name: str) -> str:
        return name if super().__contains__(name) else column_name(name)  # type: ignore[misc]

    def __getitem__(self, name: str) -> Any:
        return super().__getitem__(self._resolve(name))  # type: ignore[misc]

    def __contains__(self, name: object) -> bool:
        return bool(super().__contains__(self._resolve(str(name))))  # type: ignore[misc]

    def get(self, name: str, default: Any = None) -> Any:
        return self[name] if name in self else default


class RecordedMetrics(_ByColumn, MetricRecord):
    """A MetricRecord that was rebuilt from columns."""


class RecordedDict(_ByColumn, dict[str, Any]):
    """The metrics of a NumPyClient, rebuilt from columns."""
