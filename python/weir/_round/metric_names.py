"""Gives the metrics of a library's trainer the names that the run's record has."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

_COST_METRIC = re.compile(r"(_time|(^|_)(runtime|(samples|steps)_per_second)|_mem_\w+_delta)$")
# `log` adds these, which describe the client's training, and not the model.
_PROGRESS_COUNTERS = ("epoch", "num_input_tokens_seen", "eval_num_tokens")


def name_metric(name: str) -> str:
    """Returns a library's name of a metric as the run's record has it.

    Args:
        name: The name, without a prefix such as `eval_`.

    """
    return re.sub(r"[^A-Za-z0-9_]", "_", name)[:64]


def select_model_metrics(measured: Mapping[str, Any]) -> dict[str, Any]:
    """Returns those metrics of a `transformers.Trainer` that describe the model, without `eval_`.

    Args:
        measured: The result of its evaluation.

    """
    return {
        name.removeprefix("eval_"): value
        for name, value in measured.items()
        if not _COST_METRIC.search(name) and name not in _PROGRESS_COUNTERS
    }


def name_columns(logged: dict[str, Any]) -> dict[str, Any]:
    """Drops the copies that Lightning makes of a value that is logged both by step and by epoch."""
    forks = {name: re.sub(r"_(step|epoch)(?=/dataloader_idx_\d+$|$)", "", name) for name in logged}
    return {
        name.replace("/dataloader_idx_", "_"): value
        for name, value in logged.items()
        if forks[name] == name or forks[name] not in logged
    }
