"""The labs of tests/launch/hostlab and tests/launch/kubelab, and an operator's shell in them."""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / "weir-ci"
TOOLS = Path(os.environ.get("WEIR_TOOLS", CACHE))
SYSTEM_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
IMAGE = "example.org/weir-torch:1"
OUT_OF_SERVICE = "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"
TIMEOUT_SECONDS = 400  # only ends what hangs


@dataclass
class Shell:
    """A folder and an environment inside a lab."""

    script: Path
    lab: Path
    folder: Path
    variables: dict[str, str]

    def _build_environment(self) -> dict[str, str]:
        return {
            "PATH": SYSTEM_PATH,
            "HOME": str(self.lab),
            self.script.name.upper(): str(self.lab),
            "WEIR_TOOLS": str(TOOLS),
            "KUBELAB_TOOLS": os.environ.get("KUBELAB_TOOLS", str(TOOLS / "kubernetes")),
        } | self.variables

    def control(self, *args: object) -> None:
        """Runs a command of the lab's script."""
        subprocess.run([self.script, *map(str, args)], env=self._build_environment(), check=True)

    def start(self, command: str) -> subprocess.Popen[str]:
        """Starts a line of shell."""
        own = [f"{name}={value}" for name, value in self.variables.items() if name != "PATH"]
        return subprocess.Popen(
            [self.script, "run", "env", *own, "bash", "-ec", command],
            cwd=self.folder,
            env=self._build_environment(),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def run(self, command: str, *, fails: bool | None = False, says: str = "") -> str:
        """Runs a line of shell, and returns its output. With fails=None it may end either way."""
        process = self.start(command)
        out = process.communicate(timeout=TIMEOUT_SECONDS)[0]
        assert fails in (None, process.returncode != 0), f"{command}: {process.returncode}\n{out}"
        assert says in out, f"{command} does not say {says!r}:\n{out}"
        return out


def retry(check: Callable[[], object]) -> None:
    """Repeats a check until its assertions hold."""
    began = time.monotonic()
    while (elapsed := time.monotonic() - began) < TIMEOUT_SECONDS / 2:
        with contextlib.suppress(AssertionError):
            check()
            return
        time.sleep(0.3 + elapsed / 10)
    check()


@contextlib.contextmanager
def make_work_folder() -> Iterator[Path]:
    """Makes a temporary folder, which a signal removes too."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="launchlab") as folder:
        yield Path(folder)


@contextlib.contextmanager
def open_lab(backend: str, folder: Path) -> Iterator[Shell]:
    """Starts the lab of a back end in a new folder, and removes it afterwards."""
    folder.mkdir()
    script = REPOSITORY / "tests/launch" / ("kubelab" if backend == "kubernetes" else "hostlab")
    shell = Shell(script, folder / "lab", folder, {})
    try:
        shell.control("up")
        if backend == "kubernetes":
            shell.control("boot")
        yield shell
    finally:
        shell.control("down")


def load_image(shell: Shell, weir: Path, package: Path, *libraries: str) -> None:
    """Gives both kubelets an image with Python and weir, and without an account for its user."""
    root, layer = shell.lab / "image", shell.lab / "python.tar"
    site = root / f"usr/local/lib/python3.{sys.version_info.minor}/site-packages"
    shutil.copytree(package, site / "weir")
    shutil.copy(weir, root / "weir")
    subprocess.run([sys.executable, "-m", "compileall", "-qf", site], check=True)
    subprocess.run(["tar", "-C", root, "--mode=a+rX", "-cf", f"{root}.tar", "."], check=True)
    script = REPOSITORY / "tests/scripts/testdata/python_layer.py"
    subprocess.run([sys.executable, script, layer, *libraries], check=True)
    shell.control("load", IMAGE, layer, f"{root}.tar")
