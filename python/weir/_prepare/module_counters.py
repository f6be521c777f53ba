"""Stops a script whose model counts its own steps, and computes its result from that count."""

from __future__ import annotations

import ast
import inspect
import linecache
import os
from collections.abc import Iterator
from typing import Any

import torch

from weir._prepare.data_flow import list_assigned, list_recurrences, list_targets, reaches_end
from weir._prepare.script_code import is_script_file, list_names, list_script_frames
from weir._protocol.checks import check
from weir._protocol.notices import UnsupportedError

_WATCHED_STEPS = 3  # between two steps, the count of epochs may change too

_Numbers = dict[tuple[Any, str], float]


class ModuleCounters:
    """Finds the numbers of the script's modules that change in each step, and reads their code."""

    def __init__(self, model: Any) -> None:
        self._model, self._steps = model, 0
        self._changing: _Numbers | None = None

    def check_step(self) -> None:
        """Runs within each step of the optimiser."""
        self._steps += 1
        if self._steps <= _WATCHED_STEPS and (found := self._find_counter()):
            place, name = found
            raise UnsupportedError(
                f"weir.prepare: {place} advances self.{name} in each step, and the module's result "
                "depends on it. A machine takes only some of the steps, so it would lag: set it in "
                f"each iteration, as in `module.{name} = loader.step`, with the loader from prepare"
            )

    @check
    def _find_counter(self) -> tuple[str, str] | None:
        numbers, earlier = dict(_list_numbers(self._model)), self._changing
        if earlier is not None:
            numbers = {
                key: value for key, value in numbers.items() if earlier.get(key, value) != value
            }
        self._changing = numbers
        if self._steps == _WATCHED_STEPS:
            for module, name in numbers:
                if place := _locate_counter(module, name):
                    return place, name
        return None


def _list_numbers(model: Any) -> Iterator[tuple[tuple[Any, str], float]]:
    for module in model.modules():
        if any(_list_methods(module)):
            for name, value in (vars(module) | dict(module.named_buffers(recurse=False))).items():
                is_tensor = isinstance(value, torch.Tensor) and value.numel() == 1
                if type(value) in (int, float) or (is_tensor and not value.requires_grad):
                    yield (module, name), float(value)


def _list_methods(module: Any) -> Iterator[Any]:
    """Yields the code of those methods that the script's own files define."""
    for base in type(module).__mro__:
        if not base.__module__.startswith(("torch.", "builtins")):
            for value in vars(base).values():
                code = inspect.isfunction(value) and getattr(
                    inspect.unwrap(value), "__code__", None
                )
                if code and is_script_file(code.co_filename):
                    yield code


def _locate_counter(module: Any, name: str) -> str | None:
    """Returns the line that advances an attribute, if a method's result follows it."""
    counter, codes = f"self.{name}", list(_list_methods(module))
    files = {code.co_filename for code in (*codes, *(f.f_code for f in list_script_frames()))}
    trees = {file: ast.parse("".join(linecache.getlines(file))) for file in files}
    if sum(_count_changes(tree, name) for tree in trees.values()) != 1:
        return None  # the script sets it, or starts it again
    for code in codes:
        for method in ast.walk(trees[code.co_filename]):
            if not isinstance(method, ast.FunctionDef) or method.name != code.co_name:
                continue
            if (
                not code.co_firstlineno
                <= method.lineno
                <= code.co_firstlineno + len(method.decorator_list)
            ):
                continue
            _Specialiser(module, counter).visit(method)
            varying = list_assigned(method) | {arg.arg for arg in method.args.args[1:]}
            for statement, advanced in list_recurrences(method.body, varying):
                is_counter = advanced == counter and not _keeps_statistics(method, counter)
                if is_counter and reaches_end(method, counter, _is_result):
                    return f"line {statement.lineno} of {os.path.basename(code.co_filename)}"
    return None


def _count_changes(node: ast.AST, name: str) -> int:
    """Counts the places outside constructors that change an attribute of that name."""
    if isinstance(node, ast.FunctionDef) and node.name == "__init__":
        return 0
    is_stored = (
        isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store) and node.attr == name
    )
    is_change = is_stored or _name_changed_in_place(node).endswith(f".{name}")
    return is_change + sum(_count_changes(child, name) for child in ast.iter_child_nodes(node))


def _name_changed_in_place(node: ast.AST) -> str:
    """Returns `a.b` for `a.b.fill_` and `a.b.data.fill_`, and otherwise no text."""
    if isinstance(node, ast.Attribute) and node.attr.endswith("_") and "__" not in node.attr:
        return ast.unparse(node.value).removesuffix(".data")
    return ""


def _keeps_statistics(method: ast.FunctionDef, counter: str) -> bool:
    """A running mean needs the number of its own terms, which is this machine's count."""
    updated = {_name_changed_in_place(node) for node in ast.walk(method)}
    for node in ast.walk(method):
        if isinstance(node, ast.AugAssign):
            updated |= list_targets(node)
        elif isinstance(node, ast.Assign):
            updated |= list_targets(node) & list_names(node.value)
    return any(name.startswith("self.") for name in updated - {counter})


def _is_result(node: ast.AST) -> bool:
    return isinstance(node, ast.Return)


class _Specialiser(ast.NodeTransformer):
    """Removes the branches that a module's settings rule out, and a count that it only reports."""

    def __init__(self, module: Any, counter: str) -> None:
        self._module, self._counter = module, counter

    def visit_If(self, node: ast.If) -> Any:
        self.generic_visit(node)
        settings = {
            f"self.{name}"
            for name, value in vars(self._module).items()
            if isinstance(value, bool | str)
        }
        if not list_names(node.test) <= settings | {"self"}:
            return node
        return node.body if eval(ast.unparse(node.test), {"self": self._module}) else node.orelse

    def visit_Dict(self, node: ast.Dict) -> Any:
        node.values = [value for value in node.values if ast.unparse(value) != self._counter]
        node.keys = node.keys[: len(node.values)]
        return node

    def visit_Tuple(self, node: ast.Tuple) -> Any:
        node.elts = [value for value in node.elts if ast.unparse(value) != self._counter]
        return node
