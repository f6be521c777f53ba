"""Derives the settings of a run from a Flower app, and refuses what weir cannot do."""

from __future__ import annotations

import glob
import os
from typing import Any

from weir._protocol.notices import UnsupportedError
from weir.flower.capture import HeldServerApp
from weir.flower.model import Model
from weir.flower.project import Project
from weir.flower.schedule import refuse_feedback, refuse_selection
from weir.flower.server import LiveServer
from weir.flower.trainer import AppTrainer

_ONLY_EVALUATES = "an app that only evaluates is not supported: no client would train"


def make_live_plan(project: Project, server: LiveServer) -> dict[str, Any]:
    """Returns what cli/flower.go needs to build the config, without calling any code of the app.

    Args:
        project: The app.
        server: Its ServerApp, which has started its strategy.

    """
    strategy, selects = server.app.strategy, server.app.loop.selects_clients
    sampled = strategy.count_sampled(project.clients, "train")
    if not (sampled or selects) or strategy.rounds < 1:
        raise UnsupportedError(_ONLY_EVALUATES)
    return _describe(project, server.app) | {
        "sampled": sampled or project.clients,
        "selects": selects,
        "clients_evaluate": strategy.count_sampled(project.clients, "evaluate") > 0,
        "metrics": None,
        "address": server.address,
    }


def make_plan(project: Project) -> dict[str, Any]:
    """Returns the same for a run with copies of the ServerApp, and refuses what they cannot do.

    Args:
        project: The app.

    """
    trainer = AppTrainer()
    trainer.open(project)
    strategy = trainer.server.strategy
    if any("ClientSideAdaptiveClipping" in type(s).__name__ for s in strategy.layers()):
        refuse_feedback(strategy)
    sampled = strategy.fork().configure("train", 1, strategy.initial)
    if not sampled or strategy.rounds < 1:
        raise UnsupportedError(_ONLY_EVALUATES)
    if len(trainer.schedule.instructions("train", 1, strategy.initial)) < project.clients:
        refuse_selection(strategy)
    trainer.schedule.instructions("train", strategy.rounds, strategy.initial)  # checks every round
    try:
        metrics = trainer.find_metrics()
    except OSError:  # the data may be only at the sites, whose trainers then find the metrics
        metrics = None
    return _describe(project, trainer.server) | {
        "sampled": len(sampled),
        "clients_evaluate": metrics is None or bool(metrics["clients"]),
        "metrics": metrics,
    }


def _describe(project: Project, server: HeldServerApp) -> dict[str, Any]:
    strategy, scripts = server.strategy, project.scripts
    commands = scripts.list_clients() if scripts and project.has_client_scripts() else []
    return {
        "strategy": strategy.name,
        "averages": strategy.is_weighted_mean(),
        "rounds": strategy.rounds,
        "clients": project.clients,
        "clients_source": project.clients_source,
        "client_commands": [" ".join(command) for command in commands],
        "gpus_per_client": project.gpus_per_client,
        "gpus": _list_gpus() if project.gpus_per_client > 0 else [],
        "float64": Model(strategy.initial).is_float64,
        "run_config": project.run_config,
        "notes": server.notes,
    }


def _list_gpus() -> list[str]:
    """Returns the GPUs that Flower's simulation would use."""
    if (visible := os.environ.get("CUDA_VISIBLE_DEVICES")) is not None:
        return [name.strip() for name in visible.split(",") if name.strip() not in ("", "-1")]
    return [str(i) for i in range(len(glob.glob("/proc/driver/nvidia/gpus/*")))]
