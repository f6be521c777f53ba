"""Checks the parts of weir.prepare that read frames and bytecode. It needs no torch."""

import contextlib
import sys

from weir._prepare.kept import adapt_kept
from weir._round.ending import ExitStatus
from weir.prepared import _add_batches, _watch_break

shared = 1


def leave(how, wrap):
    """Returns whether weir has taken the end of a loop for a break."""
    breaks = []

    def loop():
        for _ in wrap(_watch_break((n for n in range(3)), lambda: breaks.append(True))):
            if how == "break":
                break
            if how == "return":
                return
            if how == "raise":
                raise KeyError

    with contextlib.suppress(KeyError):
        loop()
    return bool(breaks)


def restore_variables():
    global shared
    plain = captured = 1
    (kept,) = adapt_kept(["plain", "captured", "shared"], sys._getframe())
    state = kept.state_dict()
    plain = captured = shared = 2
    kept.load_state_dict(state)
    return plain, (lambda: captured)(), shared


for wrap in (iter, enumerate):
    found = {how: leave(how, wrap) for how in ("break", "return", "raise", "end")}
    assert found == {"break": True, "return": True, "raise": False, "end": False}, found
assert list(_add_batches((n for n in range(2)), iter("ab"))) == [(0, "a"), (1, "b")]
assert restore_variables() == (1, 1, 1)
assert not ExitStatus().is_success()  # the script has not come to its end
print("right")
