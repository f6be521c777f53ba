"""MkDocs hooks that make the site from the repository's Markdown files, as they are on GitHub.

Each page keeps its path. A link to a source file or a folder leads to a page that shows it, so the
site needs no copy of the repository. MkDocs reports every other link that leads nowhere.
"""

from __future__ import annotations

import posixpath
import re
from functools import partial
from pathlib import Path
from typing import Any

from dialect import Formulas, translate_page
from mkdocs.config.defaults import MkDocsConfig
from mkdocs.exceptions import PluginError
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page
from sources import IMAGE_SUFFIXES, Repository

INDEX = "docs/README.md"
EXAMPLES = "examples/README.md"
ROW_LINK = re.compile(r"^\| \[([^]]+)\]\(([^)#]+)\)", re.M)

_formulas: dict[str, Formulas] = {}  # by page


class Collector:
    """Collects the manual's pages, and every file that they link to."""

    def __init__(self, repository: Repository) -> None:
        """Starts with the Markdown files."""
        self._repository = repository
        self._queue = repository.list_pages()
        self._seen = set(self._queue)

    def collect_files(self, config: MkDocsConfig) -> list[File]:
        """Returns the files of the site."""
        files = []
        for path in self._queue:  # the list grows as links are resolved
            name = self._repository.find_page(path) or path
            if path.endswith(IMAGE_SUFFIXES):
                files.append(
                    File.generated(config, name, abs_src_path=str(self._repository.root / path))
                )
            elif name == path:
                files.append(File.generated(config, name, content=self._translate_page(path)))
            else:
                text = self._repository.format_source(path)
                if path in self._repository.folders:
                    text = translate_page(text, Formulas(), partial(self._resolve_link, name))
                files.append(
                    File.generated(config, name, content=text, inclusion=InclusionLevel.NOT_IN_NAV)
                )
        return files

    def _translate_page(self, path: str) -> str:
        text = (self._repository.root / path).read_text()
        if re.fullmatch(r"examples/[^/]+/README\.md", path):
            text += "\n## Files\n\n" + self._repository.format_listing(posixpath.dirname(path))
        _formulas[path] = Formulas()
        try:
            return translate_page(text, _formulas[path], partial(self._resolve_link, path))
        except ValueError as error:
            raise PluginError(f"{path}: {error}") from error

    def _resolve_link(self, page: str, target: str) -> str:
        path, separator, anchor = target.partition("#")
        if not path or re.match(r"[a-z]+:", path):
            return target
        folder = posixpath.dirname(page)
        path = posixpath.normpath(
            path[2:] if path.startswith("//") else posixpath.join(folder, path)
        )
        name = self._repository.find_page(path)
        if name is None:
            return target  # MkDocs reports it
        if name.startswith("source/") or name.endswith(IMAGE_SUFFIXES):
            if path not in self._seen:
                self._seen.add(path)
                self._queue.append(path)
        return posixpath.relpath(name, folder or ".") + separator + anchor


def read_navigation(repository: Repository) -> list[dict[str, Any]]:
    """Returns the navigation: the groups and rows of the index, and the list of examples."""

    def list_rows(page: str, text: str) -> list[dict[str, str]]:
        rows = []
        for title, target in ROW_LINK.findall(text):
            path = posixpath.normpath(posixpath.join(posixpath.dirname(page), target))
            rows.append({title.replace("`", ""): repository.find_page(path) or path})
        return rows

    groups = {}
    for section in (repository.root / INDEX).read_text().split("\n## ")[1:]:
        title, _, table = section.partition("\n")
        groups[title] = list_rows(INDEX, table)
    groups["Start"][:0] = [{"Overview": "README.md"}, {"All pages": INDEX}]
    groups["Examples"] += list_rows(EXAMPLES, (repository.root / EXAMPLES).read_text())
    return [{title: rows} for title, rows in groups.items()]


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Adds the repository's files and the navigation."""
    repository = Repository(Path(config.config_file_path).resolve().parent)
    config.nav = read_navigation(repository)
    for file in Collector(repository).collect_files(config):
        files.append(file)
    return files


def on_page_content(html: str, page: Page, **_: Any) -> str:
    """Puts the formulas into a rendered page."""
    formulas = _formulas.get(page.file.src_uri)
    return formulas.replace_marks(html) if formulas else html
