"""Names what a prepared script changes in its model, and weir's saved model lacks."""

from __future__ import annotations

from typing import Any

from weir._protocol.checks import check
from weir._protocol.notices import warn

_ADVICE = (
    "Each machine has its own values, and weir's model files lack them, so they may not give the "
    "reported metrics: load the script's own checkpoint"
)


class UnsavedStateCheck:
    """Watches the integer and boolean buffers, and explains a change of a frozen tensor."""

    def __init__(self, module: Any) -> None:
        self._unsaved, self._has_warned = module.unsaved, False
        module.frozen.change_advice = _ADVICE

    @check
    def warn_of_changes(self) -> None:
        """Runs after a round."""
        if not self._has_warned and (names := self._unsaved.list_changed_counters()):
            self._has_warned = True
            more = f" and {len(names) - 1} more" if len(names) > 1 else ""
            warn(
                "buffer_not_saved",
                f"training has changed the integer or boolean buffer {names[0]}{more}. {_ADVICE}, "
                "or give the buffer a floating-point type, which weir averages and saves",
            )
