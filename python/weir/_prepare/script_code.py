"""Tells a script's own code from that of Python, of libraries and of weir."""

from __future__ import annotations

import functools
import os
import sysconfig

_FOLDERS = (sysconfig.get_path("stdlib"), os.path.dirname(os.path.dirname(__file__)))


@functools.cache
def is_script_file(path: str | None) -> bool:
    """Returns whether a file of source code is the user's."""
    if not path or path.startswith(tuple(folder + os.sep for folder in _FOLDERS)):
        return False
    return not {"site-packages", "dist-packages"} & set(path.split(os.sep))
