"""Generates docs/python-api.md from the docstrings of the package, without importing it.

Run `python python/tools/api_reference.py` after changing a public docstring or signature.
"""

from __future__ import annotations

import ast
import inspect
import itertools
import re
from collections.abc import Iterator
from pathlib import Path

PACKAGE = Path(__file__).resolve().parents[1] / "weir"
PAGE = PACKAGE.parents[1] / "docs" / "python-api.md"

# Public modules that `import weir` does not load. All their public definitions are documented.
SUBMODULES = ("hf", "jax", "lightning", "testing")
# Users get instances of these classes from weir, so their constructors are left out.
CREATED_BY_WEIR = ("Joined", "Loader", "Updates")
MAX_SIGNATURE_COLUMNS = 100

INTRODUCTION = """\
# Python API reference

This page lists the public classes and functions of the package `weir`. For an introduction, read
[Train a PyTorch model](train-pytorch.md) or the [Python guide](../python/README.md). The
[glossary](glossary.md) defines weir's terms, such as *version* (a global model).

The page is generated from the docstrings: `python python/tools/api_reference.py`."""

Definition = ast.ClassDef | ast.FunctionDef


def parse_module(name: str) -> list[ast.stmt]:
    """Returns the top-level statements of a module of the package."""
    return ast.parse((PACKAGE / f"{name}.py").read_text("utf-8")).body


def find_definition(module: str, name: str) -> Definition | str:
    """Returns the definition of a name, following imports. An alias or a value has a text."""
    for node, following in itertools.pairwise([*parse_module(module), ast.Pass()]):
        match node:
            case ast.ClassDef() | ast.FunctionDef() if node.name == name:
                return node
            case ast.Assign(targets=[ast.Name(id=alias)], value=ast.Name(id=to)) if alias == name:
                return f"Another name for `{to}`."
            case ast.AnnAssign(target=ast.Name(id=value)) if value == name:
                assert isinstance(following, ast.Expr), f"{name} needs a docstring"
                return str(ast.literal_eval(following.value)).strip()
            case ast.ImportFrom(module=str(source)):
                for imported in node.names:
                    if (imported.asname or imported.name) == name:
                        return find_definition(source.removeprefix("weir."), imported.name)
    raise LookupError(f"weir/{module}.py defines no class or function {name}")


def public_definitions() -> Iterator[tuple[str, Definition | str]]:
    """Yields the qualified name and the definition of everything that the page documents."""
    for node in parse_module("__init__"):
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__":
            for name in ast.literal_eval(node.value):
                yield f"weir.{name}", find_definition("__init__", name)
    for module in SUBMODULES:
        for node in parse_module(module):
            if isinstance(node, Definition) and not node.name.startswith("_"):
                yield f"weir.{module}.{node.name}", node


def format_parameter(arg: ast.arg, default: ast.expr | None = None, prefix: str = "") -> str:
    """Returns a parameter with its annotation and default value."""
    return prefix + ast.unparse(arg) + (f" = {ast.unparse(default)}" if default else "")


def format_signature(name: str, function: ast.FunctionDef) -> str:
    """Returns a code block with the signature of a function, without `self` or `cls`."""
    args = function.args
    positional = args.posonlyargs + args.args
    defaults = [None] * (len(positional) - len(args.defaults)) + args.defaults
    parameters = [
        format_parameter(arg, default)
        for arg, default in zip(positional, defaults, strict=True)
        if arg.arg not in ("self", "cls")
    ]
    if args.vararg:
        parameters.append(format_parameter(args.vararg, prefix="*"))
    elif args.kwonlyargs:
        parameters.append("*")
    parameters += map(format_parameter, args.kwonlyargs, args.kw_defaults)
    if args.kwarg:
        parameters.append(format_parameter(args.kwarg, prefix="**"))
    result = ""
    if function.returns and not function.name.startswith("__"):
        result = f" -> {ast.unparse(function.returns)}"
    text = f"{name}({', '.join(parameters)}){result}"
    if len(text) > MAX_SIGNATURE_COLUMNS:
        text = f"{name}(\n" + "".join(f"    {p},\n" for p in parameters) + f"){result}"
    return f"```python\n{text}\n```"


def format_docstring(node: Definition) -> str:
    """Returns a docstring as Markdown. Sections such as `Args:` become lists."""
    lines: list[str] = []
    section = ""
    for line in (ast.get_docstring(node) or "").splitlines():
        if line in ("Args:", "Returns:", "Yields:", "Raises:"):
            section = line
            lines += [line, ""]
        elif section in ("Returns:", "Yields:") and line.startswith(" "):  # prose, not items
            lines.append(line.strip())
        elif section and line.startswith(" " * 5):  # continues an item
            lines.append(f"  {line.strip()}")
        elif section and line.startswith(" "):
            lines.append("* " + re.sub(r"^([*\w]+):", r"`\1`:", line.strip()))
        else:
            section = ""
            lines.append(line)
    return "\n".join(lines)


def class_members(node: ast.ClassDef) -> list[ast.stmt]:
    """Returns the body of a class, preceded by the bodies of its private base classes."""
    bases = {base.id for base in node.bases if isinstance(base, ast.Name) and base.id[0] == "_"}
    inherited = [
        member
        for path in (sorted(PACKAGE.glob("*.py")) if bases else [])
        for base in parse_module(path.stem)
        if isinstance(base, ast.ClassDef) and base.name in bases
        for member in base.body
    ]
    return inherited + node.body


def attribute_rows(members: list[ast.stmt]) -> Iterator[str]:
    """Yields a table row for each public attribute or property that has a docstring."""
    for member, following in zip(members, [*members[1:], None], strict=True):
        match member, following:
            case (
                ast.AnnAssign(target=ast.Name(id=name)) as attribute,
                ast.Expr(value=ast.Constant(value=str(doc))),
            ):
                declaration = ast.unparse(attribute.annotation)
                if attribute.value and not isinstance(attribute.value, ast.Call):
                    declaration += f" = {ast.unparse(attribute.value)}"
            case ast.FunctionDef(name=name, returns=ast.expr() as returns) as f, _ if is_property(
                f
            ):
                declaration, doc = ast.unparse(returns), ast.get_docstring(f) or ""
            case _:
                continue
        if doc and not name.startswith("_"):
            cells = (f"`{name}`", f"`{declaration}`", " ".join(inspect.cleandoc(doc).split()))
            yield "| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |"


def is_property(function: ast.FunctionDef) -> bool:
    """Returns whether a method is a property, cached or not, or the setter of one."""
    return any(ast.unparse(d).endswith(("property", ".setter")) for d in function.decorator_list)


def describe_class(name: str, node: ast.ClassDef) -> Iterator[str]:
    """Yields the paragraphs about a class: constructor, docstring, attributes and methods."""
    members = class_members(node)
    methods = [m for m in members if isinstance(m, ast.FunctionDef) and not is_property(m)]
    for method in methods:
        if method.name in ("__init__", "__new__") and node.name not in CREATED_BY_WEIR:
            yield format_signature(name, method)
    yield format_docstring(node)
    if rows := list(attribute_rows(members)):
        yield "\n".join(["| attribute | type and default | meaning |", "|---|---|---|", *rows])
    for method in methods:
        # The on_* hooks of callbacks are called by their framework, never by users.
        if not method.name.startswith(("_", "on_")):
            yield f"### {node.name}.{method.name}"
            yield format_signature(method.name, method)
            yield format_docstring(method)


def render() -> str:
    """Returns the text of the page."""
    definitions = list(public_definitions())
    index = [f"* [`{name}`](#{name.replace('.', '').lower()})" for name, _ in definitions]
    paragraphs = [INTRODUCTION, "\n".join(index)]
    for name, node in definitions:
        paragraphs.append(f"## {name}")
        if isinstance(node, str):
            paragraphs.append(node)
        elif isinstance(node, ast.ClassDef):
            paragraphs += describe_class(name, node)
        else:
            paragraphs += [format_signature(name, node), format_docstring(node)]
    return "\n\n".join(filter(None, paragraphs)) + "\n"


if __name__ == "__main__":
    PAGE.write_text(render(), "utf-8")
