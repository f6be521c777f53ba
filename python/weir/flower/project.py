"""A Flower app or a project of scripts, with the settings of a run."""

from __future__ import annotations

import contextlib
import importlib
import importlib.util
import os
import pickle
import re
import sys
from collections.abc import Mapping
from functools import reduce
from typing import Any

from flwr.app import Context, Message, RecordDict
from flwr.common.serde import recorddict_from_proto, recorddict_to_proto
from flwr.proto.recorddict_pb2 import RecordDict as ProtoRecordDict

from weir._protocol.notices import UnsupportedError
from weir._protocol.seeds import seed_everything
from weir.flower.scripts import Scripts, imports_torch, refuse_missing_module

if sys.version_info >= (3, 11):
    import tomllib
else:
    import tomli as tomllib  # a dependency of Flower

RUN_ID = 1
SERVER_NODE = 1
FIRST_NODE = 2  # the node ID of client 0

_TREE_LIBRARIES = {"xgboost", "catboost", "lightgbm"}
_SETTINGS: dict[str, Any] = {
    "node_config": {},
    "central_evaluation": True,
    "server": None,
    "client": None,
    # weir derives the others from the app and the policy.
    "rounds": None,
    "versions_per_round": 1,
    "exact": True,
    "metrics": None,
    "live": False,
}


class Project:
    """The Flower app in the working directory."""

    def __init__(
        self, args: Mapping[str, Any], clients: int, seed: int, local_client: int = 0
    ) -> None:
        """Reads pyproject.toml, or finds the scripts.

        Args:
            args: `problem.args`: overrides of the run config, and the adapter's settings in `weir`.
            clients: The number of clients; 0 for the project's own number.
            seed: The run's seed.
            local_client: A client whose data is on this machine.

        """
        overrides = dict(args)
        own = overrides.pop("weir", {})
        if not isinstance(own, dict) or own.keys() - _SETTINGS.keys():
            raise UnsupportedError(
                "problem.args.weir: unknown key; you can set node_config, central_evaluation, "
                "server and client"
            )
        self.settings: dict[str, Any] = _SETTINGS | own
        toml = _read_toml("pyproject.toml")
        flower = toml.get("tool", {}).get("flwr", {})
        self.scripts: Scripts | None = None
        """The scripts of a project that declares no app."""
        self._client_app: Any = None
        if not flower or self.settings["server"]:
            self.scripts = Scripts(self.settings["server"], self.settings["client"])
            toml, flower = {"project": {"dependencies": ["torch"] * imports_torch()}}, {"app": {}}
        else:
            self._components = _read_components(flower)
        requirements = toml.get("project", {}).get("dependencies", [])
        self._libraries = {re.split(r"[^\w]", r.lower())[0] for r in requirements}
        if trees := self._libraries & _TREE_LIBRARIES:
            raise UnsupportedError(
                f"tree models ({min(trees)}) are not supported: weir aggregates arrays of a fixed "
                "shape. Run this app with Flower"
            )
        self.run_config = _override(_flatten(flower["app"].get("config", {})), _flatten(overrides))
        options, source = ({}, "") if self.scripts else _find_simulation_options(flower)
        self.clients: int = clients
        self.clients_source = "clients.count"
        self.suggest_clients(options.get("num-supernodes", 0), f"num-supernodes in {source}")
        self.gpus_per_client = float(options.get("backend.client-resources.num-gpus", 0))
        self.seed, self.local_client = seed, local_client

    def suggest_clients(self, count: int, source: str) -> None:
        """Sets the number of clients, unless it is known.

        Args:
            count: The number, or 0.
            source: Where it comes from, for the user.

        """
        if not self.clients:
            self.clients, self.clients_source = count, source

    def import_libraries(self) -> None:
        """Imports torch if the project uses it, so that a model built in an import is seeded."""
        if os.getcwd() not in sys.path:
            sys.path.insert(0, os.getcwd())
        if "torch" in self._libraries and importlib.util.find_spec("torch"):
            importlib.import_module("torch")

    def load(self, component: str) -> Any:
        """Imports the `serverapp` or the `clientapp`.

        Args:
            component: Its key in pyproject.toml.

        """
        self.import_libraries()
        seed_everything(self.seed)
        module, _, attribute = self._components[component].partition(":")
        try:
            return reduce(getattr, attribute.split("."), importlib.import_module(module))
        except ModuleNotFoundError as error:
            raise refuse_missing_module(component, error) from None

    def has_client_scripts(self) -> bool:
        """Returns whether every client is a script that calls `start_client`."""
        return self.scripts is not None and self._client_app is None

    def set_client_app(self, app: Any) -> None:
        """Notes the ClientApp that a script has passed to a simulation.

        Args:
            app: The ClientApp.

        """
        self._client_app = app

    def pickle_client_app(self) -> bytes | None:
        """Returns a script's ClientApp for the trainers, as Flower sends it to Ray's actors."""
        if self.scripts is None or self._client_app is None:
            return None
        for name in ("cloudpickle", "ray.cloudpickle", "joblib.externals.cloudpickle"):
            with contextlib.suppress(ImportError):
                return bytes(importlib.import_module(name).dumps(self._client_app))
        raise UnsupportedError(
            f"start_simulation needs cloudpickle: {sys.executable} -m pip install cloudpickle"
        )

    def adopt_client_app(self, pickled: bytes | None) -> None:
        """Prepares a trainer process that runs no ServerApp.

        Args:
            pickled: What `pickle_client_app` has returned in the ServerApp's process.

        """
        self.import_libraries()
        set_task_identity()
        if pickled is not None:
            self._client_app = pickle.loads(pickled)

    def open_client(self, client: int) -> Any:
        """Returns the ClientApp of a client. The first call may seed the random generators.

        Args:
            client: Index of the client.

        """
        if self.scripts is not None and self._client_app is None:
            return self.scripts.open_client(client, self.seed)
        self._client_app = self._client_app or self.load("clientapp")
        return self._client_app

    def server_context(self) -> Any:
        """Returns the context of the ServerApp."""
        return Context(RUN_ID, SERVER_NODE, {}, RecordDict(), dict(self.run_config))

    def call_client(self, client: int, message: Any, state: bytes) -> tuple[Any, bytes]:
        """Passes a message to the ClientApp, and returns the reply's content and the new state.

        Args:
            client: Index of the client.
            message: Flower's message.
            state: The client's `context.state`, in Flower's own encoding.

        """
        node_config = {"partition-id": client, "num-partitions": self.clients}
        for key, value in _flatten(self.settings["node_config"]).items():
            is_text = isinstance(value, str)
            node_config[key] = value.replace("{client}", str(client)) if is_text else value
        records = recorddict_from_proto(ProtoRecordDict.FromString(state))
        context = Context(RUN_ID, FIRST_NODE + client, node_config, records, dict(self.run_config))
        reply = self.open_client(client)(message, context)
        if not isinstance(reply, Message):
            raise TypeError(f"the ClientApp returned {type(reply).__name__}: return a Message")
        if reply.has_error():
            raise RuntimeError(f"the ClientApp replied with an error: {reply.error.reason}")
        state = recorddict_to_proto(context.state).SerializeToString(deterministic=True)
        return reply.content, state

    def server_round(self, version: int) -> int:
        """Returns the number of Flower's round that produces a version; 0 for the initial model.

        Args:
            version: The version of the model.

        """
        return -(-version // int(self.settings["versions_per_round"]))


def set_task_identity() -> None:
    """Lets this process create messages. Older versions of Flower need no identity."""
    with contextlib.suppress(ImportError):
        from flwr.supercore.task_identity import TaskIdentity

        TaskIdentity.task_id, TaskIdentity.run_id, TaskIdentity.node_id = 1, RUN_ID, SERVER_NODE


def _read_toml(path: str) -> dict[str, Any]:
    try:
        with open(path, "rb") as file:
            return dict(tomllib.load(file))
    except FileNotFoundError:
        return {}
    except (OSError, tomllib.TOMLDecodeError) as error:
        raise UnsupportedError(f"{path}: {error}") from None


def _read_components(flower: Mapping[str, Any]) -> dict[str, str]:
    try:
        return {k: flower["app"]["components"][k] for k in ("serverapp", "clientapp")}
    except KeyError as key:
        raise UnsupportedError(
            f"pyproject.toml lacks {key}: a Flower app names its serverapp and clientapp in "
            "[tool.flwr.app.components]"
        ) from None


def _find_simulation_options(flower: Mapping[str, Any]) -> tuple[dict[str, Any], str]:
    """Returns the options of the default federation and their file, which Flower may move."""
    federations, source = flower.get("federations"), "pyproject.toml"
    if not federations:
        source = os.path.join(
            os.environ.get("FLWR_HOME") or os.path.expanduser("~/.flwr"), "config.toml"
        )
        federations = _read_toml(source).get("superlink", {})
    return _flatten(federations.get(federations.get("default"), {}).get("options", {})), source


def _flatten(table: Mapping[str, Any], prefix: str = "") -> dict[str, Any]:
    flat: dict[str, Any] = {}
    for key, value in table.items():
        is_table = isinstance(value, dict)
        flat |= _flatten(value, f"{prefix}{key}.") if is_table else {prefix + key: value}
    return flat


def _override(defaults: dict[str, Any], overrides: dict[str, Any]) -> dict[str, Any]:
    for key, value in overrides.items():
        if key not in defaults:
            raise UnsupportedError(
                f"problem.args.{key}: unknown key; the app's run config has "
                f"{', '.join(defaults) or 'no keys'}"
            )
        if not isinstance(value, bool | int | float | str):
            raise UnsupportedError(f"problem.args.{key}: must be a number, a text, true or false")
    return defaults | overrides
