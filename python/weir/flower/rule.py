"""The aggregation rule that runs a strategy's own code."""

from __future__ import annotations

import sys
from typing import Any

import numpy as np
from flwr.app import Array, ArrayRecord
from flwr.common import Parameters, ndarrays_to_parameters, parameters_to_ndarrays
from numpy.typing import NDArray

from weir._protocol.seeds import seed_everything
from weir.flower.capture import HeldServerApp
from weir.flower.model import Model
from weir.flower.project import Project
from weir.flower.replies import Arrays, Reply
from weir.flower.schedule import Schedule, refuse_feedback
from weir.flower.strategies import ServerStrategy
from weir.rules import Updates


class StrategyRule:
    """Aggregates with the strategy of the Flower app in the working directory.

    The strategy's attributes, such as the moments of FedAdam, are saved in the rule's state, so
    that another process can take over after a crash.
    """

    with_statistics = True  # a strategy gets the whole model, once for each round

    def __init__(self) -> None:
        self._version = -1  # the version that the strategy's attributes belong to

    def __call__(self, vector: NDArray[Any], updates: Updates, state: dict[str, Any]) -> Any:
        """Returns the next model.

        Args:
            vector: The model.
            updates: The window's updates.
            state: The rule's persistent state.

        """
        run, version = updates.run, state.get("version", 0)
        if self._version < 0:
            self._open(Project(run.args, run.clients, run.seed))
        strategy = self._strategy
        model = self._format.unflatten(vector, updates.part)
        if self._version != version:
            self._restore(state, model)
        seed_everything(run.seed + version)
        if run.kind == "cluster" and any(
            "DifferentialPrivacy" in str(type(s).__mro__) for s in strategy.layers()
        ):
            np.random.seed()  # the run's seed is public
        round, client = version + 1, int(updates.client[0])
        # Some strategies remember the model when they configure a round.
        sent = self._schedule.configure(strategy, "train", round, model)
        if sent.get(client) != self._schedule.instructions("train", round, model).get(client):
            refuse_feedback(strategy)
        received = (self._format.unflatten(vector + d, updates.part) for d in updates.delta)
        replies = [
            Reply(int(c), report.samples, report.metrics, arrays)
            for c, report, arrays in zip(updates.client, updates.report, received, strict=True)
        ]
        model = strategy.aggregate(round, replies) or model
        source = f"{strategy.name}'s result"
        result = self._format.flatten(model, np.zeros_like(vector), updates.part, source)
        self._schedule.configure(strategy, "evaluate", round, model)
        self._version = state["version"] = round
        state["attributes"] = _encode(strategy)
        return result

    def _open(self, project: Project) -> None:
        self._strategy = HeldServerApp(project).strategy
        self._format = Model(self._strategy.initial)
        self._schedule = Schedule(self._strategy, project.seed)

    def _restore(self, state: dict[str, Any], model: Arrays) -> None:
        if "attributes" in state:
            _decode(state["attributes"], self._strategy)
        else:  # the run may start from another model than the one that this process has built
            self._strategy.restart_from(model)


def encode_strategy(strategy: ServerStrategy) -> Any:
    """Returns a strategy's attributes in a form that a rule's state can hold.

    Args:
        strategy: The strategy.

    """
    return _encode(strategy)


_MAX_DEPTH = 8  # objects may refer to each other


def _encode(value: Any, depth: int = 0) -> tuple[str, Any]:
    """Returns a value as a pair of its kind and what a state can hold. Nothing is pickled."""
    torch = sys.modules.get("torch")
    if value is None or isinstance(value, bool | int | float | str | np.number | np.bool_):
        return "plain", value
    if isinstance(value, np.ndarray) and value.dtype.kind in "biufc":
        return "plain", value
    if torch and isinstance(value, torch.Tensor):
        return "plain", value
    if isinstance(value, Parameters):
        return "parameters", parameters_to_ndarrays(value)
    if isinstance(value, ArrayRecord):
        return "arrays", {name: array.numpy() for name, array in value.items()}
    if hasattr(value, "load_state_dict"):
        return "state_dict", _encode(dict(value.state_dict()), depth)
    if depth < _MAX_DEPTH:
        if type(value) in (list, tuple, set):
            return type(value).__name__, [_encode(item, depth + 1) for item in value]
        if hasattr(value, "items") and all(isinstance(key, str | int) for key in value):
            return "dict", {key: _encode(item, depth + 1) for key, item in value.items()}
        if hasattr(value, "__dict__") and not callable(value) and not isinstance(value, Project):
            return "object", {
                name: _encode(item, depth + 1)
                for name, item in vars(value).items()
                if depth > 0 or name in ("strategy", "train_config", "evaluate_config")
            }
    return ("code" if callable(value) else "lost"), type(value).__name__


def _decode(encoded: tuple[str, Any], current: Any) -> Any:
    """Returns the encoded value. Objects and dicts are restored within the current value."""
    kind, content = encoded
    if kind == "plain":
        return content
    if kind == "parameters":
        return ndarrays_to_parameters(content)
    if kind == "arrays":
        return ArrayRecord({name: Array(array) for name, array in content.items()})
    if kind in ("list", "tuple", "set"):
        olds = dict(enumerate(current)) if isinstance(current, list | tuple) else {}
        items = [_decode(item, olds.get(i)) for i, item in enumerate(content)]
        return {"list": list, "tuple": tuple, "set": set}[kind](items)
    if kind == "dict":
        restored = current if hasattr(current, "clear") and hasattr(current, "items") else {}
        values = {key: _decode(item, restored.get(key)) for key, item in content.items()}
        restored.clear()
        restored.update(values)
        return restored
    if kind == "state_dict" and current is not None:
        current.load_state_dict(_decode(content, None))
    elif kind == "object" and current is not None:
        for name, item in content.items():
            if item[0] != "code":  # such as the live loop's wrappers, which a copy lacks
                vars(current)[name] = _decode(item, vars(current).get(name))
    elif kind != "code":
        print(
            "warning: the strategy's state is incomplete after a restart: an object that cannot be "
            "saved is as the ServerApp built it",
            file=sys.stderr,
        )
    return current
