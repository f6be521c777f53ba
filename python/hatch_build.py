"""Adds the program weir to a wheel's scripts, and its Go source to an sdist."""

import os
import platform
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from packaging.tags import platform_tags

# The folder of an sdist that has the Go module. In the repository the module is the parent folder.
GO_FOLDER = "go"


class ProgramHook(BuildHookInterface[Any]):
    """Runs `go build` before a wheel is made.

    It builds as `go install ./cmd/weir` does, so that nothing is compiled again after one. With
    CGO_ENABLED=0 the program is static, and the wheel is for any Linux of this processor.

    scripts/release has built the program already: WEIR_BUILT is its folder, and WEIR_TAG its
    platform.
    """

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Adds the program and the licences to the wheel, whose tag names the platform."""
        root = Path(self.root).resolve()
        in_sdist = (root / GO_FOLDER / "go.mod").is_file()
        repository = root / GO_FOLDER if in_sdist else root.parent
        self._own = tempfile.TemporaryDirectory()  # goes with this process
        if self.target_name == "sdist":
            for file in _list_sources(repository):
                name = file.relative_to(repository).as_posix()
                # The program embeds this package, and hatch adds each path only once.
                if file.is_relative_to(root):
                    copy = Path(self._own.name, name)
                    copy.parent.mkdir(parents=True, exist_ok=True)
                    file = Path(shutil.copy(file, copy))
                build_data["force_include"][str(file)] = f"{GO_FOLDER}/{name}"
            return
        if "WEIR_BUILT" in os.environ:
            built, tag = Path(os.environ["WEIR_BUILT"]), os.environ["WEIR_TAG"]
        else:
            built = Path(self._own.name)
            tag = _build(repository, built, stamp_commit=not in_sdist)
        for file in sorted(built.iterdir()):
            if file.stem == "weir":
                build_data["shared_scripts"] = {str(file): file.name}
            else:
                build_data["force_include"][str(file)] = f"weir/{file.name}"
        build_data["pure_python"] = False
        build_data["tag"] = f"py3-none-{tag}"


def _run_go(repository: Path, *args: str) -> str:
    """Runs the go command in the module, and returns its output."""
    if not (repository / "cmd/weir").is_dir():
        sys.exit("weir's Go code is missing: run pip install ./python in a clone of the repository")
    if not shutil.which("go"):
        sys.exit("Go is missing: install it from https://go.dev/dl/ to build the program weir")
    return subprocess.check_output(["go", *args], cwd=repository, text=True)


def _list_sources(repository: Path) -> list[Path]:
    """Returns the files from which the program is built, for every platform."""
    groups = "GoFiles", "IgnoredGoFiles", "SFiles", "HFiles", "IgnoredOtherFiles", "EmbedFiles"
    template = "".join("{{range ." + group + "}}{{$.Dir}}/{{.}}\n{{end}}" for group in groups)
    listed = _run_go(repository, "list", "-f", template, "./...").splitlines()
    files = {Path(line).resolve() for line in listed if line and not line.endswith("_test.go")}
    files = {file for file in files if not file.is_relative_to(repository / "scripts")}
    return sorted(files | {repository / name for name in ("go.mod", "go.sum", "LICENSE")})


def _build(repository: Path, folder: Path, stamp_commit: bool) -> str:
    """Compiles the program for this machine, and returns the tag of its platform."""
    # An sdist may be unpacked inside another project's repository, whose commit is not weir's.
    flags = [] if stamp_commit else ["-buildvcs=false"]
    _run_go(repository, "build", *flags, "-ldflags=-s -w", "-o", f"{folder}/", "./cmd/weir")
    shutil.copy(repository / "LICENSE", folder)
    if sys.platform == "linux" and os.environ.get("CGO_ENABLED") == "0":
        return f"manylinux_2_17_{platform.machine()}.musllinux_1_1_{platform.machine()}"
    return next(platform_tags())
