"""Finds out whether a script will train again, as in a schedule of stages.

The end of a trainer's training blocks until the run is over, so it must be known in advance. A
later stage needs weir's callback. This module therefore reads the statements that have yet to run,
and the script's functions that they call, and follows the callback to a call of `train` or `fit`.
Names are looked up in the running script, so their spelling does not matter.

Where it cannot tell whether a later trainer has the callback, the caller's answer holds. A stage
that is missed fails the run, and the callbacks' option `finish` overrides it.
"""

from __future__ import annotations

import ast
import inspect
import itertools
import linecache
import sys
import traceback
from collections import ChainMap
from collections.abc import Iterator, MutableMapping
from functools import lru_cache, partial
from types import FrameType, FunctionType, MethodType
from typing import Any

import torch

from weir._join.user_code import is_user_module
from weir.joined import Joined

_TRAINING_METHODS = ("train", "fit")
_CALLBACK_MODULES = ("weir.hf", "weir.lightning")
_COMPREHENSIONS = ("<listcomp>", "<setcomp>", "<dictcomp>", "<genexpr>")
_REPEATERS = (ast.For, ast.While, ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp)
_MAX_CALL_DEPTH = 6
_MAX_FOLLOWED_CALLS = 500
_MAX_HOLDER_DEPTH = 4  # a list, its trainers, their handlers, and their lists of callbacks
_MAX_HOLDER_ITEMS = 256

# The value of an expression is the script's own object if that exists already, or one of these.
_HOLDER = object()  # it will hold the callback
_PLAIN = object()  # it will not
_UNKNOWN = object()

Scope = MutableMapping[str, Any]


def will_train_again(trainer: Any, *, if_unsure: bool = False) -> bool:
    """Returns whether the running call of a trainer is repeated, or followed by another stage.

    Args:
        trainer: The trainer whose `train` or `fit` is running.
        if_unsure: The answer if a later call may be a stage, but cannot be followed.

    """
    frames = [frame for frame, _ in traceback.walk_stack(sys._getframe())]
    entries = (i for i, frame in enumerate(frames) if _is_entry(frame, trainer))
    tracer = _Tracer({*_TRAINING_METHODS, *(frame.f_code.co_name for frame in frames)})
    for frame in frames[next(entries, 0) + 1 :]:
        module = frame.f_globals.get("__name__", "")
        if is_user_module(module) and _may_train_again(frame, tracer):
            return True
        if module == "__main__" and frame.f_code.co_name == "<module>":
            break
    # A LightningModule may bring the callback to any trainer.
    own_callbacks = getattr(getattr(trainer, "lightning_module", None), "configure_callbacks", list)
    return if_unsure and (tracer.is_unsure or is_user_module(own_callbacks.__module__))


def _is_entry(frame: FrameType, trainer: Any) -> bool:
    return frame.f_code.co_name in _TRAINING_METHODS and frame.f_locals.get("self") is trainer


def _may_train_again(frame: FrameType, tracer: _Tracer) -> bool:
    if frame.f_code.co_name in _COMPREHENSIONS:
        return True
    position = _find_position(frame)
    path = list(_find_enclosing(_parse_file(frame.f_code.co_filename), position))
    scopes = [i for i, node in enumerate(path) if isinstance(node, ast.FunctionDef | ast.Lambda)]
    path = path[scopes[-1] if scopes else 0 :]
    if any(isinstance(node, _REPEATERS) for node in path):
        return True
    scope = ChainMap({}, frame.f_locals, frame.f_globals)
    tracer.finished_calls, tracer.followed_calls = set(), 0
    statements = [node for node in path[1:] if isinstance(node, ast.stmt)]
    if statements:
        tracer.finished_calls = {
            node
            for node in ast.walk(statements[-1])
            if isinstance(node, ast.Call) and _find_end(node) <= position
        }
        tracer.evaluate(statements[-1], scope)
    for parent, child in reversed(list(itertools.pairwise(path))):
        for statement in _list_later_statements(parent, child):
            tracer.evaluate(statement, scope)
    return tracer.has_found_training


@lru_cache(maxsize=32)
def _parse_file(path: str) -> ast.Module:
    try:
        return ast.parse("".join(linecache.getlines(path)))
    except (SyntaxError, ValueError):  # the file has been edited since
        return ast.parse("")


def _find_position(frame: FrameType) -> tuple[int, int]:
    """Returns the line and column at which the running call ends. Python 3.10 knows no column."""
    if sys.version_info >= (3, 11):
        positions = itertools.islice(frame.f_code.co_positions(), frame.f_lasti // 2, None)
        _, line, _, column = next(positions)
        if line is not None and column is not None:
            return line, column
    calls = ast.walk(_parse_file(frame.f_code.co_filename))
    ends = [_find_end(n) for n in calls if isinstance(n, ast.Call) and n.lineno == frame.f_lineno]
    return max(ends, default=(frame.f_lineno, 1))


def _find_end(node: Any) -> tuple[int, int]:
    return node.end_lineno, node.end_col_offset


def _find_enclosing(node: ast.AST, position: tuple[int, int]) -> Iterator[ast.AST]:
    """Yields a node and its descendants that contain a position, from the outermost."""
    yield node
    for child in ast.iter_child_nodes(node):
        parts: list[Any] = [n for n in ast.walk(child) if hasattr(n, "end_col_offset")]
        if any((n.lineno, n.col_offset) < position <= _find_end(n) for n in parts):
            yield from _find_enclosing(child, position)
            return


def _list_later_statements(parent: ast.AST, child: ast.AST) -> list[ast.stmt]:
    later: list[ast.stmt] = []
    for name, block in ast.iter_fields(parent):
        if isinstance(child, ast.stmt) and isinstance(block, list) and child in block:
            later += block[block.index(child) + 1 :]
            if isinstance(parent, ast.Try) and name != "finalbody":
                later += parent.orelse * (name == "body") + parent.finalbody
    return later


class _Tracer:
    """Follows the callback through statements, without running any code of the script."""

    def __init__(self, running: set[str]) -> None:
        self.has_found_training = self.is_unsure = False
        self._running = running  # the names of the functions that have led to this stage
        self.finished_calls: set[ast.AST] = set()
        self._entered: list[ast.FunctionDef] = []  # the functions whose calls are being followed
        self.followed_calls = 0

    def evaluate(self, node: ast.AST, scope: Scope) -> Any:
        if isinstance(node, ast.Name):
            value = scope.get(node.id, _UNKNOWN)
            self.is_unsure |= _holds_callback(value, depth=0)  # it may be handed over in any way
            return value
        if isinstance(node, ast.Attribute):
            if (name := ast.unparse(node)) in scope:  # a later statement has assigned it
                return scope[name]
            return _read_attribute(self.evaluate(node.value, scope), node.attr)
        if isinstance(node, ast.Call):
            return _UNKNOWN if node in self.finished_calls else self._evaluate_call(node, scope)
        if isinstance(node, ast.FunctionDef):
            scope[node.name] = partial(self._enter, node, scope)
        elif isinstance(node, ast.ImportFrom) and node.module in _CALLBACK_MODULES:
            scope.update({alias.asname or alias.name: _HOLDER for alias in node.names})
        elif isinstance(node, ast.Assign | ast.AnnAssign | ast.NamedExpr) and node.value:
            targets = node.targets if isinstance(node, ast.Assign) else [node.target]
            value = self.evaluate(node.value, scope)
            for target in targets:
                _assign(target, value, scope)
            return value
        elif isinstance(node, ast.For):
            _assign(node.target, _merge([self.evaluate(node.iter, scope)]), scope)
            return _merge([self.evaluate(statement, scope) for statement in node.body])
        else:
            return _merge([self.evaluate(child, scope) for child in ast.iter_child_nodes(node)])
        return _UNKNOWN

    def _evaluate_call(self, call: ast.Call, scope: Scope) -> Any:
        positional = [self.evaluate(argument, scope) for argument in call.args]
        named = {k.arg or "": self.evaluate(k.value, scope) for k in call.keywords}
        arguments = _merge([*positional, *named.values()])
        if isinstance(call.func, ast.Attribute):
            receiver = self.evaluate(call.func.value, scope)
            trains = call.func.attr in _TRAINING_METHODS and _holds_callback(receiver)
            if trains or (call.func.attr == "attach" and isinstance(receiver, Joined)):
                self.has_found_training = True
            if call.func.attr in ("add_callback", "append") and arguments is _HOLDER:
                _assign(call.func.value, _HOLDER, scope)
            callee = _read_attribute(receiver, call.func.attr)
            if receiver is _HOLDER:  # the results of a trainer's methods do not hold it
                return _UNKNOWN
            self.is_unsure |= call.func.attr in self._running and callee is _UNKNOWN
        else:
            callee = self.evaluate(call.func, scope)
        if isinstance(callee, partial | MethodType | FunctionType):
            self.followed_calls += 1
        if self.followed_calls > _MAX_FOLLOWED_CALLS:
            self.is_unsure = True
            return _merge([callee, arguments])
        if isinstance(callee, partial) and callee.func == self._enter:
            return callee(positional, named)
        if isinstance(callee, MethodType):
            positional, callee = [callee.__self__, *positional], callee.__func__
        if isinstance(callee, FunctionType) and (found := _find_definition(callee)):
            return self._enter(*found, positional, named)
        self.is_unsure |= isinstance(call.func, ast.Name) and call.func.id in self._running
        return _HOLDER if _merge([callee, arguments]) is _HOLDER else _construct(callee, named)

    def _enter(
        self, function: ast.FunctionDef, outer: Scope, positional: list[Any], named: dict[str, Any]
    ) -> Any:
        """Returns what a function of the script returns."""
        if function in self._entered or len(self._entered) > _MAX_CALL_DEPTH:
            self.is_unsure |= function.name in self._running
            return _UNKNOWN
        names = [a.arg for a in (*function.args.posonlyargs, *function.args.args)]
        defaults = function.args.defaults
        are_plain = defaults and all(isinstance(d, ast.Constant | ast.Tuple) for d in defaults)
        own = dict.fromkeys(names, _PLAIN if are_plain else _UNKNOWN)
        own |= dict(zip(names, positional, strict=False)) | named
        if function.args.kwarg:
            own[function.args.kwarg.arg] = _merge(list(named.values()))
        scope = ChainMap(own, outer)
        self._entered.append(function)
        values = [self.evaluate(statement, scope) for statement in function.body]
        self._entered.pop()
        return _merge(
            [
                value
                for value, statement in zip(values, function.body, strict=True)
                if any(isinstance(node, ast.Return) for node in ast.walk(statement))
            ]
        )


def _construct(callee: Any, named: dict[str, Any]) -> Any:
    """Returns the result of a call that is not followed. A library's class adds no callback."""
    if isinstance(callee, partial):
        callee, named = callee.func, callee.keywords | named
    is_of_library = inspect.isclass(callee) and not is_user_module(
        getattr(callee.__init__, "__module__", "")
    )
    given = _merge([named.get("callbacks"), named.get("")])
    return _PLAIN if is_of_library and given is _PLAIN else _UNKNOWN


def _find_definition(function: FunctionType) -> tuple[ast.FunctionDef, Scope] | None:
    """Returns the source of one of the script's functions, and the names that it can see."""
    function = inspect.unwrap(function)
    if not (isinstance(function, FunctionType) and is_user_module(function.__module__)):
        return None
    code = function.__code__
    for node in ast.walk(_parse_file(code.co_filename)):
        if not isinstance(node, ast.FunctionDef):
            continue
        if code.co_firstlineno == min([node.lineno, *(d.lineno for d in node.decorator_list)]):
            return node, ChainMap(_read_closure(function), function.__globals__)
    return None


def _read_closure(function: FunctionType) -> dict[str, Any]:
    values = {}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        try:
            values[name] = cell.cell_contents
        except ValueError:  # it has no value yet
            values[name] = _UNKNOWN
    return values


def _assign(target: ast.AST, value: Any, scope: Scope) -> None:
    if isinstance(target, ast.Tuple | ast.List):
        for part in target.elts:
            _assign(part, _merge([value]), scope)
    elif isinstance(target, ast.Name | ast.Attribute):
        scope[ast.unparse(target)] = value


def _read_attribute(owner: Any, name: str) -> Any:
    """Returns an attribute without running a property."""
    if owner is _HOLDER or owner is _UNKNOWN:
        return _UNKNOWN
    if owner is _PLAIN:
        return _PLAIN
    value = inspect.getattr_static(owner, name, _UNKNOWN)
    if isinstance(value, property):
        return _UNKNOWN if is_user_module(getattr(value.fget, "__module__", "")) else _PLAIN
    is_method = isinstance(value, FunctionType) and not (
        inspect.ismodule(owner) or inspect.isclass(owner) or name in getattr(owner, "__dict__", ())
    )
    return MethodType(value, owner) if is_method else value


def _merge(values: list[Any]) -> Any:
    """Returns the value of something that is made of several values."""
    if any(map(_holds_callback, values)):
        return _HOLDER
    return _UNKNOWN if any(value is _UNKNOWN for value in values) else _PLAIN


def _holds_callback(value: Any, depth: int = _MAX_HOLDER_DEPTH) -> bool:
    """Returns whether a value is weir's callback or its class, or a trainer or list with it."""
    kind = value if isinstance(value, type) else type(value)
    if value is _HOLDER or any(
        base.__name__ == "Callback" and base.__module__ in _CALLBACK_MODULES
        for base in kind.__mro__
    ):
        return True
    if depth == 0 or isinstance(value, type | torch.nn.Module):  # a module's train sets its mode
        return False
    if isinstance(value, list | tuple | dict):
        parts = value.values() if isinstance(value, dict) else value
    else:
        names = ("callbacks", "callback_handler")  # of Lightning's trainer, and of transformers'
        parts = [inspect.getattr_static(value, name, None) for name in names]
    return len(parts) <= _MAX_HOLDER_ITEMS and any(
        part is not None and _holds_callback(part, depth - 1) for part in parts
    )
