"""A connection between two processes of one run on one machine."""

from __future__ import annotations

import contextlib
import pickle
import socket
from typing import Any


class Channel:
    """Sends Python values. Unlike `multiprocessing`, it makes no copies of large arrays.

    The socket is in a folder that only the run's user can enter, so its peers are trusted.
    """

    def __init__(self, connected: socket.socket) -> None:
        """Takes over a socket.

        Args:
            connected: The socket.

        """
        with connected:  # the files keep it open
            self._reader, self._writer = connected.makefile("rb"), connected.makefile("wb")

    @classmethod
    def connect_to(cls, address: str) -> Channel:
        """Returns a channel to a Unix socket.

        Args:
            address: Its path.

        """
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(address)
            return cls(connection)

    def send(self, value: Any) -> None:
        """Sends a value.

        Args:
            value: The value.

        """
        pickle.dump(value, self._writer, pickle.HIGHEST_PROTOCOL)
        self._writer.flush()

    def receive(self) -> Any:
        """Returns the next value, or raises `EOFError` if the peer has exited."""
        try:
            return pickle.load(self._reader)
        except pickle.UnpicklingError as error:  # it has died while it was sending
            raise EOFError from error

    def close(self) -> None:
        """Closes the socket."""
        self._reader.close()
        with contextlib.suppress(OSError):  # the peer may be gone
            self._writer.close()
