"""The connection of a trainer or a rule to the run's live ServerApp."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple

from weir.flower.channel import Channel
from weir.flower.replies import Arrays, ReplyReader

_ADDRESS_VARIABLE = "WEIR_FLOWER_SERVER"

TURN = threading.Lock()
"""Held by the thread that may run the app's code and use the random generators."""


class ServerDescription(NamedTuple):
    """What a trainer needs in place of a ServerApp of its own."""

    initial: Arrays
    reader: ReplyReader
    is_weighted_mean: bool
    is_exact: bool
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
        self._connection: Channel | None = None

    def ask(self, *request: Any, fetch: Callable[[], Arrays] | None = None) -> Any:
        """Returns the answer to a request, or raises `ServerLostError`.

        Args:
            *request: The request's name and arguments.
            fetch: Returns the model, if the ServerApp turns out to need it.

        """
        if not self._address:
            raise ServerLostError
        try:
            connection = self._connection = self._connection or Channel.connect_to(self._address)
            with yield_turn():
                connection.send(request)
                kind, answer = connection.receive()
                if kind == "fetch" and fetch is not None:
                    connection.send(fetch())
                    kind, answer = connection.receive()
        except (EOFError, OSError):  # weir warns of it
            self._address = None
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
        connection = Channel.connect_to(self._address or "")
        connection.send(("offer", client))
        connection.receive()  # from now on the ServerApp counts on this process

        def serve() -> None:
            model = None
            try:
                while True:
                    number, instruction, new, state = connection.receive()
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
