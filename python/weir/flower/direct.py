"""Runs the strategies that a ServerApp starts after its first, when weir's run has ended."""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterable
from typing import Any

from weir.flower.clients import run_instruction, to_reply
from weir.flower.project import FIRST_NODE, Project


class DirectLoop:
    """Has the ClientApps answer in the ServerApp's process, one after the other."""

    def __init__(self, project: Project, states: dict[int, bytes]) -> None:
        """Prepares the loop.

        Args:
            project: The app.
            states: The clients' encoded `context.state`, which the loop updates.

        """
        self._project, self._states = project, states

    def deliver(self, messages: Iterable[Any]) -> list[Any]:
        """Returns the replies to messages.

        Args:
            messages: Flower's messages.

        """
        replies = []
        for message in sorted(messages, key=lambda m: m.metadata.dst_node_id):
            client = message.metadata.dst_node_id - FIRST_NODE
            message.content = copy.deepcopy(message.content)  # the messages may share it
            result = run_instruction(self._project, client, message, self._states.get(client, b""))
            self._states[client] = result.state
            replies.append(to_reply(client, result, message.metadata))
        return replies

    def evaluate_centrally(self, evaluate: Callable[..., Any], *args: Any, **named: Any) -> Any:
        """Calls the app's evaluation function."""
        return evaluate(*args, **named)
