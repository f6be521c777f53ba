"""Finds the files of the repository that the site shows, and makes pages of code and folders."""

from __future__ import annotations

import posixpath
import subprocess
from pathlib import Path

IMAGE_SUFFIXES = (".svg", ".png")
MAX_SOURCE_BYTES = 200_000
UNSEARCHED = "---\nsearch: {exclude: true}\nhide: [toc]\n---\n"


class Repository:
    """The files that git tracks or would add. A link to any other would be broken in a clone."""

    def __init__(self, root: Path) -> None:
        """Lists the files below `root`."""
        command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
        names = subprocess.run(command, cwd=root, capture_output=True, text=True, check=True).stdout
        self.root = root
        self.files = {name for name in names.split("\0") if (root / name).is_file()}
        self.folders = {str(parent) for name in self.files for parent in Path(name).parents}

    def list_pages(self) -> list[str]:
        """Returns the paths of the manual's Markdown files."""
        return sorted(
            f for f in self.files if f.endswith(".md") and "testdata/" not in f and f[0] != "."
        )

    def find_page(self, path: str) -> str | None:
        """Returns the site's name for a file or folder, or None if the repository has neither."""
        if path in self.folders:
            readme = posixpath.normpath(f"{path}/README.md")
            return readme if readme in self.files else f"source/{_unhide(path)}/index.md"
        if path not in self.files:
            return None
        return path if path.endswith((".md", *IMAGE_SUFFIXES)) else f"source/{_unhide(path)}.md"

    def format_source(self, path: str) -> str:
        """Returns a page that shows a file or lists a folder."""
        if path in self.folders:
            return f"{UNSEARCHED}# `{path}/`\n\n{self.format_listing(path)}"
        content = (self.root / path).read_bytes()
        if len(content) > MAX_SOURCE_BYTES or b"\0" in content:
            return f"{UNSEARCHED}# `{path}`\n\nThis file is too large to show, or is no text.\n"
        language = Path(path).suffix[1:] or "text"
        code = content.decode(errors="replace")
        return f"{UNSEARCHED}# `{path}`\n\n`````{language}\n{code}\n`````\n"

    def format_listing(self, folder: str) -> str:
        """Lists a folder. Entries that users may copy are links, with `//` for the root."""
        is_linked = folder.split("/")[0] in ("examples", "configs") or folder.startswith("scripts/")
        lines = []
        for path in sorted(self.files | self.folders):
            name = posixpath.basename(path)
            if posixpath.dirname(path) == folder and name not in ("README.md", "testdata"):
                if not name.startswith(("test_", ".")) and not name.endswith("_test.go"):
                    label = f"`{name}/`" if path in self.folders else f"`{name}`"
                    lines.append(f"* [{label}](//{path})\n" if is_linked else f"* {label}\n")
        return "".join(lines)


def _unhide(path: str) -> str:
    """Renames hidden files, which MkDocs leaves out."""
    return "/".join("dot" + part if part.startswith(".") else part for part in path.split("/"))
