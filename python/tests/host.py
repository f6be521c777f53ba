"""Tests whether a trainer, in any language, keeps to trainer/PROTOCOL.md.

python tests/host.py COMMAND...      for example: python tests/host.py python train.py
"""

from __future__ import annotations

import fcntl
import json
import mmap
import os
import socket
import sys
import tempfile
from typing import Any

import numpy as np

LOCAL = {"lr": 0.1, "batch": 16, "epochs": 1}


class Host:
    """The host's end of the channels."""

    def __init__(
        self,
        connection: socket.socket,
        memory: int,
        clients: int = 3,
        args: dict[str, Any] | None = None,
        rules: int = 5,
    ):
        self.reader, self.connection = connection.makefile("rb"), connection
        self.state = b""  # of the last answer
        self.slots: list[Any] = []
        self.hello = self.receive("hello")
        self.streams = self.hello["vectors"] == "stream"
        self.send(
            op="welcome",
            run="test",
            kind="sim",
            seed="18446744073709551615",
            clients=clients,
            args=args or {},
            local=LOCAL,
            rules=rules,
        )
        self.model = self.receive("describe")
        assert all(t["name"] for t in self.model["tensors"]), "tensors need names"
        dtype = np.dtype(f"<f{self.model['float'] // 8}")
        room = -(-self.model["dim"] * dtype.itemsize // 4096) * 4096
        os.ftruncate(memory, 2 * room + 2)
        shared = mmap.mmap(memory, 2 * room + 2)
        self.cancel = np.frombuffer(shared, np.uint8, 2, 2 * room)
        self.slots = [np.frombuffer(shared, dtype, self.model["dim"], at) for at in (0, room)]
        if self.streams:
            self.send(op="memory", bytes=0, slots=[0, 0])
        else:
            self.send(
                op="memory", bytes=2 * room + 2, slots=[0, room], cancel=[2 * room, 2 * room + 1]
            )

    def send(self, state: bytes = b"", **message: Any) -> None:
        text = json.dumps(message | {"state": len(state)}).encode()
        vector = b""
        if message["op"] in ("work", "evaluate") and self.streams:
            vector = self.slots[message["slot"]].tobytes()
        self.connection.sendall(len(text).to_bytes(4, "little") + text + vector + state)

    def receive(self, op: str) -> dict[str, Any]:
        size = int.from_bytes(self.reader.read(4), "little")
        assert size, f"the trainer ended before it sent {op}"
        message: dict[str, Any] = json.loads(self.reader.read(size))
        if message["op"] in ("started", "done") and self.streams:
            self.reader.readinto(self.slots[message["slot"]])
        self.state = self.reader.read(message.get("state", 0))
        assert message["op"] == op, f"expected {op}, got {message.get('traceback', message)}"
        return message

    def work(self, client: int, slot: int = 0, state: bytes = b"", number: int = 1) -> None:
        self.send(
            state,
            op="work",
            slot=slot,
            client=client,
            round=number,
            version=0,
            seed=str(2**63 + client),
            epochs=0,
        )


def check(host: Host) -> None:
    """Speaks every message of the protocol."""
    first, second = host.slots
    host.send(op="start", slot=0)
    host.receive("started")
    start = first.copy()
    between = np.ones(len(start), bool)
    for tensor in host.model["tensors"]:
        between[tensor["at"] : tensor["at"] + int(np.prod(tensor["shape"]))] = False
    second[:] = start

    # The message for the second slot is there before the first is answered.
    host.work(client=0, slot=0)
    host.work(client=1, slot=1)
    for _ in range(2):
        answer = host.receive("done")
        assert answer["samples"] > 0 and answer["loss"] is not None, answer
        kept = host.state if answer["slot"] == 0 else kept  # noqa: F821
    trained = first.copy()
    assert not np.array_equal(trained, start), "a round leaves the model as it was"
    assert not trained[between].any(), "numbers between the tensors are not 0"

    for slot, vector in enumerate(host.slots):  # a round repeated after others, in either slot
        vector[:] = start
        host.work(client=0, slot=slot)
        host.receive("done")
        assert np.array_equal(vector, trained), (
            "the same round gives another model when it is repeated"
        )
        assert host.state == kept, "the same round gives another state when it is repeated"

    host.work(client=0, state=kept, number=2)
    host.receive("done")
    trained = first.copy()
    host.send(op="evaluate", slot=0)
    metrics = host.receive("measured")["metrics"]
    assert metrics.keys() == {m["name"] for m in host.model["metrics"]}, metrics
    assert np.array_equal(first, trained), "evaluate changed the model"
    host.send(op="start", slot=1)
    host.receive("started")
    assert np.array_equal(second, start), "the initial model is another one after training"
    host.send(op="stop", reason="tested")


def spawn(command: list[str]) -> tuple[int, socket.socket, int]:
    """Starts a trainer with the channels as its descriptors 3 and 4."""
    ours, theirs = socket.socketpair()
    with tempfile.TemporaryFile() as file:
        memory = os.dup(file.fileno())
    high = [fcntl.fcntl(fd, fcntl.F_DUPFD_CLOEXEC, 10) for fd in (theirs.fileno(), memory)]
    theirs.close()
    actions = [(os.POSIX_SPAWN_DUP2, fd, number) for number, fd in enumerate(high, 3)]
    pid = os.posix_spawnp(
        command[0], command, os.environ | {"WEIR_TRAINER": "1"}, file_actions=actions
    )
    for fd in high:
        os.close(fd)
    return pid, ours, memory


if __name__ == "__main__":
    process, end, shared = spawn(sys.argv[1:])
    check(Host(end, shared))
    status = os.waitstatus_to_exitcode(os.waitpid(process, 0)[1])
    sys.exit(f"the trainer ended with status {status} after stop" if status else None)
