"""Runs a ServerApp until it starts its strategy, and holds it there.

The ServerApp runs in a thread of its own, as in Flower's simulation. An exception could stop it
too, but would run its `finally` blocks and close what its evaluation function needs.
"""

from __future__ import annotations

import contextlib
import inspect
import logging
import queue
import sys
import threading
import time
from collections.abc import Iterable
from types import SimpleNamespace
from typing import Any, NoReturn

from flwr.server import Server, SimpleClientManager
from flwr.server.server import init_defaults
from flwr.server.workflow import DefaultWorkflow
from flwr.serverapp import Grid, ServerApp
from flwr.serverapp.strategy import Strategy

from weir.flower.project import FIRST_NODE, RUN_ID, SERVER_NODE, Project
from weir.flower.strategies import LegacyStrategy, MessageStrategy, ServerStrategy
from weir.notices import UnsupportedError
from weir.seeds import seed_everything

_DEFAULT_CLIENTS = 2  # as in Flower's simulation
_DEFAULT_TIMEOUT = 3600  # seconds; the default of Strategy.start
_MAX_POLLS = 3  # code that waits for more nodes asks for them about once a second
_START_SIGNATURE = inspect.signature(Strategy.start)


class NodeGrid(Grid):
    """A grid that lists the run's clients, and refuses messages: weir runs the rounds."""

    def __init__(self, project: Project) -> None:
        """Creates the grid.

        Args:
            project: The app.

        """
        self._project = project
        self._polls, self._asked_at = 0, 0.0

    @property
    def run(self) -> Any:
        """The run's ID."""
        return SimpleNamespace(run_id=RUN_ID)

    def get_node_ids(self) -> list[int]:
        """Returns the node ID of every client."""
        clients = self._project.clients = self._project.clients or _DEFAULT_CLIENTS
        now = time.monotonic()
        caller = sys._getframe(1).f_code
        is_waiting = "sleep" in caller.co_names and now - self._asked_at > 0.5
        self._polls, self._asked_at = self._polls + is_waiting, now
        if self._polls > _MAX_POLLS:
            raise UnsupportedError(
                f"the app waits for more than {clients} nodes: raise clients.count"
            )
        return list(range(FIRST_NODE, FIRST_NODE + clients))

    def send_and_receive(self, messages: Iterable[Any] = (), *_: Any, **__: Any) -> NoReturn:
        """Refuses messages that the ServerApp sends without a strategy.

        Args:
            messages: The messages.

        """
        if any(m.metadata.message_type.startswith("query") for m in messages):
            raise UnsupportedError(
                "queries (federated analytics, vertical learning) are not supported: weir trains "
                "one shared model. Run this app with Flower"
            )
        raise UnsupportedError(
            "a ServerApp that sends its own messages (vertical or split learning, a hand-written "
            "loop) is not supported: weir runs the rounds of a Strategy. Run this app with Flower"
        )

    push_messages = send_and_receive

    def _refuse(self, *_: Any, **__: Any) -> NoReturn:
        self.send_and_receive()

    create_message = pull_messages = set_run = _refuse


class HeldServerApp:
    """A ServerApp that waits for the result of its strategy. A process can hold only one."""

    strategy: ServerStrategy
    notes: list[str]
    """What the app asks for and weir does not do."""

    def __init__(self, project: Project) -> None:
        """Runs the ServerApp until it starts its strategy.

        Args:
            project: The app.

        """
        self.notes = []
        self._project = project
        self._events: queue.Queue[ServerStrategy | BaseException | None] = queue.Queue()
        self._results: queue.Queue[Any] = queue.Queue()
        _set_task_identity()
        app = project.load("serverapp")
        self._intercept_strategies()
        seed_everything(project.seed)
        threading.Thread(target=self._run, args=(app,), daemon=True).start()
        strategy = self._next_event()
        if strategy is None:
            raise UnsupportedError("the ServerApp ended without starting a strategy")
        logging.getLogger("flwr").setLevel(logging.WARNING)  # its log describes rounds of its own
        self.strategy = strategy
        needed = strategy.min_clients()
        project.clients = project.clients or max(_DEFAULT_CLIENTS, needed)
        if project.clients < needed:
            raise UnsupportedError(
                f"clients.count is {project.clients}: {strategy.name} waits for {needed} clients"
            )

    def release(self, result: Any) -> None:
        """Returns from the strategy, and waits for the ServerApp to end.

        Args:
            result: What the strategy returns to the ServerApp.

        """
        logging.getLogger("flwr").setLevel(logging.INFO)
        self._results.put(result)
        if self._next_event() is not None:
            raise UnsupportedError(
                "the ServerApp starts a second strategy: weir ran only the first"
            )

    def _run(self, app: Any) -> None:
        try:
            app(NodeGrid(self._project), self._project.server_context())
            self._events.put(None)
        except BaseException as error:
            self._events.put(error)

    def _next_event(self) -> ServerStrategy | None:
        event = self._events.get()
        if isinstance(event, BaseException):
            raise event
        return event

    def _hold(self, strategy: ServerStrategy, timeout: float | None) -> Any:
        if timeout not in (None, _DEFAULT_TIMEOUT):
            self.notes.append(f"timeout={timeout} is not applied: set aggregate.deadline instead")
        if not getattr(strategy.strategy, "accept_failures", True):
            self.notes.append("accept_failures=False is not applied: a round skips failed clients")
        self._events.put(strategy)
        return self._results.get()

    def _intercept_strategies(self) -> None:
        """Replaces the functions with which Flower runs rounds."""

        def start(*args: Any, **kwargs: Any) -> Any:
            name = type(args[0]).__name__
            if type(args[0]).start is start and _find_own_loop(type(args[0])):
                self.notes.append(
                    f"{name}.start is not run: weir runs the rounds, with the other methods of "
                    f"{name}. Whatever else start does, such as logging or saving, is left out"
                )
            try:
                call = _START_SIGNATURE.bind(*args, **kwargs)
            except TypeError as error:
                raise UnsupportedError(f"{name}.start differs from Flower's: {error}") from None
            call.apply_defaults()
            strategy = MessageStrategy(call.arguments, lambda: NodeGrid(self._project))
            return self._hold(strategy, call.arguments["timeout"])

        def fit(server: Any, num_rounds: int, timeout: float | None) -> Any:
            strategy = LegacyStrategy(server.strategy, num_rounds, self._project)
            history, seconds, server.parameters = self._hold(strategy, timeout)
            return history, seconds

        Strategy.start, Server.fit, DefaultWorkflow.__call__ = start, fit, _refuse_workflow
        subclasses = Strategy.__subclasses__()
        for subclass in subclasses:
            subclasses += subclass.__subclasses__()
            own = vars(subclass).get("start")
            if own and "start" not in inspect.unwrap(own).__code__.co_names:  # no super().start
                subclass.start = start
        setattr(sys.modules[ServerApp.__module__], "start_grid", _start_server)  # noqa: B010


def _find_own_loop(strategy_class: type) -> bool:
    """Returns whether a class of the app defines `start`."""
    return any("start" in vars(c) for c in strategy_class.__mro__ if c is not Strategy)


def _start_server(*, grid: Any, **components: Any) -> Any:
    """Starts the `Server` of an app with `server_fn`. A subclass may wrap `fit` to save results."""
    server, config = init_defaults(**components)
    for base, own, methods in (
        (Server, type(server), ("fit_round", "evaluate_round")),
        (SimpleClientManager, type(server.client_manager()), ("sample",)),
    ):
        for method in methods:
            if getattr(own, method) is not getattr(base, method):
                raise UnsupportedError(
                    f"{own.__name__}.{method} is not supported: weir selects the clients and runs "
                    "the rounds. Move the code into a strategy, or run this app with Flower"
                )
    if type(server).fit is not Server.fit and "fit" not in type(server).fit.__code__.co_names:
        grid.send_and_receive()  # a loop of its own
    return server.fit(num_rounds=config.num_rounds, timeout=config.round_timeout)[0]


def _refuse_workflow(workflow: Any, *_: Any, **__: Any) -> NoReturn:
    name = type(workflow.fit_workflow).__name__
    if name.startswith("SecAgg"):
        raise UnsupportedError(
            f"secure aggregation ({name}) is not supported: weir's nodes see each update. "
            "Run this app with Flower"
        )
    raise UnsupportedError("workflows are not supported: start the strategy with server_fn")


def _set_task_identity() -> None:
    """Lets a strategy create messages. Older versions of Flower need no identity."""
    with contextlib.suppress(ImportError):
        from flwr.supercore.task_identity import TaskIdentity

        TaskIdentity.task_id, TaskIdentity.run_id, TaskIdentity.node_id = 1, RUN_ID, SERVER_NODE
