"""Guesses from the names in a script whether it will train again, where `stages` cannot tell."""

from __future__ import annotations

import ast
import linecache
import sys
import sysconfig
from types import FrameType

_LOOPS = (ast.For, ast.While)
_SCOPES = (ast.FunctionDef, ast.Module)


def will_train_again() -> bool:
    """Returns whether a running call of the script is in a loop, or is followed by its like."""
    libraries = tuple(sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib"))
    running: set[str] = set()
    frame: FrameType | None = sys._getframe()
    while frame is not None:
        code, module = frame.f_code, frame.f_globals.get("__name__", "")
        is_library = code.co_filename.startswith(libraries) or module.split(".")[0] == "weir"
        if module == "__main__" or not is_library:
            source = "".join(linecache.getlines(code.co_filename))
            if is_repeated(source, frame.f_lineno, running):
                return True
        if module == "__main__" and code.co_name == "<module>":
            break
        running.add(code.co_name)
        frame = frame.f_back
    return False


def is_repeated(source: str, line: int, running: set[str]) -> bool:
    """Returns whether a function or module may repeat a call.

    Args:
        source: The text of the module.
        line: The line of the call.
        running: The names of the functions that the call has entered.

    """
    try:
        statement: ast.AST = ast.parse(source)
    except (SyntaxError, ValueError):
        return False
    later: list[ast.AST] = []
    node: ast.AST | None = statement
    is_in_loop = False
    while node is not None:
        if isinstance(node, _SCOPES):
            later, is_in_loop = [], False
        statement, is_in_loop, node = node, is_in_loop or isinstance(node, _LOOPS), None
        for _, block in ast.iter_fields(statement):
            for i, child in enumerate(block if isinstance(block, list) else ()):
                is_statement = isinstance(child, ast.stmt)
                if is_statement and child.lineno <= line <= (child.end_lineno or 0):
                    node, later = child, later + block[i + 1 :]
    current = [
        callee for callee in _list_callees([statement]) if _strip_receiver(callee) in running
    ]
    return bool(current) and (
        is_in_loop or any(_is_alike(a, b) for a in current for b in _list_callees(later))
    )


def _list_callees(nodes: list[ast.AST]) -> list[str]:
    executed = (node for node in nodes if not isinstance(node, ast.FunctionDef | ast.ClassDef))
    return [ast.unparse(n.func) for x in executed for n in ast.walk(x) if isinstance(n, ast.Call)]


def _strip_receiver(callee: str) -> str:
    return callee.rpartition(".")[2]


def _is_alike(callee: str, other: str) -> bool:
    """Tells another trainer's `train` or `fit` from that of a module or an estimator."""
    return callee == other or (
        _strip_receiver(callee) == _strip_receiver(other) and "trainer" in other.lower()
    )
