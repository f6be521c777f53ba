"""Turns what the live ServerApp has measured in a round into the metrics of a version."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from weir.flower.metrics import (
    CENTRAL_PREFIX,
    CLIENT_PREFIX,
    RESERVED_COLUMNS,
    to_columns,
)
from weir.flower.replies import Reply

_OWN_PREFIX = "own_"
_MAX_KEPT_VERSIONS = 16


@dataclass
class _Evaluation:
    central: dict[str, float] = field(default_factory=dict)
    aggregated: dict[str, float] = field(default_factory=dict)
    replies: dict[int, Reply] = field(default_factory=dict)
    means: dict[str, float] = field(default_factory=dict)

    def is_mean(self, name: str) -> bool:
        mean = self.means[name]
        return math.isclose(self.aggregated.get(name, mean), mean, rel_tol=1e-5)


class Evaluations:
    """The newest evaluations. A version's metric is the app's own, however the app aggregates."""

    def __init__(self) -> None:
        self._by_version: dict[int, _Evaluation] = {}
        self._prefixes: dict[str, str] = {}  # by column: the prefix of the source that has it

    def add_central(self, version: int, metrics: Mapping[str, Any]) -> None:
        """Records the result of the ServerApp's evaluation function.

        Args:
            version: The version of the model.
            metrics: The metrics in Flower.

        """
        self._find_evaluation(version).central = self._name_columns(
            to_columns(metrics), CENTRAL_PREFIX
        )

    def add_aggregated(self, version: int, metrics: Mapping[str, Any]) -> None:
        """Records what the strategy has made of the clients' metrics.

        Args:
            version: The version of the model.
            metrics: The metrics in Flower.

        """
        e = self._find_evaluation(version)
        e.aggregated = self._name_columns(to_columns(metrics), CLIENT_PREFIX)

    def add_replies(self, version: int, replies: list[Reply]) -> None:
        """Records the clients' metrics.

        Args:
            version: The version of the model.
            replies: The clients' replies.

        """
        e = self._find_evaluation(version)
        for reply in filter(lambda r: r.examples > 0, replies):
            named = self._name_columns(reply.metrics, CLIENT_PREFIX)
            e.replies[reply.client] = reply._replace(metrics=named)
        for name in {name for reply in e.replies.values() for name in reply.metrics}:
            having = [reply for reply in e.replies.values() if name in reply.metrics]
            total = sum(reply.examples for reply in having)
            e.means[name] = sum(reply.metrics[name] * reply.examples for reply in having) / total

    def report(self, version: int, client: int | None) -> tuple[dict[str, float], int]:
        """Returns a client's metrics and their weight, or without a client those of the run.

        weir takes the weighted mean over the clients. So where the app's value is not that mean,
        every client reports the app's, and its own under another name. Client 0 adds the central
        metrics.

        Args:
            version: The version of the model.
            client: Index of the client.

        """
        e = self._by_version.get(version, _Evaluation())
        if client is None:
            own = {_OWN_PREFIX + n: mean for n, mean in e.means.items() if not e.is_mean(n)}
            return e.means | own | e.aggregated | e.central, 1
        reply, metrics = e.replies.get(client, Reply(client, 0, {})), {}
        for name, value in reply.metrics.items():
            metrics[name] = value
            if not e.is_mean(name):
                metrics |= {name: e.aggregated[name], _OWN_PREFIX + name: value}
        if client == 0:
            metrics |= {n: v for n, v in e.aggregated.items() if n not in e.means} | e.central
        return metrics, reply.examples or int(bool(metrics))

    def _find_evaluation(self, version: int) -> _Evaluation:
        if version not in self._by_version and len(self._by_version) == _MAX_KEPT_VERSIONS:
            del self._by_version[min(self._by_version)]
        return self._by_version.setdefault(version, _Evaluation())

    def _name_columns(self, metrics: Mapping[str, float], prefix: str) -> dict[str, float]:
        """Gives a name to the source that uses it first. The other gets a prefix."""
        named = {}
        for name, value in metrics.items():
            is_own = (
                name not in RESERVED_COLUMNS and self._prefixes.setdefault(name, prefix) == prefix
            )
            named[name if is_own else prefix + name] = value
        return named
