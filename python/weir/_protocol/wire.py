"""Messages between a trainer and weir: trainer/PROTOCOL.md, "Channels"."""

from __future__ import annotations

import json
import os
import socket
import weakref
from typing import Any

from weir._protocol.loaded_modules import ModuleList

_encode = json.JSONEncoder(separators=(",", ":"), allow_nan=False).encode
_decode = json.JSONDecoder().raw_decode  # json.loads takes twice as long, for bytes and white space


_LARGE_BYTES = 1 << 16  # size in bytes above which a copy costs more than a system call


class Wire:
    """A stream socket that carries messages. Each is a length, JSON, and a client's state."""

    def __init__(self, connection: socket.socket) -> None:
        """Wraps a socket.

        Args:
            connection: A connected stream socket.

        """
        self._socket = connection
        self._modules = ModuleList()
        self._unread = bytearray()
        _open_wires.add(self)

    def send(self, state: bytes = b"", **message: Any) -> None:
        """Sends a message, followed by a state.

        If weir has disconnected, the next `receive` reports it.

        Args:
            state: The encoded state; may be empty.
            **message: The fields of the message.

        """
        if state:
            message["state"] = len(state)
        self.write(_encode(message), state)

    def write(self, text: str, state: bytes = b"") -> None:
        """Sends a message that is already encoded as JSON.

        Args:
            text: The JSON text.
            state: The encoded state; may be empty.

        """
        self._modules.append_new()  # before the reply, after which weir may end the run
        data = text.encode()
        head = len(data).to_bytes(4, "little") + data
        try:
            if len(state) < _LARGE_BYTES:
                self._socket.sendall(head + state)
            else:  # without a copy
                self._socket.sendall(head)
                self._socket.sendall(state)
        except (BrokenPipeError, ConnectionResetError):
            pass

    def receive(self) -> tuple[dict[str, Any], bytearray]:
        """Returns the next message and the state that follows it.

        The end of the socket is the message `stop`.
        """
        try:
            size = int.from_bytes(self._read(4), "little")
            message = _decode(self._read(size).decode())[0]
            state = message.get("state")
            return message, self._read(state) if state else bytearray()
        except (EOFError, ConnectionResetError):
            return {"op": "stop", "reason": "weir has gone"}, bytearray()

    def _read(self, size: int) -> bytearray:
        if size >= _LARGE_BYTES:
            return self._read_large(size)
        while len(self._unread) < size:
            more = self._socket.recv(1 << 16)
            if not more:
                raise EOFError
            self._unread += more
        data = self._unread[:size]
        del self._unread[:size]
        return data

    def _read_large(self, size: int) -> bytearray:
        """Reads into the memory that the caller gets."""
        data = bytearray(size)
        at = min(size, len(self._unread))
        data[:at] = self._unread[:at]
        del self._unread[:at]
        rest = memoryview(data)
        while at < size:
            more = self._socket.recv_into(rest[at:])
            if not more:
                raise EOFError
            at += more
        return data

    def close(self) -> None:
        """Closes the socket. A second call does nothing."""
        _open_wires.discard(self)
        self._socket.close()


_open_wires: weakref.WeakSet[Wire] = weakref.WeakSet()


def _close_all() -> None:
    for wire in list(_open_wires):
        wire.close()


# A forked child, such as a DataLoader's worker, would keep the socket open after the trainer's
# death, and weir would wait for an answer.
if hasattr(os, "register_at_fork"):  # Windows has no fork, and still reads runs
    os.register_at_fork(after_in_child=_close_all)
