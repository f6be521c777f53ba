"""Derives the settings of a run from a Flower app, and refuses what weir cannot do."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from weir.flower.project import Project
from weir.flower.schedule import refuse_feedback, refuse_selection
from weir.flower.trainer import AppTrainer
from weir.notices import UnsupportedError


def make_plan(args: Mapping[str, Any], clients: int) -> dict[str, Any]:
    """Returns what cli/flower.go needs to build the run's config.

    Args:
        args: `problem.args`.
        clients: `clients.count`, or 0 if the user has not set it.

    """
    project, trainer = Project(args, clients, seed=1), AppTrainer()
    trainer.open(project)
    strategy = trainer.server.strategy
    if any("ClientSideAdaptiveClipping" in type(s).__name__ for s in strategy.layers()):
        refuse_feedback(strategy)
    sampled = strategy.fork().configure("train", 1, strategy.initial)
    if not sampled or strategy.rounds < 1:
        raise UnsupportedError("an app that only evaluates is not supported: no client would train")
    if len(trainer.schedule.instructions("train", 1, strategy.initial)) < project.clients:
        refuse_selection(strategy)
    trainer.schedule.instructions("train", strategy.rounds, strategy.initial)  # checks every round
    try:
        metrics = trainer.find_metrics()
    except OSError:  # the data may be only at the sites, whose trainers then find the metrics
        metrics = None
    return {
        "strategy": strategy.name,
        "averages": strategy.is_weighted_mean(),
        "rounds": strategy.rounds,
        "clients": project.clients,
        "sampled": len(sampled),
        "float64": trainer.model_format.is_float64,
        "clients_evaluate": metrics is None or bool(metrics["clients"]),
        "metrics": metrics,
        "run_config": project.run_config,
    }
