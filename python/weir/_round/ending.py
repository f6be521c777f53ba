"""The end of a script: it holds the final global model, and weir waits for its last line."""

from __future__ import annotations

import dis
import signal
import sys
import time
import traceback
from collections.abc import Callable
from typing import Any, NoReturn

from weir._protocol.notices import warn

_MAX_UNDONE_SECONDS = 30.0  # a loop without an end must not wait for problem.exit_timeout


class Ending:
    """Whether the run is over, and whether the script knows.

    A script may step on until it looks at `run.over`, for example to the end of an epoch. These
    steps are undone. Later steps are the script's own, such as local fine-tuning.
    """

    def __init__(self) -> None:
        self.is_over = False
        """Whether weir sends no further request."""
        self.is_watched = False
        """Whether the script has read `run.over`."""
        self.is_inferred = False
        """Whether a callback has ended the client's part without being told to."""
        self.slot: int | None = None
        """The slot of the request `finish`, which the script answers when it exits."""
        self._restore: Callable[[], None] | None = None
        self._first_undone_at: float | None = None

    @property
    def owns_steps(self) -> bool:
        """Whether the script's steps belong to the run, or are undone. Later ones are its own."""
        return not self.is_over or self._restore is not None

    def hold_final_model(self, slot: int, restore: Callable[[], None]) -> None:
        """Ends the run with the final model in the module.

        Args:
            slot: The slot of the request `finish`.
            restore: Gives the module the final model again.

        """
        self.is_over, self.slot, self._restore = True, slot, restore

    def undo_step(self) -> None:
        """Runs after each iteration that follows the end of the run."""
        if self._restore is None:
            return
        self._restore()
        self._first_undone_at = self._first_undone_at or time.monotonic()
        if time.monotonic() - self._first_undone_at > _MAX_UNDONE_SECONDS:
            warn(
                "script_terminated",
                f"terminated a script that still trained {_MAX_UNDONE_SECONDS:.0f} s after the "
                "run, so the code after its loop has not run: leave the loop when run.over is true",
            )
            sys.exit()

    def release(self) -> None:
        """Hands the final model over to the script, which has seen that the run is over."""
        if self._restore is not None and self._first_undone_at is not None:
            self._restore()  # a forward pass since the last step may have changed statistics
        self._restore = None

    def restore(self) -> None:
        """Gives the module the final model again, unless the script has taken it over."""
        if self._restore is not None:
            self._restore()


class ExitStatus:
    """Tells an exit handler whether the script has succeeded, which Python does not."""

    def __init__(self) -> None:
        self._outermost = sys._getframe()
        while self._outermost.f_back is not None:
            self._outermost = self._outermost.f_back
        self._has_exited_cleanly = False
        self.has_failed = False
        """Whether `sys.exit` has got a failure status."""
        self.is_signalled = False
        """Whether a signal handler has called `sys.exit`."""
        self.cause: BaseException | None = None
        """The exception that was being handled when `sys.exit` got a failure status."""
        original = sys.exit

        def exit_script(status: Any = None) -> NoReturn:
            self._has_exited_cleanly = status in (None, 0)
            self.has_failed = not self._has_exited_cleanly
            self.cause = None if self._has_exited_cleanly else sys.exc_info()[1]
            self.is_signalled = _is_handling_signal()
            original(status)

        sys.exit = exit_script

    def is_success(self) -> bool:
        """Returns whether the script has run to its end, or has called `sys.exit(0)`."""
        frame = self._outermost
        has_returned = dis.opname[frame.f_code.co_code[frame.f_lasti]].startswith("RETURN")
        return has_returned or self._has_exited_cleanly


def _is_handling_signal() -> bool:
    handlers = (signal.getsignal(number) for number in signal.valid_signals())
    codes = {getattr(getattr(h, "func", h), "__code__", None) for h in handlers}  # also of partials
    return any(frame.f_code in codes for frame, _ in traceback.walk_stack(sys._getframe()))
