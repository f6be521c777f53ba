"""The tests that take too long for every change run only with WEIR_TESTS=full."""

import os
from pathlib import Path

import pytest

IS_FULL = os.environ.get("WEIR_TESTS") == "full"
full = pytest.mark.skipif(not IS_FULL, reason="set WEIR_TESTS=full")


def find_tool(name):
    """Returns a tool's folder in WEIR_TOOLS, or None if it is not installed there."""
    folder = Path(os.environ.get("WEIR_TOOLS", ""), name).absolute()
    return folder if os.environ.get("WEIR_TOOLS") and folder.is_dir() else None
