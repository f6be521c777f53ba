"""Passes the live ServerApp's messages to ClientApps, without copying the model for each."""

from __future__ import annotations

import pickle
import threading
import traceback
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

from flwr.app import ArrayRecord, Error, Message, RecordDict

from weir._protocol.connection import explain_error
from weir._protocol.notices import UnsupportedError
from weir._protocol.seeds import seed_everything
from weir.flower.channel import Channel
from weir.flower.project import FIRST_NODE, Project
from weir.flower.rounds import Result
from weir.flower.scripts import keep_process_state

_CLIENT_APP_ERROR = 2  # Flower's code for an exception in a ClientApp


class Instruction(NamedTuple):
    """A message to a client, without the global model, which its receiver has."""

    message_type: str
    group: str
    content: bytes
    model_records: dict[str, list[str]]
    """The records that hold the model, with their names for its arrays."""

    def to_message(self, client: int, model: list[Any]) -> Any:
        """Returns the message.

        Args:
            client: Index of its receiver.
            model: The global model, as Flower's arrays.

        """
        content = pickle.loads(self.content)
        for name, keys in self.model_records.items():
            content[name] = ArrayRecord(dict(zip(keys, model, strict=True)))
        return Message(content, FIRST_NODE + client, self.message_type, group_id=self.group)


def to_instructions(messages: list[Any], model: list[Any]) -> dict[int, Instruction]:
    """Returns messages by client.

    Args:
        messages: Flower's messages.
        model: The arrays to leave out. They are recognised by their identity.

    """
    instructions: dict[int, Instruction] = {}
    encoded: dict[int, tuple[bytes, dict[str, list[str]]]] = {}  # clients often share one content
    for message in messages:
        about, content = message.metadata, message.content
        if id(content) not in encoded:
            records = {
                name: list(record)
                for name, record in content.array_records.items()
                if model and [id(a.data) for a in record.values()] == [id(a.data) for a in model]
            }
            rest = {n: ArrayRecord() if n in records else r for n, r in content.items()}
            encoded[id(content)] = pickle.dumps(RecordDict(rest)), records
        client = about.dst_node_id - FIRST_NODE
        if client in instructions:
            raise UnsupportedError("the ServerApp sends a client several messages at once")
        instructions[client] = Instruction(
            about.message_type, about.group_id, *encoded[id(content)]
        )
    return instructions


def run_instruction(
    project: Project, client: int, message: Any, state: bytes, seed: int | None = None
) -> Result:
    """Has a ClientApp answer a message outside a round of training. An error is a reply too.

    Args:
        project: The app.
        client: Index of the client.
        message: Flower's message.
        state: The client's encoded `context.state`.
        seed: The seed for the random generators, or None to leave them.

    """
    try:
        project.open_client(client)
        if seed is not None:
            seed_everything(seed)
        content, state = project.call_client(client, message, state)
        return Result(content, state=state)
    except Exception as error:
        if "function registered" not in str(error):  # the app has no evaluation, as is common
            traceback.print_exception(error)
        return Result(None, explain_error(error)[0], state)


def to_reply(client: int, result: Result, about: Any) -> Any:
    """Returns a client's result as Flower's message, in reply to one with the metadata `about`."""
    kind, group = (about.message_type, about.group_id) if about else ("train", "")
    request = Message(RecordDict(), FIRST_NODE + client, kind, group_id=group)
    content = Error(_CLIENT_APP_ERROR, result.error) if result.error else result.content
    return Message(content, reply_to=request)


class _Process:
    """A trainer process that runs instructions between weir's requests."""

    def __init__(self, connection: Channel, client: int | None) -> None:
        self.connection, self.client = connection, client
        self.model: list[Any] | None = None  # the model that it has


class Clients:
    """The clients' states, and the processes that can evaluate."""

    def __init__(self, project: Project, states: dict[int, bytes], keeps_changes: bool) -> None:
        """Starts without a process.

        Args:
            project: The app.
            states: Where the clients' encoded `context.state` is kept.
            keeps_changes: Whether training continues from the state that an evaluation leaves.

        """
        self._project, self._keeps_changes = project, keeps_changes
        self._processes: list[_Process] = []
        self._registration = threading.Lock()
        self._lock = threading.Lock()  # a ServerApp may call clients from several threads
        self.states = states
        self.changed_states: dict[int, bytes] = {}
        """The states that evaluations have left since the clients' last counted rounds."""
        self.has_lost_changes = False

    def add_process(self, connection: Channel, client: int | None) -> None:
        """Adds a trainer process.

        Args:
            connection: The connection on which it takes instructions.
            client: Its only client, or None if it runs any.

        """
        with self._registration:  # the acknowledgement precedes every instruction
            connection.send(None)
            self._processes.append(_Process(connection, client))

    def call_all(self, messages: list[Any], model: list[Any]) -> list[tuple[int, Result]]:
        """Returns the replies to messages by client. Those that no trainer takes are run here.

        Args:
            messages: Flower's messages.
            model: The global model, as Flower's arrays.

        """
        instructions, results = to_instructions(messages, model), dict[int, Result]()
        shared = deque(sorted(instructions))

        def run_in(process: _Process) -> None:
            own = shared if process.client is None else deque({process.client} & {*instructions})
            try:
                while own:
                    client = own.popleft()
                    new = None if process.model is model else model
                    process.model = model
                    process.connection.send(
                        (client, instructions[client], new, self._find_state(client))
                    )
                    results[client] = process.connection.receive()
            except IndexError:  # another process has taken the last one
                pass
            except (EOFError, OSError):
                with self._registration:
                    self._processes.remove(process)

        with self._lock:
            with self._registration:
                processes = list(self._processes)
            with ThreadPoolExecutor(max(1, len(processes))) as threads:
                list(threads.map(run_in, processes))
            for client in sorted(instructions.keys() - results.keys()):
                message = instructions[client].to_message(client, model)
                project, state = self._project, self._find_state(client)
                with keep_process_state():
                    results[client] = run_instruction(project, client, message, state, project.seed)
            for client, result in results.items():
                self._keep_state(client, result.state)
        return sorted(results.items(), key=lambda pair: pair[0])

    def _find_state(self, client: int) -> bytes:
        return self.states.get(client, b"")

    def _keep_state(self, client: int, state: bytes) -> None:
        if state != self._find_state(client):
            self.has_lost_changes |= not self._keeps_changes
            if self._keeps_changes:
                self.states[client] = self.changed_states[client] = state
