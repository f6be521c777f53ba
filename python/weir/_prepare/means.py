"""Keeps a script's mean over an epoch right, although its sum has only this machine's batches."""

from __future__ import annotations

import ast
import contextlib
import dis
import itertools
from collections.abc import Iterator, Mapping, Sized
from types import FrameType
from typing import Any

import torch

from weir._prepare.script_code import evaluate, list_names, list_script_frames, list_surroundings
from weir._protocol.checks import check
from weir._protocol.notices import UnsupportedError

_PLAIN_NODES = (ast.Name, ast.Attribute, ast.Subscript, ast.Constant, ast.Load)


def count_samples(batch: Any, loader: Any) -> int:
    """Returns the samples of a batch. Its tensors may have another first dimension."""
    sizes, usual = list(_list_sizes(batch)), getattr(loader, "batch_size", None)
    if not usual or not isinstance(getattr(loader, "dataset", None), Sized):
        return usual or next(iter(sizes), 1)
    rest = len(loader.dataset) % usual
    return int(rest if rest in sizes and usual not in sizes else usual)


def _list_sizes(batch: Any) -> Iterator[int]:
    if isinstance(batch, torch.Tensor):
        yield from () if batch.is_nested else batch.shape[:1]
    elif isinstance(batch, Mapping | list | tuple):
        for part in itertools.islice(batch.values() if isinstance(batch, Mapping) else batch, 8):
            yield from _list_sizes(part)


def divides_by_length(frame: FrameType) -> bool:
    """Returns whether a frame is reading the attribute in `total / len(loader.dataset)`."""
    if not torch.is_grad_enabled():  # a validation may weigh a prior by the size of all data
        return False
    later = (i for i in dis.get_instructions(frame.f_code) if i.offset > frame.f_lasti)
    calls = 0
    for instruction in later:
        if instruction.opname.startswith("CALL"):
            calls += 1
        elif instruction.opname != "PRECALL":
            is_division = "TRUE_DIVIDE" in instruction.opname or instruction.argrepr in ("/", "/=")
            return is_division and calls > 0 and "len" in frame.f_code.co_names
    return False


def check_divisors(loader: Any, taken: tuple[int, int]) -> None:
    """Runs when a loop over the batches ends, and refuses a sum that the next lines misdivide.

    Args:
        loader: The script's DataLoader.
        taken: The batches and the samples that this machine has had in the loop.

    """
    if found := _find_wrong_divisor(loader, taken):
        place, divisor, remedy = found
        raise UnsupportedError(
            f"weir.prepare: {place} divides a sum of this machine's batches by {divisor}, which "
            f"counts the whole epoch: divide by {remedy} there, with the loader from prepare"
        )


@check
def _find_wrong_divisor(loader: Any, taken: tuple[int, int]) -> tuple[str, str, str] | None:
    frame = next(iter(list_script_frames()), None)
    if frame is None:
        return None
    remedies = {len(loader): "len(loader)"}
    remedies.pop(getattr(loader, "batch_size", None) or 0, None)  # a script may divide by that too
    with contextlib.suppress(AttributeError, TypeError):
        remedies[len(loader.dataset)] = "len(loader.dataset)"
    for divisor in _list_divisors(frame):
        text = ast.unparse(divisor)
        # As a divisor, the prepared loader has this machine's lengths.
        inverse = evaluate(f"1 / {text}", frame)
        value = round(1 / inverse, 6) if isinstance(inverse, float) and inverse else None
        if value is not None and value in remedies and value not in taken:
            place = f"line {divisor.lineno} of {frame.f_code.co_filename.rpartition('/')[2]}"
            return place, text, remedies[int(value)]
    return None


def _list_divisors(frame: FrameType) -> Iterator[ast.expr]:
    """Yields what follows a frame's loop as the first divisor of a variable that the loop sums."""
    around = list_surroundings(frame)
    if not (loops := [n for n in around if isinstance(n, ast.For)]):
        return
    scope = [n for n in around if isinstance(n, ast.Module | ast.FunctionDef)][-1]
    additions = (n for n in ast.walk(loops[-1]) if isinstance(n, ast.AugAssign))
    sums = {ast.unparse(n.target) for n in additions if isinstance(n.op, ast.Add)}
    counts, end = set(sums), loops[-1].end_lineno or 0
    kinds = ast.BinOp | ast.AugAssign | ast.Assign
    later = [n for n in ast.walk(scope) if isinstance(n, kinds) and n.lineno > end]
    # Within a line, an assignment follows its division.
    for node in sorted(later, key=lambda n: (n.lineno, isinstance(n, ast.Assign))):
        if isinstance(node, ast.Assign):
            sums -= list_names(*node.targets)
        elif isinstance(node.op, ast.Div):
            is_binary = isinstance(node, ast.BinOp)
            total, divisor = (node.left, node.right) if is_binary else (node.target, node.value)  # type: ignore[union-attr]
            if sums & list_names(total) and _is_plain(divisor, counts):
                yield divisor
            sums -= list_names(total)


def _is_plain(divisor: ast.expr, counts: set[str]) -> bool:
    """Returns whether a divisor only reads variables and lengths, which the loop does not count."""
    nodes = list(ast.walk(divisor))
    calls = [ast.unparse(n.func) for n in nodes if isinstance(n, ast.Call)]
    is_plain = all(isinstance(n, (*_PLAIN_NODES, ast.Call)) for n in nodes)
    is_variable = not isinstance(divisor, ast.Constant) and not counts & list_names(divisor)
    return is_plain and is_variable and set(calls) <= {"len", "float"}
