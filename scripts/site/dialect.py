"""Translates GitHub's Markdown, in which the pages are written, into that of MkDocs."""

from __future__ import annotations

import html
import re
from collections.abc import Callable

from latex2mathml.converter import convert

FENCED_BLOCK = re.compile(r"^```([^\n]*)\n(.*?)^```$", re.M | re.S)
INLINE_MATH = re.compile(r"\$`([^`]+)`\$")
LINK_OR_CODE = re.compile(r"`[^`\n]*`|\]\(([^)\s]+)\)")
LIST_ITEM = re.compile(r"( *)(?:[*-]|\d+\.) ")
FORMULA_MARK = re.compile(r"(<p>)?FORMULA(\d+)MARK(?(1)(</p>)?)")


class Formulas:
    """The MathML of a page. Marks stand in for it while the Markdown is rendered."""

    def __init__(self) -> None:
        """Creates an empty collection."""
        self._mathml: list[str] = []

    def add_formula(self, latex: str, is_block: bool) -> str:
        """Converts a formula, and returns its mark.

        Raises:
            ValueError: If the formula has a command that the converter does not know.

        """
        latex = latex.replace("{aligned}", "{align*}").replace(r"\textstyle", "")
        latex = re.sub(r"\\[bB]ig(?=[()])", "", latex)  # the browser sizes brackets itself
        latex = re.sub(r"\\(t?frac)(\d)(\d)?", lambda m: rf"\{m[1]}{{{m[2]}}}{m[3] or ''}", latex)
        latex = re.sub(r"\\text\{[^}]*\}", lambda m: m[0].replace(r"\_", "_"), latex)
        latex = latex.replace(r"\lVert", r"\|").replace(r"\rVert", r"\|")
        mathml = convert(latex, display="block" if is_block else "inline")
        if unknown := re.search(r"\\[a-zA-Z]+", html.unescape(mathml)):
            raise ValueError(f"{unknown[0]} cannot be converted to MathML, in: {latex}")
        self._mathml.append(f'<div class="equation">{mathml}</div>' if is_block else mathml)
        return f"FORMULA{len(self._mathml) - 1}MARK"

    def replace_marks(self, page: str) -> str:
        """Returns rendered HTML with the formulas in place of their marks."""

        def replace_mark(mark: re.Match[str]) -> str:
            mathml = self._mathml[int(mark[2])]
            return (
                mathml if mathml.startswith("<div") else (mark[1] or "") + mathml + (mark[3] or "")
            )

        return FORMULA_MARK.sub(replace_mark, page)


def translate_page(text: str, formulas: Formulas, resolve_link: Callable[[str], str]) -> str:
    """Returns a page in the Markdown of MkDocs.

    Args:
        text: The page as GitHub reads it.
        formulas: Receives the page's formulas.
        resolve_link: Maps a link's target in the repository to its target on the site.

    """
    parts = FENCED_BLOCK.split(text)
    for i in range(0, len(parts), 3):
        prose = INLINE_MATH.sub(lambda m: formulas.add_formula(m[1], is_block=False), parts[i])
        prose = LINK_OR_CODE.sub(lambda m: f"]({resolve_link(m[1])})" if m[1] else m[0], prose)
        parts[i] = _separate_blocks(prose)
    for i in range(1, len(parts), 3):
        parts[i : i + 2] = _translate_block(parts[i], parts[i + 1], formulas), ""
    return "".join(parts)


def _translate_block(info: str, code: str, formulas: Formulas) -> str:
    language, _, file_name = info.partition(" ")
    if language == "math":
        return f"\n{formulas.add_formula(code, is_block=True)}\n"
    title = f' title="{file_name}"' if file_name else ""
    return f"\n```{language or 'text'}{title}\n{code}```\n"


def _separate_blocks(prose: str) -> str:
    """Puts a blank line before each list and table, and indents nested lists by four spaces."""
    lines: list[str] = []
    is_in_list = False
    for line in prose.split("\n"):
        previous = lines[-1] if lines else ""
        item = LIST_ITEM.match(line)
        # On GitHub, only the number 1 starts a list within a paragraph.
        if item and (is_in_list or not previous or re.match(r"[*-]|1\.", line)):
            if previous and not is_in_list:
                lines.append("")
            is_in_list = True
            line = item[1] + line
        elif line.startswith("|"):
            if previous and not previous.startswith("|"):
                lines.append("")
            line = re.sub(r"`[^`]*`", lambda m: m[0].replace(r"\|", "|"), line)
        elif not line or line.startswith("#"):
            is_in_list = False
        lines.append(line)
    return "\n".join(lines)
