"""The grid that a ServerApp gets in place of Flower's."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterable
from types import SimpleNamespace
from typing import Any, NoReturn

from flwr.serverapp import Grid

from weir._protocol.notices import UnsupportedError
from weir.flower.project import (
    FIRST_NODE,
    RUN_ID,
    Project,
)

DEFAULT_CLIENTS = 2  # as in Flower's simulation
DEFAULT_SOURCE = "the default, since Flower's settings have no num-supernodes: set clients.count"
_MAX_POLLS = 3  # code that waits for more nodes asks for them about once a second


class NodeGrid(Grid):
    """A grid that lists the run's clients. Only a live ServerApp's loop can send messages."""

    def __init__(self, project: Project) -> None:
        """Creates the grid.

        Args:
            project: The app.

        """
        self._project = project
        self._polls, self._asked_at = 0, 0.0
        self.deliver: Callable[[Iterable[Any]], list[Any]] | None = None

    @property
    def run(self) -> Any:
        """The run's ID."""
        return SimpleNamespace(run_id=RUN_ID)

    def get_node_ids(self) -> list[int]:
        """Returns the node ID of every client."""
        self._project.suggest_clients(DEFAULT_CLIENTS, DEFAULT_SOURCE)
        clients, now = self._project.clients, time.monotonic()
        caller = sys._getframe(1).f_code
        is_waiting = "sleep" in caller.co_names and now - self._asked_at > 0.5
        self._polls, self._asked_at = self._polls + is_waiting, now
        if self._polls > _MAX_POLLS:
            raise UnsupportedError(
                f"the app waits for more than {clients} nodes: raise clients.count"
            )
        return list(range(FIRST_NODE, FIRST_NODE + clients))

    def send_and_receive(self, messages: Iterable[Any] = (), *_: Any, **__: Any) -> list[Any]:
        """Returns the replies to messages, or refuses those that are sent without a strategy.

        Args:
            messages: The messages.

        """
        if self.deliver is None:
            self.push_messages(messages)
        self._polls = 0
        return self.deliver(messages)

    def push_messages(self, messages: Iterable[Any] = (), *_: Any, **__: Any) -> NoReturn:
        """Refuses messages.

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

    def _refuse(self, *_: Any, **__: Any) -> NoReturn:
        self.push_messages()

    create_message = pull_messages = set_run = _refuse
