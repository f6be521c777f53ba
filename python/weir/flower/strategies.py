"""One interface to the strategies of Flower's two APIs: message_api.py and legacy_api.py."""

from __future__ import annotations

import copy
import dis
import inspect
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any, NamedTuple

from flwr.app import ConfigRecord

from weir.flower.replies import (
    Arrays,
    Reply,
    ReplyReader,
    RoundMetrics,
    Task,
    to_parameters,
)


class Loop(NamedTuple):
    """The loop of rounds that a ServerApp has called."""

    run: Callable[[Any, Any, int], Any]
    """Runs it with a `LiveLoop` or a `DirectLoop`, an initial model and a number of rounds."""
    is_flowers: bool
    selects_clients: bool
    """Whether the app's own code chooses the clients that train."""


class ServerStrategy(ABC):
    """A strategy, with the arguments that the ServerApp started it with."""

    strategy: Any
    rounds: int
    initial: Arrays
    reader: ReplyReader
    task_name: str
    """The API's word for training, as in `configure_fit`."""

    @property
    def name(self) -> str:
        """The name of the strategy's class."""
        return type(self.strategy).__name__

    def layers(self) -> Iterator[Any]:
        """Yields the strategy, and the strategies that it wraps, as those for privacy do."""
        layer = self.strategy
        while layer is not None:
            yield layer
            layer = getattr(layer, "strategy", None)

    def min_clients(self) -> int:
        """Returns the number of clients for which the strategy would wait."""
        return max(
            getattr(layer, f"min_{what}_{unit}", 0)
            for layer in self.layers()
            for what in ("available", "train", "fit", "evaluate")
            for unit in ("nodes", "clients")
        )

    def is_configured_by_flower(self) -> bool:
        """Returns whether the messages come from Flower's code, which ignores earlier rounds."""
        return all(
            getattr(layer, method).__module__.startswith("flwr.")
            for layer in self.layers()
            for method in ("configure_train", "configure_fit", "configure_evaluate")
            if hasattr(layer, method)
        )

    def has_own_selection(self) -> bool:
        """Returns whether the app's code picks the clients that train, or changes their number."""
        name = f"configure_{self.task_name}"
        methods = (inspect.unwrap(getattr(layer, name)) for layer in self.layers())
        own = [method.__code__ for method in methods if not _is_flowers(method)]
        return any(name not in code.co_names or _sets_fraction(code) for code in own)

    def count_sampled(self, clients: int, task: Task) -> int:
        """Returns how many clients Flower's own code would sample in a round."""
        layer, name = list(self.layers())[-1], self.task_name if task == "train" else task
        fraction = getattr(layer, f"fraction_{name}", 1.0)
        least = max(getattr(layer, f"min_{name}_{unit}", 1) for unit in ("nodes", "clients"))
        is_off = fraction == 0 and (task == "evaluate" or name == "train")
        return 0 if is_off else min(clients, max(int(clients * fraction), least))

    def hides_replies(self) -> bool:
        """Returns whether no code of the app can see the arrays of a reply."""
        aggregate_metrics = getattr(self.strategy, "train_metrics_aggr_fn", None)
        return self.is_weighted_mean() and (not aggregate_metrics or _is_flowers(aggregate_metrics))

    def restart_from(self, model: Arrays) -> None:
        """Replaces the initial model in a strategy that has remembered it."""
        for layer in self.layers():
            if getattr(layer, "current_weights", None) is not None:
                layer.current_weights = list(model.values())
            if getattr(layer, "initial_parameters", None) is not None:
                layer.initial_parameters = to_parameters(model)

    def remind_of_model(self, round: int, model: Any) -> None:
        """Shows a model to Flower's own `configure`, in which some strategies remember it."""
        name = f"configure_{self.task_name}"
        methods = (vars(c)[name] for c in type(self.strategy).__mro__ if name in vars(c))
        if configure := next(filter(_is_flowers, methods), None):
            configure(self.strategy, round, model, *self._list_configure_arguments())

    @abstractmethod
    def _list_configure_arguments(self) -> list[Any]:
        """Returns the arguments of `configure` after the round and the model."""

    @abstractmethod
    def pack(self, model: Arrays) -> Any:
        """Returns a model in the API's form."""

    @abstractmethod
    def unpack(self, model: Any) -> Arrays:
        """Reverses `pack`."""

    @abstractmethod
    def list_arrays(self, model: Any) -> list[Any]:
        """Returns the arrays of a packed model as in a message, without copying their bytes."""

    @abstractmethod
    def no_metrics(self) -> Any:
        """Returns the metrics of a round without replies."""

    @abstractmethod
    def split_replies(self, replies: list[Any]) -> list[Any]:
        """Returns replies to training as the arguments of `aggregate` after the round."""

    def fork(self) -> ServerStrategy:
        """Returns a copy whose attributes can change without affecting this strategy."""
        forked: ServerStrategy = _copy_with_containers(self)
        holder: Any = forked
        for layer in self.layers():
            holder.strategy = _copy_with_containers(layer)
            holder = holder.strategy
        return forked

    @abstractmethod
    def is_weighted_mean(self) -> bool:
        """Returns whether the strategy aggregates as FedAvg does."""

    @abstractmethod
    def configure(self, task: Task, round: int, model: Arrays) -> dict[int, Any]:
        """Returns the strategy's instructions for a round, by client."""

    @abstractmethod
    def make_message(self, task: Task, round: int, client: int, instruction: Any) -> Any:
        """Returns a message with an instruction. The ClientApp may modify it."""

    @abstractmethod
    def aggregate(self, round: int, replies: list[Reply]) -> Arrays | None:
        """Returns the next model, or None to keep the current one."""

    @abstractmethod
    def evaluate(self, round: int, model: Arrays) -> dict[str, float]:
        """Returns the metrics of the central evaluation, by column."""

    @abstractmethod
    def make_result(self, model: Arrays, rounds: dict[int, RoundMetrics], seconds: float) -> Any:
        """Returns what Flower would return to the ServerApp after training."""


def _copy_with_containers(value: Any) -> Any:
    copied = copy.copy(value)
    for name, attribute in vars(value).items():
        if isinstance(attribute, dict | list | set):
            setattr(copied, name, copy.copy(attribute))
        elif isinstance(attribute, ConfigRecord):
            setattr(copied, name, ConfigRecord(dict(attribute)))
    return copied


def _sets_fraction(code: Any) -> bool:
    assigned = {i.argval for i in dis.get_instructions(code) if i.opname == "STORE_ATTR"}
    return bool(assigned & {"fraction_train", "fraction_fit"})


def _is_flowers(function: Any) -> bool:
    return str(getattr(function, "__module__", "")).startswith("flwr.")


@contextmanager
def replace_methods(strategy: Any, methods: Mapping[str, Any]) -> Iterator[None]:
    """Replaces methods of one object for a while. Afterwards the app may pickle or reuse it.

    Args:
        strategy: The object.
        methods: The replacements, by name.

    """
    attributes = vars(strategy)
    own = {name: attributes[name] for name in methods if name in attributes}
    attributes.update(methods)
    try:
        yield
    finally:
        for name in methods:
            del attributes[name]
        attributes.update(own)
