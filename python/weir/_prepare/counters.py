"""Stops a script whose loss follows a count of its own steps, of which a machine takes only some.

A *counter* is a number that each iteration advances without regard to its batch, as in `step += 1`
or `temperature *= 0.999`, and that lasts beyond an epoch. A running mean of the loss is none.
"""

from __future__ import annotations

import ast
import os
from functools import partial
from types import FrameType
from typing import Any

from weir._prepare.data_flow import list_assigned, list_recurrences, list_targets, reaches_end
from weir._prepare.module_counters import ModuleCounters
from weir._prepare.script_code import evaluate, list_names, list_script_frames, list_surroundings
from weir._protocol.checks import check
from weir._protocol.notices import UnsupportedError

_Loop = ast.For | ast.While


class Counters:
    """Looks for counters in a script's first steps."""

    def __init__(self, model: Any) -> None:
        self._of_modules, self._has_read_loop = ModuleCounters(model), False

    def check_step(self) -> None:
        """Runs within each step of the optimiser."""
        if not self._has_read_loop:
            self._has_read_loop = True
            check_counters()
        self._of_modules.check_step()


def check_counters() -> None:
    """Runs within a step of the optimiser, and refuses a counter on which the loss depends."""
    if found := _find_counter_of_loss():
        place, name = found
        raise UnsupportedError(
            f"weir.prepare: {place} advances {name} in each step, and the loss depends on it. A "
            f"machine takes only some of the steps, so {name} would lag: compute it from "
            "loader.step, the number of the present step, with the loader from prepare"
        )


@check
def _find_counter_of_loss() -> tuple[str, str] | None:
    frames = list_script_frames()
    for depth, frame in enumerate(frames):
        around = list_surroundings(frame)
        loops = [node for node in around if isinstance(node, _Loop)]
        if not (
            with_backward := [loop for loop in loops if any(map(_is_backward, ast.walk(loop)))]
        ):
            continue
        # Whatever the loop over the epochs assigns starts again in each of them.
        repeated: ast.AST = loops[0]
        if any(map(_is_in_loop, frames[depth + 1 :])):
            repeated = [n for n in around if isinstance(n, ast.Module | ast.FunctionDef)][-1]
        loop = with_backward[-1]
        for statement, name in list_recurrences(loop.body, list_assigned(loop)):
            if name in list_assigned(repeated, besides=statement) or _is_own(around[0], name):
                continue
            is_number = type(evaluate(name, frame)) in (int, float)
            if is_number and reaches_end(loop, name, _is_backward, partial(_makes_batch, frame)):
                file = os.path.basename(frame.f_code.co_filename)
                return f"line {statement.lineno} of {file}", name
    return None


def _is_backward(node: ast.AST) -> bool:
    return isinstance(node, ast.Call) and getattr(node.func, "attr", "") == "backward"


def _is_in_loop(frame: FrameType) -> bool:
    return any(isinstance(node, _Loop) for node in list_surroundings(frame))


def _is_own(module: ast.AST, name: str) -> bool:
    """Returns whether a counter starts from the machine's number, as a place in its data does."""
    assignments = (node for node in ast.walk(module) if isinstance(node, ast.Assign))
    return any(name in list_targets(n) and "weir.machine" in list_names(n) for n in assignments)


def _makes_batch(frame: FrameType, names: set[str]) -> bool:
    """Tells `batch = read_batch(start)` from a weight or a loss, which is a single number."""
    values = (evaluate(name, frame) for name in names)
    return not any(isinstance(x, int | float) or getattr(x, "shape", None) == () for x in values)
