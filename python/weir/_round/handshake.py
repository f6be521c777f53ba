"""Opens a script's connection to weir, for `join` and `prepare` alike."""

from __future__ import annotations

from weir._protocol import semantics
from weir._protocol.connection import Connection
from weir._protocol.launch import Launch, read_welcome
from weir._round.ending import Ending
from weir._round.exits import ExitHandler
from weir._round.job import Job


class Handshake:
    """A process that weir has welcomed. From here on, weir learns of its errors and its exit."""

    def __init__(
        self, connection: Connection, launch: Launch, exit_handler: type[ExitHandler] = ExitHandler
    ) -> None:
        """Waits for the message `welcome`, and exits if weir has ended the run meanwhile."""
        is_connected = connection.wire is not None
        self.connection = connection
        self.ending = ending = Ending()
        self.job = Job(launch, is_connected, lambda: ending.is_over)
        self.exit_handler = exit_handler(connection, self.job, ending)
        self.welcome = connection.receive()[0] if is_connected else read_welcome()
        if self.welcome["op"] == "stop":
            ending.is_over = True
            raise SystemExit
        self.rules = semantics.read_rules(self.welcome)
