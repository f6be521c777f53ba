"""Keeps the state of large optimisers without a write in every round."""

from __future__ import annotations

import copy
import os
import signal
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from types import FrameType
from typing import Any

import torch

from weir._protocol.notices import warn

_FILE = "optimizers.pt"
# A write follows the last one after this time, and after this multiple of that write's own time.
_MIN_INTERVAL_SECONDS, _INTERVAL_RATIO = 60, 50


class LargeState:
    """Stands for optimisers in `Kept`, which then saves only their settings, such as the rate.

    Their moments go into one file: now and then in the background, and when weir ends the process.
    """

    def __init__(self, optimizers: Sequence[Any], hooks: ExitStack) -> None:
        """Installs a handler of SIGTERM, and leaves its removal to a stack."""
        self.optimizers = list(optimizers)
        self._path = Path(os.environ["WEIR_KEEP"], _FILE)
        self._position = 0  # of the newest update, on the timeline
        self._is_written = self._is_new_process = True
        # Usually empty. They replace moments that have diverged, until the file has later ones.
        self._first_states = [_copy_to_host(o.state_dict()) for o in self.optimizers]
        self._is_flushing = False
        self._due = time.monotonic() + _MIN_INTERVAL_SECONDS
        self._writer: threading.Thread | None = None
        self._process = os.getpid()
        if threading.current_thread() is threading.main_thread():
            self._earlier_handler = signal.signal(signal.SIGTERM, self._handle_termination)
            hooks.callback(self._remove_handler)

    def record_update(self, position: int) -> None:
        """Runs before the state of a round is saved."""
        self._position, self._is_written, self._is_new_process = position, False, False

    def write_if_due(self) -> None:
        """Copies the moments from the device, and writes them while the script trains on."""
        if time.monotonic() < self._due or (self._writer and self._writer.is_alive()):
            return
        began = time.monotonic()
        states = [_copy_to_host(optimizer.state_dict()) for optimizer in self.optimizers]
        self._writer = threading.Thread(target=self._write, args=(states, self._position, began))
        self._writer.start()

    def flush(self) -> None:
        """Writes the present moments, before the process ends."""
        self._is_flushing = True
        with _ignore_ended_children():
            if self._writer is not None:
                self._writer.join()
            if not self._is_written:
                states = [optimizer.state_dict() for optimizer in self.optimizers]
                self._write(states, self._position, time.monotonic())
        self._is_written, self._is_flushing = True, False

    def state_dict(self) -> dict[str, Any]:
        """Returns what is exact after any restart."""
        settings = [{k: v for k, v in g.items() if k != "params"} for g in self._list_groups()]
        return {"position": self._position, "settings": settings}

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Returns to saved settings. The live moments are better than the file's, if finite."""
        self._position = state["position"]
        if self._is_new_process and self._position:
            self._is_new_process = False
            self._warn_if_older(self._read_moments())
        elif not all(_is_finite(optimizer.state) for optimizer in self.optimizers):
            self._read_moments()
        for group, settings in zip(self._list_groups(), state["settings"], strict=True):
            group.update(settings)

    def _list_groups(self) -> list[dict[str, Any]]:
        return [group for optimizer in self.optimizers for group in optimizer.param_groups]

    def _read_moments(self) -> int:
        """Gives the optimisers the newest saved moments, and returns their position."""
        if self._writer is not None:
            self._writer.join()
        if self._path.exists():
            saved = torch.load(self._path, "cpu", weights_only=False)  # this script has written it
        else:
            saved = {"position": 0, "states": _copy_to_host(self._first_states)}
        for optimizer, state in zip(self.optimizers, saved["states"], strict=False):
            optimizer.load_state_dict(state)
        return int(saved["position"])

    def _warn_if_older(self, position: int) -> None:
        if position < self._position:
            warn(
                "optimizer_state_older",
                f"a script has restarted at step {self._position} with its optimiser's state of "
                f"step {position}, since weir writes a large state only now and then. The "
                "schedule and the variables in keep are exact",
            )

    def _write(self, states: list[Any], position: int, began: float) -> None:
        if not all(_is_finite(state.get("state", {})) for state in states):
            return  # the round does not count, and the file must be able to repair it
        partial = self._path.with_suffix(".partial")
        try:
            with partial.open("wb") as file:
                torch.save({"position": position, "states": states}, file)
                file.flush()
                os.fsync(file.fileno())
            partial.replace(self._path)
            self._first_states = []
        except (OSError, RuntimeError) as error:  # torch reports a full disk as a RuntimeError
            partial.unlink(missing_ok=True)
            warn(
                "optimizer_state_unsaved",
                f"cannot write {self._path}, so a restart would begin with an older state of the "
                f"optimiser: make room on that disk ({error})",
            )
        now = time.monotonic()
        self._due = now + max(_MIN_INTERVAL_SECONDS, _INTERVAL_RATIO * (now - began))

    def _handle_termination(self, number: int, frame: FrameType | None) -> None:
        if os.getpid() == self._process:  # a loader's worker inherits this handler
            if self._is_flushing:  # the process is ending anyway
                return
            self.flush()
        if callable(self._earlier_handler):
            self._earlier_handler(number, frame)
        elif self._earlier_handler != signal.SIG_IGN:
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)

    def _remove_handler(self) -> None:
        is_main_thread = threading.current_thread() is threading.main_thread()
        if is_main_thread and signal.getsignal(signal.SIGTERM) == self._handle_termination:
            signal.signal(signal.SIGTERM, self._earlier_handler or signal.SIG_DFL)


@contextmanager
def _ignore_ended_children() -> Iterator[None]:
    """SIGTERM ends a loader's workers too, for which torch's handler of SIGCHLD raises an error."""
    handler = signal.getsignal(signal.SIGCHLD)
    if threading.current_thread() is not threading.main_thread() or not callable(handler):
        yield
        return
    signal.signal(signal.SIGCHLD, lambda *_: None)
    try:
        yield
    finally:
        signal.signal(signal.SIGCHLD, handler)


def _is_finite(state: Mapping[Any, Any]) -> bool:
    """Looks at an optimiser's moments. A scalar, such as a best value so far, may be infinite."""
    values = (x for entry in state.values() if isinstance(entry, dict) for x in entry.values())
    moments = (x for x in values if isinstance(x, torch.Tensor) and x.ndim and not x.is_sparse)
    return all(bool(x.isfinite().all()) for x in moments)


def _copy_to_host(value: Any) -> Any:
    if isinstance(value, torch.Tensor):
        return value.detach().to("cpu", copy=True)
    if isinstance(value, dict):
        return {key: _copy_to_host(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_copy_to_host(item) for item in value]
    return copy.deepcopy(value)
