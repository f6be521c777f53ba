"""Tells a script's own code from that of Python, of libraries and of weir, and reads it."""

from __future__ import annotations

import ast
import functools
import linecache
import os
import sys
import sysconfig
import traceback
from types import FrameType
from typing import Any

_FOLDERS = (sysconfig.get_path("stdlib"), os.path.dirname(os.path.dirname(__file__)))


@functools.cache
def is_script_file(path: str | None) -> bool:
    """Returns whether a file of source code is the user's."""
    if not path or path.startswith(tuple(folder + os.sep for folder in _FOLDERS)):
        return False
    return not {"site-packages", "dist-packages"} & set(path.split(os.sep))


def list_script_frames() -> list[FrameType]:
    """Returns the script's part of the present stack, the innermost frame first."""
    frames = (frame for frame, _ in traceback.walk_stack(sys._getframe()))
    return [frame for frame in frames if is_script_file(frame.f_code.co_filename)]


def list_surroundings(frame: FrameType) -> list[ast.AST]:
    """Returns a frame's module, and the statements around its line, the outermost first."""
    tree = ast.parse("".join(linecache.getlines(frame.f_code.co_filename)))
    statements = (node for node in ast.walk(tree) if isinstance(node, ast.stmt))
    return [tree, *(n for n in statements if n.lineno <= frame.f_lineno <= (n.end_lineno or 0))]


def list_names(*nodes: ast.AST) -> set[str]:
    """Returns the variables and the attributes in some nodes, such as `self` and `self.total`."""
    parts = (part for node in nodes for part in ast.walk(node))
    return {ast.unparse(x) for x in parts if isinstance(x, ast.Name | ast.Attribute)}


def evaluate(expression: str, frame: FrameType) -> Any:
    """Returns the value of an expression in a frame, or None: a later line may assign its names."""
    try:
        return eval(expression, frame.f_globals, dict(frame.f_locals))
    except Exception:
        return None
