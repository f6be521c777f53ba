"""The connection of a trainer or a rule to the run's live ServerApp."""

from __future__ import annotations

import os
import pickle
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from multiprocessing.connection import Client, Connection
from typing import Any, NamedTuple

from weir.flower.metrics import warn_once
from weir.flower.strategies import Arrays, ReplyReader

_ADDRESS_VARIABLE = "WEIR_FLOWER_SERVER"

TURN = threading.Lock()
"""Held by the thread that may run the app's code and use the random generators."""


class ServerDescription(NamedTuple):
    """What a trainer needs in place of a ServerApp of its own."""

    initial: Arrays
    reader: ReplyReader
    is_weighted_mean: bool
    needs_arrays: bool
    client_app: bytes | None
    """The pickled ClientApp of a script that starts a simulation."""
    path: list[str]
    folder: str


class ServerLostError(Exception):
    """The run has no live ServerApp, or no longer."""


class Link:
    """Asks the live ServerApp."""

    def __init__(self) -> None:
        self._address = os.environ.get(_ADDRESS_VARIABLE)
        self._connection: Connection | None = None

    def ask(self, *request: Any, fetch: Callable[[], Arrays] | None = None) -> Any:
        """Returns the answer to a request, or raises `ServerLostError`.

        Args:
            *request: The request's name and arguments.
            fetch: Returns the model, if the ServerApp turns out to need it.

        """
        if not self._address:
            raise ServerLostError
        try:
            connection = self._connection = self._connection or Client(self._address, "AF_UNIX")
            with yield_turn():
                connection.send_bytes(pickle.dumps(request, pickle.HIGHEST_PROTOCOL))
                kind, answer = connection.recv()
                if kind == "fetch" and fetch is not None:
                    connection.send_bytes(pickle.dumps(fetch(), pickle.HIGHEST_PROTOCOL))
                    kind, answer = connection.recv()
        except (EOFError, OSError):
            self._address = None
            warn_once(
                "the ServerApp's process has died. The run goes on with copies of it, which have the "
                "strategy's saved attributes, but not what its evaluations have left"
            )
            raise ServerLostError from None
        if kind == "error":
            raise answer
        return answer

    def offer_process(self, client: int | None, run: Callable[..., Any]) -> None:
        """Runs the ServerApp's other messages on a thread, whenever this process waits.

        Args:
            client: The only client that this process runs, or None.
            run: Returns the result for a client, an instruction, the model and the client's state.

        """
        connection = Client(self._address or "", "AF_UNIX")
        connection.send(("offer", client))
        connection.recv()  # from now on the ServerApp counts on this process

        def serve() -> None:
            model = None
            try:
                while True:
                    number, instruction, new, state = connection.recv()
                    model = new or model
                    with TURN:
                        result = run(number, instruction, model, state)
                    connection.send(result)
            except (EOFError, OSError):
                connection.close()

        threading.Thread(target=serve, daemon=True).start()


@contextmanager
def yield_turn() -> Iterator[None]:
    """Lets the other thread run the app's code while the main thread waits."""
    TURN.release()
    try:
        yield
    finally:
        TURN.acquire()
