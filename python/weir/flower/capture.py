"""Runs a ServerApp until it starts its strategy, and holds it there.

The ServerApp runs in a thread of its own, as in Flower's simulation. An exception could stop it
too, but would run its `finally` blocks and close what its evaluation function needs.
"""

from __future__ import annotations

import importlib
import inspect
import logging
import queue
import sys
import threading
from collections.abc import Callable
from functools import partial
from types import ModuleType
from typing import Any, NoReturn

import flwr.server
import flwr.server.server
from flwr.app import Message
from flwr.common.logger import update_console_handler
from flwr.server import Server, SimpleClientManager
from flwr.server.compat.grid_client_proxy import compat
from flwr.server.server import init_defaults, run_fl
from flwr.server.workflow import DefaultWorkflow
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import Strategy, strategy_utils

from weir._protocol.notices import UnsupportedError
from weir._protocol.seeds import seed_everything
from weir.flower.direct import DirectLoop
from weir.flower.grid import DEFAULT_CLIENTS, DEFAULT_SOURCE, NodeGrid
from weir.flower.legacy_api import LegacyStrategy, read_legacy_replies
from weir.flower.message_api import MessageStrategy
from weir.flower.metrics import warn_once
from weir.flower.project import Project, set_task_identity
from weir.flower.replies import Task
from weir.flower.scripts import refuse_missing_module, run_script, wrap_client_fn
from weir.flower.strategies import Loop, ServerStrategy, replace_methods

_DEFAULT_TIMEOUT = 3600  # seconds; the default of Strategy.start
_FLOWERS_START, _FLOWERS_FIT = Strategy.start, Server.fit


class HeldServerApp:
    """A ServerApp that waits for the result of its strategy. A process can hold only one."""

    strategy: ServerStrategy
    loop: Loop
    notes: list[str]
    """What the app asks for and weir does not do."""

    def __init__(self, project: Project, *, is_live: bool = False) -> None:
        """Runs the ServerApp until it starts its strategy.

        Args:
            project: The app.
            is_live: Whether its loop is going to run. That of a copy does not.

        """
        self.notes = []
        self._project, self._is_live, self._grid = project, is_live, NodeGrid(project)
        self._events: queue.Queue[ServerStrategy | BaseException | None] = queue.Queue()
        self._results: queue.Queue[Callable[[], Any]] = queue.Queue()
        self._is_in_loop = self._has_run_loop = False
        self.client_states: dict[int, bytes] = {}
        """The encoded `context.state` of a live app's clients."""
        set_task_identity()
        self._intercept_strategies()
        self._intercept_scripts()
        threading.Thread(target=self._run, daemon=True).start()
        strategy = self._next_event()
        if strategy is None:
            if project.scripts is None:
                raise UnsupportedError("the ServerApp ended without starting a strategy")
            raise UnsupportedError(
                f"{project.scripts.server[0]} has ended without starting a Flower server: name the "
                "script that you run with Flower, as in --set problem.args.weir.server=[main.py]"
            )
        # Flower's log describes the rounds, as weir does. A live app may also write it to a file.
        update_console_handler(logging.WARNING)
        if not is_live:
            logging.getLogger("flwr").setLevel(logging.WARNING)
        self.strategy = strategy
        needed = strategy.min_clients()
        if needed > DEFAULT_CLIENTS or (needed and project.scripts):
            project.suggest_clients(needed, f"the minimum of {strategy.name}")
        project.suggest_clients(DEFAULT_CLIENTS, DEFAULT_SOURCE)
        if project.clients < needed:
            raise UnsupportedError(
                f"clients.count is {project.clients}: {strategy.name} waits for {needed} clients"
            )

    def release(self, run: Callable[[], Any]) -> None:
        """Returns from the strategy, and waits for the ServerApp to end.

        Args:
            run: Runs on the ServerApp's thread, and returns what the strategy returns to it.

        """
        self._results.put(run)
        if self._next_event() is not None:
            raise UnsupportedError(
                "the ServerApp starts a second strategy: weir ran only the first"
            )

    def _run(self) -> None:
        project = self._project
        try:
            if project.scripts is None:
                app = project.load("serverapp")
                seed_everything(project.seed)
                app(self._grid, project.server_context())
            else:
                project.import_libraries()
                run_script(project.scripts.server, project.seed)
            self._events.put(None)
        except ModuleNotFoundError as error:
            self._events.put(refuse_missing_module("server", error))
        except SystemExit as status:
            hint = "give its arguments in problem.args.weir.server"
            failure = UnsupportedError(f"the server has exited with {status.code!r}: {hint}")
            self._events.put(failure if status.code else None)
        except BaseException as error:
            self._events.put(error)

    def _next_event(self) -> ServerStrategy | None:
        event = self._events.get()
        if isinstance(event, BaseException):
            raise event
        return event

    def _hold_strategy(self, strategy: ServerStrategy, loop: Loop, timeout: float | None) -> Any:
        if self._has_run_loop and self._is_live and not self._project.has_client_scripts():
            return self._run_later_strategy(strategy, loop)
        if timeout not in (None, _DEFAULT_TIMEOUT):
            self.notes.append(f"timeout={timeout} is not applied: set aggregate.deadline instead")
        accepts_failures = getattr(strategy.strategy, "accept_failures", True)
        if not accepts_failures and (strategy.is_weighted_mean() or not self._is_live):
            self.notes.append("accept_failures=False is not applied: a round skips failed clients")
        self.loop, self._log_level = loop, logging.getLogger("flwr").level
        self._events.put(strategy)
        run, self._is_in_loop = self._results.get(), True
        try:
            return run()
        finally:
            self._is_in_loop, self._has_run_loop = False, True
            logging.getLogger("flwr").setLevel(self._log_level)
            update_console_handler(logging.INFO)

    def _run_later_strategy(self, strategy: ServerStrategy, loop: Loop) -> Any:
        warn_once(
            "later_strategy",
            "the app starts another strategy. weir's run and its settings cover only the first: "
            "the others run as in Flower, in one process, and are not recorded",
        )
        direct, self._is_in_loop = DirectLoop(self._project, self.client_states), True
        try:
            return loop.run(direct, strategy.pack(strategy.initial), strategy.rounds)
        finally:
            self._is_in_loop = False

    def _intercept_strategies(self) -> None:
        """Replaces the functions with which Flower runs rounds."""

        def intercept_own_loop(subclass: type, /, **_: Any) -> None:
            own = vars(subclass).get("start")
            if own and "start" not in inspect.unwrap(own).__code__.co_names:  # no super().start
                subclass.start = lambda *a, **k: self._start(own, a, k)  # type: ignore[attr-defined]

        subclasses = Strategy.__subclasses__()
        for subclass in subclasses:
            subclasses += subclass.__subclasses__()
            intercept_own_loop(subclass)
        Strategy.__init_subclass__ = classmethod(intercept_own_loop)
        Strategy.start = lambda *args, **named: self._start(_FLOWERS_START, args, named)
        for module in (strategy_utils, sys.modules[Strategy.__module__]):
            if hasattr(module, "send_and_receive"):
                setattr(module, "send_and_receive", _send_and_receive)  # noqa: B010
        Server.fit = lambda server, *args, **named: self._fit(_FLOWERS_FIT, server, *args, **named)
        DefaultWorkflow.__call__ = _refuse_workflow
        flwr.server.server.fit_clients = partial(self._call_proxies, "train")
        flwr.server.server.evaluate_clients = partial(self._call_proxies, "evaluate")
        setattr(sys.modules[ServerApp.__module__], "start_grid", self._start_server)  # noqa: B010

    def _intercept_scripts(self) -> None:
        """Replaces the functions with which a script starts Flower."""
        project = self._project

        def begin_simulation(client_app: Any, clients: int, source: str, resources: Any) -> None:
            if self._has_run_loop:  # a later simulation has clients of its own
                project.clients, self.client_states = clients, {}
            project.suggest_clients(clients, source)
            project.gpus_per_client = (resources or {}).get("num_gpus", 0)
            project.set_client_app(client_app)

        def start_simulation(*, client_fn: Any, num_clients: int = 0, **options: Any) -> Any:
            count = num_clients or len(options.get("clients_ids") or ())
            app, resources = wrap_client_fn(client_fn), options.get("client_resources")
            begin_simulation(app, count, "num_clients of start_simulation", resources)
            return self._start_server(**options)

        def run_simulation(
            server_app: Any, client_app: Any, num_supernodes: int, *_: Any, **options: Any
        ) -> None:
            resources = (options.get("backend_config") or {}).get("client_resources")
            source = "num_supernodes of run_simulation"
            begin_simulation(client_app, num_supernodes, source, resources)
            server_app(self._grid, project.server_context())

        def start_server(*_: Any, **options: Any) -> Any:
            try:
                if project.scripts and len(commands := project.scripts.list_clients()) > 1:
                    project.suggest_clients(len(commands), "one for each client script")
            except UnsupportedError as error:  # the script may have called this on another thread
                self._events.put(error)
                threading.Event().wait()
            return self._start_server(**options)

        flwr.server.start_server = start_server
        if project.scripts is not None:
            simulation = _import_simulation()
            simulation.start_simulation = start_simulation
            simulation.run_simulation = run_simulation

    def _start(self, start: Any, args: tuple[Any, ...], named: dict[str, Any]) -> Any:
        """Takes the place of `Strategy.start`, or of a strategy's own loop."""
        if self._is_in_loop:
            return start(*args, **named)
        name = type(args[0]).__name__
        call = inspect.signature(start).bind(*args, **named)
        call.apply_defaults()
        given = call.arguments
        if missing := {"initial_arrays", "num_rounds"} - given.keys():
            raise UnsupportedError(f"{name}.start differs from Flower's: it lacks {min(missing)}")
        if start is not _FLOWERS_START and not self._is_live:
            self.notes.append(
                f"{name}.start is not run: weir runs the rounds, with the other methods of "
                f"{name}. Whatever else start does, such as logging or saving, is left out"
            )
        if given.get("should_stop") and not self._is_live:
            self.notes.append("should_stop is not called: set stop.target or stop.patience instead")
        optional = dict.fromkeys(("train_config", "evaluate_config", "evaluate_fn", "timeout"))
        values = optional | given | {"self": args[0]}
        strategy = MessageStrategy(values, lambda: NodeGrid(self._project))

        def run(live: Any, model: Any, rounds: int) -> Any:
            self._grid.deliver = live.deliver
            given.update(initial_arrays=model, num_rounds=rounds)
            if given.get("evaluate_fn"):
                given["evaluate_fn"] = self._wrap_evaluation(live, given["evaluate_fn"])
            return start(*call.args, **call.kwargs)

        loop = Loop(run, start is _FLOWERS_START, strategy.has_own_selection())
        return self._hold_strategy(strategy, loop, values["timeout"])

    def _fit(self, fit: Any, server: Any, num_rounds: int, timeout: float | None = None) -> Any:
        """Takes the place of `Server.fit`, or of a server's own loop."""
        if self._is_in_loop:
            return fit(server, num_rounds, timeout)
        strategy = LegacyStrategy(server.strategy, num_rounds, self._project)
        manager = server.client_manager()

        def run(live: Any, model: Any, rounds: int) -> Any:
            self._grid.deliver = partial(_refuse_direct_training, live.deliver)
            self._deliver = live.deliver
            for client in range(self._project.clients):
                manager.register(strategy.make_proxy(client, self._grid))
            manager.wait_for = lambda *_, **__: True  # no other client will ever connect
            server._get_initial_parameters = lambda *_, **__: model
            evaluate = self._wrap_evaluation(live, server.strategy.evaluate)
            with replace_methods(server.strategy, {"evaluate": evaluate}):
                result = fit(server, rounds, timeout)
            return *(result if isinstance(result, tuple) else (result, 0.0)), server.parameters

        own = _find_own_methods(server)
        selects = strategy.has_own_selection() or any(name.endswith(".sample") for name in own)
        loop = Loop(run, fit is _FLOWERS_FIT and not own, selects)
        history, seconds, server.parameters = self._hold_strategy(strategy, loop, timeout)
        return history, seconds

    def _wrap_evaluation(self, live: Any, evaluate: Callable[..., Any]) -> Callable[..., Any]:
        if not self._project.settings["central_evaluation"]:
            return lambda *_, **__: None
        return partial(live.evaluate_centrally, evaluate)

    def _start_server(self, **options: Any) -> Any:
        """Starts the `Server` of an app or a script. A subclass may wrap `fit` to save results."""
        names = ("server", "config", "strategy", "client_manager")
        server, config = init_defaults(**{name: options.get(name) for name in names})
        fit = type(server).fit
        has_own_loop = fit is not Server.fit and "fit" not in fit.__code__.co_names
        own = _find_own_methods(server) + [f"{type(server).__name__}.fit"] * has_own_loop
        if own and not self._is_live:
            raise UnsupportedError(
                f"{own[0]} needs a live ServerApp, which only weir sim and weir up have. Move the "
                "code into a strategy"
            )
        methods: dict[str, Any] = {"disconnect_all_clients": lambda *_, **__: None}
        if has_own_loop:
            methods["fit"] = partial(self._fit, fit, server)
        with replace_methods(server, methods):
            return run_fl(server, config)  # which also logs the history

    def _call_proxies(
        self, task: Task, client_instructions: list[Any], *_: Any, **options: Any
    ) -> Any:
        """Takes the place of Flower's thread pool, so that a round's messages are sent together."""
        convert = (
            compat.fitins_to_recorddict if task == "train" else compat.evaluateins_to_recorddict
        )
        contents = {id(ins): ins for _, ins in client_instructions}
        contents = {key: convert(ins, True) for key, ins in contents.items()}
        group = str(options.get("group_id") or "")
        messages = [
            Message(contents[id(ins)], proxy.node_id, task, group_id=group)
            for proxy, ins in client_instructions
        ]
        proxies = {proxy.node_id: proxy for proxy, _ in client_instructions}
        return read_legacy_replies(task, self._deliver(messages), proxies)


def _send_and_receive(grid: Any, messages: Any, timeout: float) -> list[Any]:
    """Takes the place of the function with which a newer Flower polls for every reply.

    weir decides when a round is over, so a reply that is missing then never comes.
    """
    return list(grid.send_and_receive(messages=messages, timeout=timeout))


def _import_simulation() -> Any:
    """Returns `flwr.simulation`, or an empty module if what its engine needs is not installed."""
    try:
        return importlib.import_module("flwr.simulation")
    except ImportError:
        flwr.simulation = sys.modules["flwr.simulation"] = ModuleType("flwr.simulation")
        return flwr.simulation


def _find_own_methods(server: Any) -> list[str]:
    """Returns the methods with which an app changes how Flower's `Server` runs a round."""
    return [
        f"{own.__name__}.{method}"
        for base, own, methods in (
            (Server, type(server), ("fit_round", "evaluate_round")),
            (SimpleClientManager, type(server.client_manager()), ("sample",)),
        )
        for method in methods
        if getattr(own, method) is not getattr(base, method)
    ]


def _refuse_direct_training(deliver: Callable[[Any], list[Any]], messages: Any) -> list[Any]:
    if any(message.metadata.message_type == "train" for message in messages):
        raise UnsupportedError(
            "ClientProxy.fit is not supported: weir trains a round's clients together. Call "
            "fit_clients of flwr.server.server"
        )
    return deliver(messages)


def _refuse_workflow(workflow: Any, *_: Any, **__: Any) -> NoReturn:
    name = type(workflow.fit_workflow).__name__
    if name.startswith("SecAgg"):
        raise UnsupportedError(
            f"secure aggregation ({name}) is not supported: remove it, and use weir's own "
            "(docs/secure-aggregation.md), or run this app with Flower"
        )
    raise UnsupportedError("workflows are not supported: start the strategy with server_fn")
