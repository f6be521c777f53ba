"""The command `python -m weir.flower`, which weir starts in the folder of a Flower app."""

from __future__ import annotations

import json
import os
import re
import sys
from importlib import metadata

from weir._protocol.launch import TRAINER, open_channels, start_process
from weir._protocol.notices import UnsupportedError
from weir._protocol.session import Session

_OLDEST_VERSION = (1, 22)
_USAGE = """usage: python -m weir.flower finish RUN_FOLDER

Gives the result of a run to the app's code after training. To start a run: weir sim APP_FOLDER"""


def _check_flower() -> None:
    try:
        version = metadata.version("flwr")
    except metadata.PackageNotFoundError:
        raise UnsupportedError(
            f"Flower is not installed for {sys.executable}: install the app's dependencies"
        ) from None
    if tuple(map(int, re.findall(r"\d+", version)[:2])) < _OLDEST_VERSION:
        raise UnsupportedError(f"flwr {version} is too old: install flwr 1.22 or later")


def _print_plan() -> None:
    """Answers the JSON request on standard input. The app's own output goes to standard error."""
    with os.fdopen(os.dup(1), "w") as answer:
        os.dup2(2, 1)
        from weir.flower.plan import make_live_plan, make_plan
        from weir.flower.project import Project
        from weir.flower.server import LiveServer

        request = json.load(sys.stdin)
        project = Project(request["args"] or {}, request["clients"], int(request.get("seed", 1)))
        server = LiveServer(project) if request.get("live") else None
        plan = make_plan(project) if server is None else make_live_plan(project, server)
        print(json.dumps(plan), file=answer)
    if server is not None:
        server.serve()


def _serve_weir() -> None:
    from weir.flower.link import TURN, yield_turn
    from weir.flower.live import LiveRule, LiveTrainer

    wire, memory = open_channels(start_process(TRAINER))
    wire.receive = yield_turn()(wire.receive)  # type: ignore[method-assign]
    TURN.acquire()
    Session(LiveTrainer(), wire, memory, combine=LiveRule()).run()


def main(words: list[str]) -> None:
    """Runs the role that the command line names.

    Args:
        words: The arguments of the command.

    """
    os.environ.setdefault("FLWR_TELEMETRY_ENABLED", "0")
    _check_flower()
    if words == ["plan"]:
        _print_plan()
    elif len(words) == 2 and words[0] == "finish":
        from weir.flower.finish import finish_app

        finish_app(os.path.abspath(words[1]))
    elif not words and "WEIR_TRAINER" in os.environ:
        _serve_weir()
    else:
        sys.exit(_USAGE)


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except UnsupportedError as error:
        sys.exit(f"weir cannot run this trainer: {error}")
