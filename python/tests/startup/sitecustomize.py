"""Runs first in every Python process that a test starts.

Garbage collections take a quarter of the time of importing torch, and that import is most of a
test's time. Those at the exit would visit all of its objects again.
"""

import atexit
import gc

gc.set_threshold(200_000)
atexit.register(gc.freeze)
