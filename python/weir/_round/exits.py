"""Tells weir how a joined script has exited: at its end, too early, or with an error."""

from __future__ import annotations

import atexit
import sys
from types import TracebackType
from typing import Any

from weir._protocol.connection import Connection, explain_error
from weir._protocol.launch import report_failure, report_refusal
from weir._protocol.notices import UnsupportedError, warn
from weir._round.ending import Ending, ExitStatus
from weir._round.job import Job
from weir._torch.ranks import is_communication_error


class ExitHandler:
    """The process's handlers of its exit and of uncaught exceptions."""

    def __init__(self, connection: Connection, job: Job, ending: Ending) -> None:
        self._connection, self._job, self._ending = connection, job, ending
        self._exit_status = ExitStatus()
        self._has_failed = self._is_unlimited = False
        self._rounds: Any = None  # a `Rounds`, or a prepared script's `Timeline`
        sys.excepthook = self._report_exception
        atexit.register(self._end_script)

    def watch_rounds(self, rounds: Any, *, is_unlimited: bool) -> None:
        """Lets an exit end the client's part, once the script has attached its model.

        Args:
            rounds: The script's rounds.
            is_unlimited: Whether the run has no stop condition.

        """
        self._rounds, self._is_unlimited = rounds, is_unlimited

    def _report_exception(
        self, kind: type[BaseException], error: BaseException, stack: TracebackType | None
    ) -> None:
        """Runs when an exception ends the script."""
        self._report_error(error)
        self._has_failed = True
        sys.__excepthook__(kind, error, stack)

    def _end_script(self) -> None:
        """Runs at the end of the script."""
        if self._job.is_forked:
            return
        if not (self._ending.is_over or self._has_failed):
            self._finish_at_exit()
        if self._ending.slot is not None:
            self._job.ranks.wait_at_exit(self._has_failed)
            if not self._has_failed:
                if self._rounds is not None:
                    self._rounds.check_final_model()
                self._connection.send_finished(self._ending.slot)

    def _finish_at_exit(self) -> None:
        """Ends the part of a script that has not called `finish`. It stays to evaluate."""
        status, has_ended_early = self._exit_status, False
        try:
            # A wrapper such as Hydra's prints an exception, and exits.
            if isinstance(status.cause, Exception) and not status.is_signalled:
                self._report_error(status.cause)
                self._has_failed = True
                return
            if self._rounds is None:
                has_ended_early = True
                raise RuntimeError("the script has ended before the run: train until run.over")
            if self._is_exit_an_interruption():
                has_ended_early = True
                raise RuntimeError(
                    "the script has ended before the run: train until run.over, "
                    "or end its part with run.finish(). For early stopping, set stop.patience"
                )
            if not status.is_success():
                raise RuntimeError(
                    "the script has exited before the run: correct the error in its output, "
                    "or else call run.finish() first"
                )
            if self._job.has_lost_group:
                raise UnsupportedError("finish: call run.finish() before destroy_process_group")
            if not self._rounds.has_saved_own_model():
                warn(
                    "finish_not_called",
                    "finish: the script has ended before the run, so a model that it has tested is "
                    "its own, not the global one: call run.finish() after the training loop",
                )
            self._rounds.finish_training()
        except SystemExit:  # weir has interrupted the run meanwhile
            pass
        except Exception as error:
            self._report_error(error, see_log=not status.is_success(), ended_early=has_ended_early)
            self._has_failed = True

    def _is_exit_an_interruption(self) -> bool:
        """Returns whether the script would train on. A run without a limit awaits its end."""
        return self._exit_status.is_signalled or (
            self._ending.is_watched and not self._is_unlimited
        )

    def _report_error(self, error: BaseException, **fields: bool) -> None:
        """Tells weir why this process exits.

        A job's round does not count as failed, but is repeated by a new job: a rank cannot always
        tell its own error from the effect of another rank's death.
        """
        if self._connection.wire is not None and self._job.is_alone:
            slot = 0 if self._rounds is None else self._rounds.open_slot
            # Without an open request, a new process does the round.
            if slot is not None or isinstance(error, UnsupportedError):
                step = self._rounds.steps_taken if self._rounds else 0
                self._connection.send_error(slot or 0, error, step=step, **fields)
        elif isinstance(error, UnsupportedError):
            report_refusal(str(error))
        elif not is_communication_error(error):
            report_failure(self._job.launch.rank, explain_error(error)[0])
