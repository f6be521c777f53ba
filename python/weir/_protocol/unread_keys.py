"""Warns of keys in the config's section `local` that the user has set and the program ignores."""

from __future__ import annotations

import dis
import sys
from collections.abc import Iterable
from itertools import islice
from types import FrameType
from typing import Any, TypeVar

from weir._protocol.checks import check
from weir._protocol.notices import warn

T = TypeVar("T")

_SETTINGS = ("lr", "batch", "epochs", "steps")
# For each config key, the values of which a program must read one. Only a round has the scheduled
# rate, and the work that depends on a client's speed.
_VALUES_BY_KEY = {
    "local.lr": {"lr"},
    "local.lr_changes": {"round.lr"},
    "local.batch": {"batch"},
    "local.epochs": {"epochs", "round.epochs"},
    "local.steps": {"steps", "round.steps"},
    "local.schedule": {"round.lr"},
    "local.budget": {"round.epochs"},
    "local.steps_by_speed": {"round.steps"},
    "local.shorten_slow_rounds": {"round.steps"},
}


class UnreadKeys:
    """Watches what a program reads until its first round has ended.

    `local` stays a plain dict, since libraries such as PyYAML refuse subclasses. So the watch is on
    the objects that have the attribute, and the reader's next instructions tell the key. A program
    that does anything else with the dict counts as having read all of it.
    """

    def __init__(self, keys: Iterable[str]) -> None:
        """Creates the watch.

        Args:
            keys: The config keys that differ from their defaults.

        """
        self._keys = [key for key in keys if key in _VALUES_BY_KEY]
        self._read: set[str] = set()
        self._watched: list[tuple[Any, type]] = []

    def mark_used(self, value: str) -> None:
        """Records that weir itself applies a value.

        Args:
            value: Its name, such as `round.steps`.

        """
        self._read.add(value)

    def watch(self, holder: T, *, is_round: bool) -> T:
        """Returns its argument, whose reads are now recorded.

        Args:
            holder: An object with the attribute `local`.
            is_round: Whether its `local` has the scheduled learning rate.

        """
        if not self._keys:
            return holder
        own_type = type(holder)

        def get_attribute(watched: Any, name: str) -> Any:
            if name == "__class__":  # for ==, repr and dataclasses.replace
                return own_type
            reader = sys._getframe(1)
            if name in ("epochs", "steps"):
                self._read.add(f"round.{name}")
            elif name == "local":
                self._record(_find_subscript(reader) or _SETTINGS, is_round)
            elif name in ("__dict__", "__reduce_ex__") and not _is_cached_property(reader):
                self._record([*_SETTINGS, "round.epochs", "round.steps"], is_round)
                object.__setattr__(watched, "__class__", own_type)  # a copy cannot be watched
            return object.__getattribute__(watched, name)

        members = {"__getattribute__": get_attribute, "__module__": own_type.__module__}
        object.__setattr__(holder, "__class__", type(own_type.__name__, (own_type,), members))
        self._watched[1:] = []  # keep the run, and no round that was cancelled
        self._watched.append((holder, own_type))
        return holder

    def _record(self, values: Iterable[str], is_round: bool) -> None:
        self._read.update(values)
        if is_round and "lr" in values:
            self._read.add("round.lr")

    def end_round(self) -> None:
        """Warns of the keys that were not read, and ends the watch."""
        if not self._keys:
            return
        for holder, own_type in self._watched:
            object.__setattr__(holder, "__class__", own_type)
        unread = [key for key in self._keys if not _VALUES_BY_KEY[key] & self._read]
        self._keys, self._watched = [], []
        if "local.lr_changes" in unread:
            unread.remove("local.lr_changes")
            warn(
                "rate_change_unused",
                "local.lr_changes: the new learning rate is unused: the program did not read "
                'local["lr"] of its first round, and weir does not scale its optimiser: '
                "read the rate in every round (docs/resume.md)",
            )
        if unread:
            warn(
                "unread_keys",
                f"{', '.join(unread)}: set in the config, but not read by the trainer up to the "
                "end of its first round: use the value (docs/trainers.md), or remove the key",
            )


def _is_cached_property(frame: FrameType) -> bool:
    return frame.f_globals.get("__name__") == "functools"


@check
def _find_subscript(frame: FrameType) -> list[str]:
    """Returns the key in `.local["key"]` or `.local.get("key")` that a frame is evaluating."""
    rest = (i for i in dis.get_instructions(frame.f_code) if i.offset > frame.f_lasti)
    following = [(i.opname == "LOAD_CONST", i.argval) for i in islice(rest, 2)]
    match following:
        case [(False, "get"), (True, key)] | [(True, key), _] if key in _SETTINGS:
            return [key]
    return []
