"""The process of the live ServerApp, which answers the trainers and the aggregation rule.

weir writes lines of JSON to its descriptor 3: the run's settings when the run starts, and the run's
folder when it has ended. The process exits when that descriptor is closed.
"""

from __future__ import annotations

import atexit
import json
import os
import shutil
import signal
import socket
import sys
import tempfile
import threading
from collections.abc import Callable
from functools import partial
from typing import Any

from flwr.app import Array, ArrayRecord

from weir._protocol.connection import explain_error
from weir._protocol.notices import ClientFinishedError, UnsupportedError
from weir.flower.capture import HeldServerApp
from weir.flower.channel import Channel
from weir.flower.link import ServerDescription
from weir.flower.loop import LiveLoop
from weir.flower.model import Model
from weir.flower.project import Project
from weir.flower.replies import Arrays
from weir.flower.rounds import Result, Rounds, Settings
from weir.flower.rule import encode_strategy
from weir.record import read

_CONTROL = 3  # the descriptor


class LiveServer:
    """The one ServerApp of a run on this machine."""

    def __init__(self, project: Project) -> None:
        """Runs the ServerApp until it starts its strategy.

        Args:
            project: The app.

        """
        os.set_inheritable(_CONTROL, False)
        self._project = project
        self.app = HeldServerApp(project, is_live=True)
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # from now on, weir handles Ctrl-C
        self._format = Model(self.app.strategy.initial)
        self._folder = tempfile.mkdtemp(prefix="weir-flower-")  # only this user can connect
        atexit.register(shutil.rmtree, self._folder, ignore_errors=True)
        self.address = os.path.join(self._folder, "socket")
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(self.address)
        self._listener.listen(socket.SOMAXCONN)

    def serve(self) -> None:
        """Follows weir's commands until the ServerApp has ended."""
        commands = os.fdopen(_CONTROL)
        self._rounds = Rounds(Settings(**self._read_command(commands)))
        self._loop = LiveLoop(self._project, self.app, self._rounds)
        self._loop.save_state = partial(encode_strategy, self.app.strategy)
        self._description = self._describe()
        self._error: BaseException | None = None
        threading.Thread(target=self._accept_connections, daemon=True).start()
        app = threading.Thread(target=self._run_app, daemon=True)
        app.start()
        record = read(self._read_command(commands)["folder"])
        version = record.summary["versions"]
        self._rounds.advance(version, version, lambda: self._format.to_flower(record.model()))
        self._rounds.end_run()
        app.join()
        if self._error is not None:
            raise self._error

    def _read_command(self, commands: Any) -> dict[str, Any]:
        if not (line := commands.readline()):
            shutil.rmtree(self._folder, ignore_errors=True)
            os._exit(0)  # the app's own threads must not keep the process
        command: dict[str, Any] = json.loads(line)
        return command

    def _describe(self) -> ServerDescription:
        strategy, settings = self.app.strategy, self._rounds.settings
        is_lenient = settings.exact and settings.combines
        return ServerDescription(
            strategy.initial,
            strategy.reader._replace(is_strict=not is_lenient),
            strategy.is_weighted_mean(),
            settings.exact,
            self._loop.needs_arrays,
            self._project.pickle_client_app(),
            sys.path,
            os.getcwd(),
        )

    def _run_app(self) -> None:
        try:
            self.app.release(self._loop.run)
            self._rounds.end_loop()
        except BaseException as error:
            what, details = explain_error(error)
            if not (self._rounds.has_loop_ended() or isinstance(error, UnsupportedError)):
                print(details, file=sys.stderr)
            self._error = error
            is_ours = isinstance(error, UnsupportedError)
            self._rounds.end_loop(str(error) if is_ours else f"the ServerApp has failed: {what}")

    def _accept_connections(self) -> None:
        while True:
            connection = Channel(self._listener.accept()[0])
            threading.Thread(target=self._answer_requests, args=(connection,), daemon=True).start()

    def _answer_requests(self, connection: Channel) -> None:
        def fetch() -> Arrays:
            connection.send(("fetch", None))
            model: Arrays = connection.receive()
            return model

        sent = b""

        def find_instruction(client: int, version: int) -> Any:
            nonlocal sent
            instruction = self._rounds.find_instruction(client, version, fetch)
            if instruction is not None:  # clients often share a content, which may hold a model
                is_known, sent = instruction.content is sent, instruction.content
                instruction = instruction._replace(content=b"") if is_known else instruction
            return instruction, self._loop.clients.changed_states.get(client)

        handlers: dict[str, Callable[..., Any]] = {
            "describe": lambda: self._description,
            "instruction": find_instruction,
            "result": self._add_result,
            "metrics": partial(self._report_metrics, fetch),
            "combine": self._combine,
        }
        try:
            while True:
                name, *arguments = connection.receive()
                if name == "offer":  # the trainer now answers on this connection
                    self._loop.clients.add_process(connection, *arguments)
                    return
                try:
                    answer = "answer", handlers[name](*arguments)
                except (ClientFinishedError, UnsupportedError) as error:
                    answer = "error", error
                except (EOFError, OSError):
                    raise
                except Exception as error:
                    what = f"the ServerApp has failed: {explain_error(error)[0]}"
                    answer = "error", UnsupportedError(what)
                connection.send(answer)
        except (EOFError, OSError):  # the trainer has exited
            connection.close()

    def _add_result(self, client: int, version: int, result: Result) -> None:
        if not result.error:
            self._loop.clients.states[client] = result.state
        self._rounds.add_result(client, version, result)

    def _report_metrics(self, fetch: Callable[[], Arrays], version: int, client: int | None) -> Any:
        self._rounds.advance(version, version, fetch)
        return self._loop.evaluations.report(version, client)

    def _combine(
        self, version: int, counted: list[tuple[int, int]], received: list[Arrays] | None
    ) -> tuple[Arrays | None, Any]:
        """Returns the strategy's next model, or None for no change, and the strategy's state.

        Args:
            version: The version to compute.
            counted: The client and the base version of each update.
            received: Unless the run equals Flower's: weir's model, and then each update's.

        """
        rounds, loop = self._rounds, self._loop
        with rounds.changed:
            if loop.aggregated[0] < version and rounds.version < version:  # a new leader asks again
                if received is not None:
                    each = rounds.settings.versions_per_round
                    rounds.advance((version - 1) // each * each, version - 1, lambda: received[0])
                results = rounds.take_results(counted)
                if rounds.has_loop_ended():
                    return None, loop.aggregated[2]
                if received is None:
                    rounds.close(version, version, None, results)
                else:  # what weir has decoded takes the place of what was sent
                    _replace_arrays(results, counted, received[1:])
                    loop.aggregate_version(version, received[0], results)
            rounds.wait_until(lambda: loop.aggregated[0] >= version or rounds.is_waiting())
            if loop.aggregated[0] < version and not rounds.has_loop_ended():
                raise UnsupportedError(
                    "the ServerApp's loop does not call its strategy to aggregate"
                )
            return loop.aggregated[1] if loop.aggregated[0] == version else None, loop.aggregated[2]


def _replace_arrays(
    results: list[tuple[int, Result]], counted: list[tuple[int, int]], received: list[Arrays]
) -> None:
    by_client = {client: arrays for (client, _), arrays in zip(counted, received, strict=True)}
    for client, result in results:
        for name in list(result.content.array_records) if not result.error else ():
            result.content[name] = ArrayRecord({k: Array(a) for k, a in by_client[client].items()})
