"""Writes a layer with this Python, PyTorch and the C libraries that they need, for kubelab.

python python_layer.py LAYER.tar [LIBRARY]...

Named libraries replace PyTorch.
"""

import re
import subprocess
import sys
import sysconfig
import tarfile
from pathlib import Path

LIBRARIES = (
    "torch torchgen functorch numpy sympy mpmath networkx jinja2 markupsafe fsspec filelock "
    "typing_extensions nvidia"
)
UNUSED = {"site-packages", "test", "include", "idlelib"}

site, standard = Path(sysconfig.get_path("purelib")), Path(sysconfig.get_path("stdlib"))
interpreter = Path(sys.executable).resolve()
binaries = [interpreter]


def add_tree(layer: tarfile.TarFile, source: Path, target: Path) -> None:
    if source.is_dir():
        for child in source.iterdir():
            if child.name not in UNUSED and not child.name.startswith("config-"):
                add_tree(layer, child, target / child.name)
    elif source.exists():
        layer.add(source, target)
        if ".so" in source.suffixes:
            binaries.append(source)


# The image has them below /usr/local, since its user may not enter their folders on this machine.
with tarfile.open(sys.argv[1], "w", dereference=True) as layer:
    home = Path("usr/local/lib") / standard.name
    layer.add(interpreter, "usr/local/bin/python")
    add_tree(layer, standard, home)
    for name in sys.argv[2:] or LIBRARIES.split():
        for path in site.glob(f"{name}*"):
            add_tree(layer, path, home / "site-packages" / path.name)
    needed = subprocess.run(["ldd", *binaries], capture_output=True, text=True, check=False).stdout
    for library in map(Path, set(re.findall(r"(/\S+) \(0x", needed))):
        if library.name.startswith("ld-"):
            layer.add(library, library.relative_to("/"))
        elif not library.is_relative_to(site):
            layer.add(library, Path("usr/lib") / library.name)
