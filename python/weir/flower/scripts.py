"""Flower projects without an app: scripts that start a simulation, or a server and its clients."""

from __future__ import annotations

import inspect
import os
import queue
import random
import re
import runpy
import signal
import sys
import threading
import traceback
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import flwr.client
import numpy as np
from flwr.clientapp import ClientApp

from weir._protocol.connection import explain_error
from weir._protocol.notices import UnsupportedError
from weir._protocol.seeds import seed_everything

_SERVER_CALL = re.compile(r"^[^#\n]*\b(start_simulation|run_simulation|start_server)\(", re.M)
_CLIENT_CALL = re.compile(r"^[^#\n]*\bstart_(numpy_)?client\(", re.M)
_NUMBER_OPTION = re.compile(
    r"""add_argument\(\s*(?:["']-\w["'],\s*)?["']"""
    r"""(--(?:(?:partition|client|node)[-_]?(?:id|idx|index|number)|partition|client|c?id))["']"""
)
_NUMBER_ARGUMENT = re.compile(
    r"""int\(sys\.argv\[1\]\)|add_argument\(\s*["'](?:(?:partition|client|node)_?|c)?id["']"""
)
_MAIN_NAMES = ("main.py", "sim.py", "simulation.py", "server.py", "client.py")
_SET_SIGNAL_HANDLER = signal.signal


class Scripts:
    """The command lines of a project's server and clients."""

    def __init__(self, server: Sequence[Any] | None, client: Sequence[Any] | None) -> None:
        """Finds the scripts that the settings do not name.

        Args:
            server: The server's script and its arguments.
            client: The same for a client. `{client}` becomes its number.

        """
        self.server = _read_command("server", server) or [_choose_script("server", _SERVER_CALL)]
        self._client = _read_command("client", client)
        self._held: dict[int, HeldClient] = {}
        self._folder = os.getcwd()  # a script may change it

    def list_clients(self) -> list[list[str]]:
        """Returns the command of every client that has a script of its own, or else one for all."""
        if self._client:
            return [self._client]
        found = _find_scripts(_CLIENT_CALL, self._folder)
        if len(found) > 1 and len({re.sub(r"\d+", "", name) for name in found}) == 1:
            return [[name] for name in sorted(found, key=lambda name: (len(name), name))]
        script = _choose_script("client", _CLIENT_CALL, self._folder)
        if script == self.server[0]:
            raise UnsupportedError(
                f"{script} starts both server and clients, and weir needs a command for each: "
                'set problem.args.weir.client, as in [client.py, --id, "{client}"]'
            )
        text = Path(self._folder, script).read_text("utf-8", "replace")
        if option := _NUMBER_OPTION.search(text):
            return [[script, option[1], "{client}"]]
        return [[script, "{client}"] if _NUMBER_ARGUMENT.search(text) else [script]]

    def open_client(self, client: int, seed: int) -> Any:
        """Returns the ClientApp of a client's script, which starts at the first call.

        Args:
            client: Index of the client.
            seed: The run's seed.

        """
        if client not in self._held:
            commands = self.list_clients()
            script, *words = commands[client % len(commands)]
            words = [word.replace("{client}", str(client)) for word in words]
            command = [os.path.join(self._folder, script), *words]
            self._held[client] = HeldClient(command, seed + client)
        return self._held[client].app

    def release_clients(self) -> None:
        """Lets the clients' scripts run the code after `start_client`."""
        for held in self._held.values():
            held.release()


class HeldClient:
    """A client's script that waits in `start_client`."""

    def __init__(self, command: list[str], seed: int) -> None:
        """Runs the script until it starts its client.

        Args:
            command: The script and its arguments.
            seed: The seed for its random generators.

        """
        self._events: queue.Queue[Any] = queue.Queue()
        self._is_released = threading.Event()

        def start_client(*_: Any, client: Any = None, client_fn: Any = None, **__: Any) -> None:
            client = client or next((a for a in _ if hasattr(a, "to_client")), None)
            self._events.put(wrap_client_fn(client_fn or (lambda context: client)))
            self._is_released.wait()

        flwr.client.start_client = flwr.client.start_numpy_client = start_client
        threading.Thread(target=self._run_script, args=(command, seed), daemon=True).start()
        self.app = self._events.get()
        if not isinstance(self.app, ClientApp):
            raise _explain_early_end(command, self.app) from self.app

    def release(self) -> None:
        """Returns from `start_client`, and waits for the script to end."""
        self._is_released.set()
        if (error := self._events.get()) is not None:
            raise error

    def _run_script(self, command: list[str], seed: int) -> None:
        try:
            run_script(command, seed)
            self._events.put(None)
        except BaseException as error:
            self._events.put(error)


def _explain_early_end(command: list[str], error: BaseException | None) -> UnsupportedError:
    if isinstance(error, ModuleNotFoundError):
        return refuse_missing_module("client", error)
    name = " ".join([os.path.basename(command[0]), *command[1:]])
    if error is None or isinstance(error, SystemExit) or _has_failed_on_argv(error):
        return UnsupportedError(
            f"{name} has ended before start_client ({error!r}): give its arguments, as in "
            'problem.args.weir.client: [client.py, --id, "{client}"]'
        )
    return UnsupportedError(f"{name} has failed before start_client: {explain_error(error)[0]}")


def _has_failed_on_argv(error: BaseException) -> bool:
    return "argv" in (traceback.extract_tb(error.__traceback__)[-1].line or "")


def refuse_missing_module(role: str, error: ModuleNotFoundError) -> UnsupportedError:
    """Returns the error for a part of the project that lacks a dependency.

    Args:
        role: The part.
        error: Python's error.

    """
    return UnsupportedError(
        f"the {role} needs the module {error.name}: install the app's dependencies "
        f"for {sys.executable}"
    )


def run_script(command: list[str], seed: int) -> None:
    """Runs a script as `python` would.

    Args:
        command: The script and its arguments.
        seed: The seed for its random generators.

    """
    sys.argv = list(command)
    sys.path.insert(0, os.path.dirname(os.path.abspath(command[0])))
    seed_everything(seed)
    signal.signal = _set_signal_handler  # type: ignore[assignment]
    try:
        runpy.run_path(os.path.abspath(command[0]), run_name="__main__")
    except SystemExit as status:
        if status.code not in (None, 0):
            raise


def _set_signal_handler(number: Any, handler: Any, /) -> Any:
    """Ignores a script's handlers: Python refuses them on its thread, and weir ends the run."""
    if threading.current_thread() is threading.main_thread():
        return _SET_SIGNAL_HANDLER(number, handler)
    return signal.getsignal(number)


@contextmanager
def keep_process_state() -> Iterator[None]:
    """Undoes what a client does to the ServerApp's process, in which it runs by exception."""
    torch = sys.modules.get("torch")
    generators = random.getstate(), np.random.get_state(), torch and torch.get_rng_state()
    streams, folder = (sys.argv, sys.stdout, sys.stderr), os.getcwd()
    try:
        yield
    finally:
        sys.argv, sys.stdout, sys.stderr = streams
        os.chdir(folder)
        random.setstate(generators[0])
        np.random.set_state(generators[1])
        if torch:
            torch.set_rng_state(generators[2])


def wrap_client_fn(client_fn: Callable[[Any], Any]) -> Any:
    """Returns a ClientApp for a `client_fn`, also for one that takes the client's number as a text.

    Args:
        client_fn: The project's function.

    """
    first = next(iter(inspect.signature(client_fn).parameters.values()))
    takes_context = first.name in ("context", "ctx") or "Context" in str(first.annotation)

    def make_client(context: Any) -> Any:
        number = str(context.node_config["partition-id"])
        return client_fn(context if takes_context else number).to_client()

    return ClientApp(client_fn=make_client)


def imports_torch() -> bool:
    """Returns whether a script of the project imports torch."""
    return bool(_find_scripts(re.compile(r"^(import|from) torch\b", re.M), "."))


def _read_command(role: str, words: Sequence[Any] | None) -> list[str]:
    if words is not None and not (isinstance(words, list) and os.path.isfile(str([*words, ""][0]))):
        raise UnsupportedError(
            f"problem.args.weir.{role}: must be a script of the project with its arguments, such "
            f"as [{role}.py, --epochs, 2]"
        )
    return [str(word) for word in words or ()]


def _find_scripts(pattern: re.Pattern[str], folder: str) -> list[str]:
    """Returns the scripts that match, in the folder or else in its subfolders."""
    for names in ("*.py", "[!.]*/*.py", "src/*/*.py"):
        paths = [p for p in sorted(Path(folder).glob(names)) if p.is_file()]
        found = [p for p in paths if pattern.search(p.read_text("utf-8", "replace"))]
        if found:
            return [str(p.relative_to(folder)) for p in found]
    return []


def _choose_script(role: str, call: re.Pattern[str], folder: str = ".") -> str:
    found = _find_scripts(call, folder)
    usual = [name for name in found if os.path.basename(name) in _MAIN_NAMES]
    if len(found) == 1 or len(usual) == 1:
        return (usual or found)[0]
    what = f"several scripts start a Flower {role} ({', '.join(found[:4])})"
    raise UnsupportedError(
        f"{what if found else f'no script starts a Flower {role}'}: name it, as in "
        f"--set problem.args.weir.{role}=[{(found or [f'{role}.py'])[0]}]"
    )
