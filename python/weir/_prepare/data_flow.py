"""Finds counters in a script's source, and follows them through its assignments."""

from __future__ import annotations

import ast
from collections.abc import Callable, Iterator, Sequence

from weir._prepare.script_code import list_names

_Assignment = ast.Assign | ast.AugAssign | ast.AnnAssign
_Order = ast.Lt | ast.LtE | ast.Gt | ast.GtE


def list_targets(statement: _Assignment) -> set[str]:
    """Returns `a` and `b.c` for `a, b.c = ...`, but not `b`."""
    targets = statement.targets if isinstance(statement, ast.Assign) else [statement.target]
    return {name for target in targets for name in _list_stored(target)}


def _list_stored(node: ast.AST) -> Iterator[str]:
    for part in ast.walk(node):
        if isinstance(part, ast.Name | ast.Attribute) and isinstance(part.ctx, ast.Store):
            yield ast.unparse(part)


def list_assigned(node: ast.AST, besides: _Assignment | None = None) -> set[str]:
    """Returns the variables and the attributes that some code assigns."""
    names = list(_list_stored(node))
    for name in list_targets(besides) if besides else ():
        names.remove(name)
    return set(names)


def list_recurrences(
    body: Sequence[ast.stmt], varying: set[str]
) -> Iterator[tuple[_Assignment, str]]:
    """Yields the statements that compute a variable from itself, and from nothing that varies."""
    for statement in body:
        if isinstance(statement, ast.With):
            yield from list_recurrences(statement.body, varying)
        elif isinstance(statement, ast.If):
            for inner, name in list_recurrences(statement.body + statement.orelse, varying):
                if list_names(statement.test) & varying <= {name}:
                    yield inner, name
        elif isinstance(statement, ast.Assign | ast.AugAssign):
            targets = list_targets(statement)
            if len(targets) == 1 and _list_inputs(statement) & varying == targets:
                yield statement, targets.pop()


def _list_inputs(statement: _Assignment) -> set[str]:
    inputs = list_names(statement.value) if statement.value else set()
    return inputs | list_targets(statement) if isinstance(statement, ast.AugAssign) else inputs


def reaches_end(
    code: ast.AST,
    counter: str,
    is_end: Callable[[ast.AST], bool],
    makes_batch: Callable[[set[str]], bool] = lambda _: False,
) -> bool:
    """Returns whether a counter decides the value of some node, or whether that runs.

    Args:
        code: A loop or a function, which runs again and again.
        counter: The counter's name.
        is_end: Selects those nodes.
        makes_batch: Tells whether some variables hold data, which a counter only selects.

    """
    nodes = [n for n in ast.walk(code) if isinstance(n, _Assignment) or is_end(n)]
    nodes.sort(key=lambda node: getattr(node, "lineno", 0))
    dependent, switched = {counter}, _list_switched(code, counter)
    for node in nodes * 2:  # the end of an iteration may set a weight for the next
        if not isinstance(node, _Assignment):
            if node in switched or list_names(node) & dependent:
                return True
            continue
        inputs, targets = (_list_inputs(node) - _list_indices(node)) & dependent, list_targets(node)
        if node in switched or (inputs and not (inputs == {counter} and makes_batch(targets))):
            dependent |= targets
        else:
            dependent -= targets - {counter}
    return False


def _list_switched(code: ast.AST, counter: str) -> set[ast.AST]:
    """Returns the code that begins or ends at some count, as under `if step > 500`."""
    branches = (node for node in ast.walk(code) if isinstance(node, ast.If))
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
