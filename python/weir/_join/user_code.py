"""Tells the user's own code from that of libraries."""

from __future__ import annotations

import sys
import sysconfig

_LIBRARY_FOLDERS = tuple(sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib"))


def is_user_module(name: str) -> bool:
    """Returns whether a module is the script, or belongs to the script's project.

    Args:
        name: The module's `__name__`.

    """
    if name == "__main__":
        return True
    path = getattr(sys.modules.get(name), "__file__", None)
    if not path or name.partition(".")[0] == "weir":
        return False
    return not (path.startswith(_LIBRARY_FOLDERS) or "site-packages" in path)
