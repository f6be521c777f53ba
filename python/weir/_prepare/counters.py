"""Stops a script whose loss follows a count of its own steps, of which a machine takes only some.

A *counter* is a number that each iteration advances without regard to its batch, as in `step += 1`
or `temperature *= 0.999`, and that lasts beyond an epoch. A running mean of the loss is none.
"""

from __future__ import annotations

import ast
import os
from collections.abc import Iterator, Sequence
from types import FrameType

from weir._prepare.script_code import evaluate, list_names, list_script_frames, list_surroundings
from weir._protocol.checks import check
from weir._protocol.notices import UnsupportedError

_Assignment = ast.Assign | ast.AugAssign | ast.AnnAssign
_Loop = ast.For | ast.While
_Order = ast.Lt | ast.LtE | ast.Gt | ast.GtE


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
        for statement, name in _list_recurrences(loop.body, _list_assigned(loop)):
            if name in _list_assigned(repeated, besides=statement) or _is_own(around[0], name):
                continue
            if type(evaluate(name, frame)) in (int, float) and _reaches_loss(loop, name, frame):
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
    return any(name in _list_targets(n) and "weir.machine" in list_names(n) for n in assignments)


def _list_targets(statement: _Assignment) -> set[str]:
    """Returns `a` and `b.c` for `a, b.c = ...`, but not `b`."""
    targets = statement.targets if isinstance(statement, ast.Assign) else [statement.target]
    return {name for target in targets for name in _list_stored(target)}


def _list_stored(node: ast.AST) -> Iterator[str]:
    for part in ast.walk(node):
        if isinstance(part, ast.Name | ast.Attribute) and isinstance(part.ctx, ast.Store):
            yield ast.unparse(part)


def _list_assigned(node: ast.AST, besides: _Assignment | None = None) -> set[str]:
    names = list(_list_stored(node))
    for name in _list_targets(besides) if besides else ():
        names.remove(name)
    return set(names)


def _list_recurrences(
    body: Sequence[ast.stmt], varying: set[str]
) -> Iterator[tuple[_Assignment, str]]:
    """Yields the statements that compute a variable from itself, and from nothing that varies."""
    for statement in body:
        if isinstance(statement, ast.With):
            yield from _list_recurrences(statement.body, varying)
        elif isinstance(statement, ast.If):
            for inner, name in _list_recurrences(statement.body + statement.orelse, varying):
                if list_names(statement.test) & varying <= {name}:
                    yield inner, name
        elif isinstance(statement, ast.Assign | ast.AugAssign):
            targets = _list_targets(statement)
            if len(targets) == 1 and _list_inputs(statement) & varying == targets:
                yield statement, targets.pop()


def _list_inputs(statement: _Assignment) -> set[str]:
    inputs = list_names(statement.value) if statement.value else set()
    return inputs | _list_targets(statement) if isinstance(statement, ast.AugAssign) else inputs


def _reaches_loss(loop: _Loop, counter: str, frame: FrameType) -> bool:
    """Follows a counter through the loop's assignments, to what its `backward` is called on."""
    nodes = [n for n in ast.walk(loop) if isinstance(n, _Assignment) or _is_backward(n)]
    nodes.sort(key=lambda node: getattr(node, "lineno", 0))
    dependent, switched = {counter}, _list_switched(loop, counter)
    for node in nodes * 2:  # the end of an iteration may set a weight for the next
        if not isinstance(node, _Assignment):
            if node in switched or list_names(node) & dependent:
                return True
            continue
        inputs = (_list_inputs(node) - _list_indices(node)) & dependent
        if node in switched or (inputs and not (inputs == {counter} and _makes_batch(node, frame))):
            dependent |= _list_targets(node)
        else:
            dependent -= _list_targets(node) - {counter}
    return False


def _list_switched(loop: _Loop, counter: str) -> set[ast.AST]:
    """Returns the code that begins or ends at some count, as under `if step > 500`."""
    branches = (node for node in ast.walk(loop) if isinstance(node, ast.If))
    switches = (b for b in branches if any(_is_threshold(n, counter) for n in ast.walk(b.test)))
    return {node for switch in switches for node in ast.walk(switch)}


def _is_threshold(node: ast.AST, counter: str) -> bool:
    """`step > 0` is none: it sets the first step apart, which every machine has."""
    if not isinstance(node, ast.Compare) or not isinstance(node.ops[0], _Order):
        return False
    sides = {ast.unparse(side) for side in (node.left, *node.comparators)}
    return counter in sides and not sides <= {counter, "0", "1"}


def _list_indices(node: ast.AST) -> set[str]:
    """A counter in `data[start : start + size]` selects a batch, and weighs nothing."""
    return list_names(*(part.slice for part in ast.walk(node) if isinstance(part, ast.Subscript)))


def _makes_batch(statement: _Assignment, frame: FrameType) -> bool:
    """Tells `batch = read_batch(start)` from a weight or a loss, which is a single number."""
    values = (evaluate(name, frame) for name in _list_targets(statement))
    return not any(isinstance(x, int | float) or getattr(x, "shape", None) == () for x in values)
