"""Runs the ServerApp's own loop of rounds, Flower's or the app's, on weir's clients."""

from __future__ import annotations

import contextlib
import logging
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

import numpy as np
from flwr.app import Array, ArrayRecord

from weir._protocol.notices import UnsupportedError
from weir.flower.capture import HeldServerApp
from weir.flower.clients import Clients, to_instructions, to_reply
from weir.flower.evaluations import Evaluations
from weir.flower.metrics import warn_once
from weir.flower.project import Project
from weir.flower.replies import Arrays
from weir.flower.rounds import Closing, Result, Rounds
from weir.flower.schedule import sampling_all_for_training
from weir.flower.strategies import replace_methods


class LiveLoop:
    """Delivers the loop's messages, and wraps the strategy's methods to see their results."""

    def __init__(self, project: Project, app: HeldServerApp, rounds: Rounds) -> None:
        """Prepares the loop.

        Args:
            project: The app.
            app: Its ServerApp, which has started its strategy.
            rounds: The state that the loop shares with the trainers.

        """
        strategy, loop = app.strategy, app.loop
        self._strategy, self._loop, self._rounds = strategy, loop, rounds
        self._settings = settings = rounds.settings
        self.clients = Clients(project, app.client_states, settings.exact)
        self.evaluations, self._client_count = Evaluations(), project.clients
        samples_all = strategy.count_sampled(project.clients, "train") == project.clients
        self._selects_clients = loop.selects_clients or samples_all
        self.aggregated: tuple[int, Arrays | None, Any] = (0, None, None)
        """The newest version that the strategy has computed, with the strategy's saved state."""
        self.save_state: Callable[[], Any] = lambda: None
        self._model: list[Any] = []  # the loop's global model, as Flower's arrays
        self._closing: Closing | None = None
        self._replies: list[Any] = []  # of the last call of aggregate_version
        self._metrics = strategy.no_metrics()  # likewise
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
        wrappers: dict[str, Callable[..., Any]] = {
            f"configure_{name}": self._configure_training,
            f"aggregate_{name}": self._aggregate_training,
            "configure_evaluate": lambda f, *a, **k: [] if self._is_idle() else f(*a, **k),
            "aggregate_evaluate": self._aggregate_evaluation,
        }
        methods = {n: partial(w, getattr(strategy.strategy, n)) for n, w in wrappers.items()}
        with replace_methods(strategy.strategy, methods):
            result = self._loop.run(self, model, max(strategy.rounds, self._settings.rounds))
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
        if closing.model is not None and self._settings.combines:
            return self._replies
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

    def aggregate_version(
        self, version: int, model: Arrays, results: list[tuple[int, Result]]
    ) -> None:
        """Has the strategy compute a version while the loop waits, in a run unlike Flower's.

        weir may change the result, for example in statistics. The loop gets weir's version later.

        Args:
            version: The version to compute.
            model: The version before it.
            results: Its replies, with their clients.

        """
        strategy = self._strategy
        strategy.remind_of_model(version, strategy.pack(model))
        self._replies = self._to_replies(results, None, None)
        new, self._metrics = self._aggregate(version, *strategy.split_replies(self._replies))
        self.aggregated = version, strategy.unpack(new) if new else None, self.save_state()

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
        selects = settings.exact and settings.trains_all and self._selects_clients
        with contextlib.nullcontext() if selects else sampling_all_for_training(self._strategy):
            messages = list(configure(*args, **named) or [])
        if len(messages) < self._client_count and not (settings.exact and settings.trains_all):
            warn_once(
                "clients_left_out",
                f"{self._strategy.name} leaves out clients that weir may draw, whose rounds then "
                "change nothing. To follow the strategy, run it synchronously without compression, "
                "with clients.concurrency equal to clients.count",
            )
        return messages

    def _aggregate_training(self, aggregate: Callable[..., Any], *args: Any, **named: Any) -> Any:
        strategy, closing = self._strategy, self._closing
        nothing = None, strategy.no_metrics()
        if closing is None:  # an idle round, or one for which the strategy has selected nobody
            return nothing if self._is_idle() else aggregate(*args, **named)
        if closing.model is not None:
            metrics = aggregate(*args, **named)[1] if closing.results else self._metrics
            return self._set_model(strategy.pack(closing.model)), metrics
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
            warn_once(
                "state_not_kept",
                "context.state: an asynchronous run does not keep changes by an evaluation",
            )
        if about.message_type.startswith("evaluate"):
            read = self._strategy.reader.read_reply
            replies = [read("evaluate", c, r.content) for c, r in results if not r.error]
            self.evaluations.add_replies(self._rounds.version, replies)
        for _, result in results:
            if result.error and "function registered" not in result.error:
                warn_once(
                    "client_app_failed",
                    f"a ClientApp has failed in {about.message_type}: {result.error}",
                )
        return [to_reply(client, result, about) for client, result in results]

    def _to_replies(
        self, results: list[tuple[int, Result]], about: Any, arrays: Arrays | None
    ) -> list[Any]:
        shared = arrays and {name: Array(array) for name, array in arrays.items()}
        for client, result in results:
            if not result.error:
                self.clients.changed_states.pop(client, None)
                for name in list(result.content.array_records) if shared else ():
                    result.content[name] = ArrayRecord(shared)
        return [to_reply(client, result, about) for client, result in results]


def _to_metrics(result: Any) -> dict[str, Any]:
    """Returns the metrics of an evaluation in either API. In the older, the loss is apart."""
    if not isinstance(result, tuple | list):
        return dict(result)
    return {**(result[1] or {}), "loss": result[0]}
