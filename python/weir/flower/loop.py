"""Runs the ServerApp's own loop of rounds, Flower's or the app's, on weir's clients."""

from __future__ import annotations

import contextlib
import logging
from collections.abc import Callable, Iterable
from typing import Any

import numpy as np
from flwr.app import Array, ArrayRecord, Error, Message, RecordDict

from weir.flower.clients import Clients, to_instructions
from weir.flower.evaluations import Evaluations
from weir.flower.metrics import warn_once
from weir.flower.project import FIRST_NODE, Project
from weir.flower.rounds import Closing, Result, Rounds
from weir.flower.schedule import sampling_all_for_training
from weir.flower.strategies import Arrays, Loop, ServerStrategy
from weir.notices import UnsupportedError

_CLIENT_APP_ERROR = 2  # Flower's code for an exception in a ClientApp


class LiveLoop:
    """Delivers the loop's messages, and wraps the strategy's methods to see their results."""

    def __init__(self, project: Project, strategy: ServerStrategy, loop: Loop, rounds: Rounds):
        """Prepares the loop.

        Args:
            project: The app.
            strategy: Its strategy.
            loop: The loop that the app has called.
            rounds: The state that the loop shares with the trainers.

        """
        self._strategy, self._loop, self._rounds = strategy, loop, rounds
        self._settings = settings = rounds.settings
        self.clients, self.evaluations = Clients(project, settings.exact), Evaluations()
        self.aggregated: tuple[int, Arrays | None, Any] = (0, None, None)
        """The newest version that the strategy has computed, with the strategy's saved state."""
        self.save_state: Callable[[], Any] = lambda: None
        self._model: list[Any] = []  # the loop's global model, as Flower's arrays
        self._closing: Closing | None = None
        self._is_its_model = settings.exact and settings.combines  # weir's copy may be rounded
        self._reads_replies = not (loop.is_flowers and strategy.hides_replies())
        self.needs_arrays = self._is_its_model or (settings.exact and self._reads_replies)
        """Whether the clients' replies come with their arrays."""
        self._aggregate = getattr(strategy.strategy, f"aggregate_{strategy.task_name}")

    def run(self) -> Any:
        """Runs the loop on the ServerApp's thread, and returns its result after weir's run."""
        strategy, initial = self._strategy, self._rounds.wait_for_start()
        if initial is not None:
            strategy.restart_from(initial)
        model = self._set_model(strategy.pack(initial or strategy.initial))
        name = strategy.task_name
        self._wrap(f"configure_{name}", self._configure_training)
        self._wrap(f"aggregate_{name}", self._aggregate_training)
        self._wrap("configure_evaluate", lambda f, *a, **k: [] if self._is_idle() else f(*a, **k))
        self._wrap("aggregate_evaluate", self._aggregate_evaluation)
        rounds = max(strategy.rounds, self._settings.rounds)
        result = self._loop.run(self, model, rounds)
        logging.getLogger("flwr").setLevel(logging.DEBUG)
        self._rounds.end_loop()
        self._rounds.wait_for_end()
        return result

    def deliver(self, messages: Iterable[Any]) -> list[Any]:
        """Returns the replies to the loop's messages. Those for training make a round of weir.

        Args:
            messages: Flower's messages.

        """
        messages = list(messages)
        training = [m for m in messages if m.metadata.message_type.partition(".")[0] == "train"]
        if not training:
            return self._call_clients(messages) if messages else []
        if len(training) < len(messages) or self._rounds.has_loop_ended():
            raise UnsupportedError("the ServerApp trains outside the rounds of its strategy")
        instructions = to_instructions(training, [] if self._is_its_model else self._model)
        self._closing = closing = self._rounds.train(instructions)
        if closing is None:
            return []
        arrays = None
        if closing.model is not None and not self.needs_arrays:  # any mean of them is that model
            arrays = closing.model if self._reads_replies else {"0": np.zeros(1, np.float32)}
        return self._to_replies(closing.results, training[0].metadata, arrays)

    def evaluate_centrally(self, evaluate: Callable[..., Any], *args: Any, **named: Any) -> Any:
        """Calls the app's evaluation function, and records its result.

        Args:
            evaluate: The function.
            *args: Its arguments.
            **named: Its keyword arguments.

        """
        result = None if self._is_idle() else evaluate(*args, **named)
        if result is not None:
            self.evaluations.add_central(self._rounds.version, _to_metrics(result))
        return result

    def aggregate_between_rounds(self, version: int, results: list[tuple[int, Result]]) -> None:
        """Has the strategy compute a version within an asynchronous round, while the loop waits.

        Args:
            version: The version to compute.
            results: Its replies, with their clients.

        """
        strategy = self._strategy
        replies = self._to_replies(results, None, None)
        model, _ = self._aggregate(version, *strategy.split_replies(replies))
        self.aggregated = version, model and strategy.unpack(model), self.save_state()
        if model:
            strategy.remind_of_model(version + 1, model)

    def _wrap(self, name: str, wrapper: Callable[..., Any]) -> None:
        original = getattr(self._strategy.strategy, name)
        vars(self._strategy.strategy)[name] = lambda *a, **k: wrapper(original, *a, **k)

    def _is_idle(self) -> bool:
        return self._rounds.is_idle

    def _set_model(self, model: Any) -> Any:
        self._model = self._strategy.list_arrays(model)
        return model

    def _configure_training(self, configure: Callable[..., Any], *args: Any, **named: Any) -> Any:
        self._rounds.begin_round()
        self._closing = None
        if self._is_idle():
            logging.getLogger("flwr").setLevel(logging.WARNING)
            return []
        settings = self._settings
        selects = settings.exact and settings.trains_all and self._loop.selects_clients
        with contextlib.nullcontext() if selects else sampling_all_for_training(self._strategy):
            return list(configure(*args, **named) or [])

    def _aggregate_training(self, aggregate: Callable[..., Any], *args: Any, **named: Any) -> Any:
        strategy, closing = self._strategy, self._closing
        nothing = None, strategy.no_metrics()
        if closing is None:  # an idle round, or one for which the strategy has selected nobody
            return nothing if self._is_idle() else aggregate(*args, **named)
        if closing.model is not None:
            metrics = aggregate(*args, **named)[1] if closing.results else nothing[1]
            return self._set_model(strategy.pack(closing.model)), metrics
        if args and not self._settings.exact:  # optimisers count their steps by it
            args = (closing.version, *args[1:])
        model, metrics = aggregate(*args, **named)
        arrays = strategy.unpack(self._set_model(model)) if model else None
        with self._rounds.changed:
            self.aggregated = closing.version, arrays, self.save_state()
            self._rounds.changed.notify_all()
        return model, metrics

    def _aggregate_evaluation(self, aggregate: Callable[..., Any], *args: Any, **named: Any) -> Any:
        if self._is_idle():
            return None
        result = aggregate(*args, **named)
        if result is not None:
            self.evaluations.add_aggregated(self._rounds.version, _to_metrics(result))
        return result

    def _call_clients(self, messages: list[Any]) -> list[Any]:
        about, results = messages[0].metadata, self.clients.call_all(messages, self._model)
        if self.clients.has_lost_changes:
            warn_once("context.state: an asynchronous run does not keep changes by an evaluation")
        if about.message_type.startswith("evaluate"):
            read = self._strategy.reader.read_reply
            replies = [read("evaluate", c, r.content) for c, r in results if not r.error]
            self.evaluations.add_replies(self._rounds.version, replies)
        for client, result in results:
            if result.error and "function registered" not in result.error:
                warn_once(f"a ClientApp has failed in {about.message_type}: {result.error}")
        return [_to_reply(client, result, about) for client, result in results]

    def _to_replies(
        self, results: list[tuple[int, Result]], about: Any, arrays: Arrays | None
    ) -> list[Any]:
        shared = arrays and {name: Array(array) for name, array in arrays.items()}
        for client, result in results:
            if not result.error:
                self.clients.changed_states.pop(client, None)
                for name in list(result.content.array_records) if shared else ():
                    result.content[name] = ArrayRecord(shared)
        return [_to_reply(client, result, about) for client, result in results]


def _to_reply(client: int, result: Result, about: Any) -> Any:
    kind, group = (about.message_type, about.group_id) if about else ("train", "")
    request = Message(RecordDict(), FIRST_NODE + client, kind, group_id=group)
    content = Error(_CLIENT_APP_ERROR, result.error) if result.error else result.content
    return Message(content, reply_to=request)


def _to_metrics(result: Any) -> dict[str, Any]:
    """Returns the metrics of an evaluation in either API. The older one has the loss beside them."""
    if not isinstance(result, tuple | list):
        return dict(result)
    return {**(result[1] or {}), "loss": result[0]}
