"""A Flower app as its pyproject.toml describes it, with the settings of a run."""

from __future__ import annotations

import importlib
import importlib.util
import os
import re
import sys
from collections.abc import Mapping
from functools import cached_property, reduce
from typing import Any

from flwr.app import Context, Message, RecordDict

from weir.notices import UnsupportedError
from weir.seeds import seed_everything

if sys.version_info >= (3, 11):
    import tomllib
else:
    import tomli as tomllib  # a dependency of Flower

RUN_ID = 1
SERVER_NODE = 1
FIRST_NODE = 2  # the node ID of client 0

_TREE_LIBRARIES = {"xgboost", "catboost", "lightgbm"}
_SETTINGS = {
    "node_config": {},
    "central_evaluation": True,
    # weir derives the others from the app and the policy.
    "rounds": None,
    "versions_per_round": 1,
    "exact": True,
    "metrics": None,
}


class Project:
    """The Flower app in the working directory."""

    def __init__(
        self, args: Mapping[str, Any], clients: int, seed: int, local_client: int = 0
    ) -> None:
        """Reads pyproject.toml.

        Args:
            args: `problem.args`: overrides of the run config, and the adapter's settings in `weir`.
            clients: The number of clients; 0 for the number in pyproject.toml, if it has one.
            seed: The run's seed.
            local_client: A client whose data is on this machine.

        """
        try:
            with open("pyproject.toml", "rb") as file:
                toml = tomllib.load(file)
            flower = toml["tool"]["flwr"]
            self._components = {
                k: flower["app"]["components"][k] for k in ("serverapp", "clientapp")
            }
        except (OSError, tomllib.TOMLDecodeError) as error:
            raise UnsupportedError(f"pyproject.toml: {error}") from None
        except KeyError as key:
            raise UnsupportedError(
                f"pyproject.toml lacks {key}: a Flower app names its serverapp and clientapp in "
                "[tool.flwr.app.components]"
            ) from None
        requirements = toml.get("project", {}).get("dependencies", [])
        self._libraries = {re.split(r"[^\w]", r.lower())[0] for r in requirements}
        if trees := self._libraries & _TREE_LIBRARIES:
            raise UnsupportedError(
                f"tree models ({min(trees)}) are not supported: weir aggregates arrays of a fixed "
                "shape. Run this app with Flower"
            )
        overrides = dict(args)
        own = overrides.pop("weir", {})
        if not isinstance(own, dict) or own.keys() - _SETTINGS.keys():
            raise UnsupportedError(
                "problem.args.weir: unknown key; you can set node_config and central_evaluation"
            )
        self.settings: dict[str, Any] = _SETTINGS | own
        self.run_config = _override(_flatten(flower["app"].get("config", {})), _flatten(overrides))
        federations = flower.get("federations", {})
        options = federations.get(federations.get("default"), {}).get("options", {})
        self.clients: int = clients or options.get("num-supernodes", 0)
        self.seed, self.local_client = seed, local_client

    def load(self, component: str) -> Any:
        """Imports the `serverapp` or the `clientapp`.

        Args:
            component: Its key in pyproject.toml.

        """
        if os.getcwd() not in sys.path:
            sys.path.insert(0, os.getcwd())
        if "torch" in self._libraries and importlib.util.find_spec("torch"):
            importlib.import_module("torch")  # so that a model built during the import is seeded
        seed_everything(self.seed)
        module, _, attribute = self._components[component].partition(":")
        try:
            return reduce(getattr, attribute.split("."), importlib.import_module(module))
        except ModuleNotFoundError as error:
            raise UnsupportedError(
                f"the {component} needs the module {error.name}: install the app's dependencies "
                f"for {sys.executable}"
            ) from None

    @cached_property
    def client_app(self) -> Any:
        """The ClientApp."""
        return self.load("clientapp")

    def server_context(self) -> Any:
        """Returns the context of the ServerApp."""
        return Context(RUN_ID, SERVER_NODE, {}, RecordDict(), dict(self.run_config))

    def call_client(self, client: int, message: Any, state: Any) -> tuple[Any, Any]:
        """Passes a message to the ClientApp, and returns the reply's content and the new state.

        Args:
            client: Index of the client.
            message: Flower's message.
            state: The client's `context.state`.

        """
        node_config = {"partition-id": client, "num-partitions": self.clients}
        for key, value in _flatten(self.settings["node_config"]).items():
            is_text = isinstance(value, str)
            node_config[key] = value.replace("{client}", str(client)) if is_text else value
        context = Context(RUN_ID, FIRST_NODE + client, node_config, state, dict(self.run_config))
        reply = self.client_app(message, context)
        if not isinstance(reply, Message):
            raise TypeError(f"the ClientApp returned {type(reply).__name__}: return a Message")
        if reply.has_error():
            raise RuntimeError(f"the ClientApp replied with an error: {reply.error.reason}")
        return reply.content, context.state

    def server_round(self, version: int) -> int:
        """Returns the number of Flower's round that produces a version; 0 for the initial model.

        Args:
            version: The version of the model.

        """
        return -(-version // int(self.settings["versions_per_round"]))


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
