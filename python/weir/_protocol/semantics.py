"""The table from a run's semantics version to the layout of what that run has stored.

A resumed run trains by today's rules, but its vector, its states and its description keep the form
that they had at its start. Each name holds the versions that have a form, so code asks
`rules in semantics.TRACKED_TENSORS`. internal/semantics is the table of the program weir.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

_RELEASE_030, _RELEASE_040, _RELEASE_090 = 4, 5, 10
NEWEST = _RELEASE_090


def _since(first: int) -> range:
    return range(first, 256)  # a semantics version is one byte


TRACKED_TENSORS = _since(_RELEASE_030)
"""The vector lacks constant buffers, and its names lack those of wrappers."""
MARKED_STATISTICS = _since(_RELEASE_030)
"""The vector has the tensors that `statistics` marks, and Keras's moving statistics."""

WHOLE_TRAINING_STATE = _since(_RELEASE_040)
"""The vector has the modules of a loss, and the buffers of wrapped modules."""
SEPARATE_STATISTICS = _since(_RELEASE_040)
"""An aggregation function has one state for the parameters, and another for the statistics."""
CALLBACKS_EVALUATE = _since(_RELEASE_040)
"""The description of a callback's problem has its trainer's validation."""

TRIMMED_TIMELINES = _since(_RELEASE_090)
"""The timeline of `loader.steps` leaves out last numbers whose iterations have no effect."""


def read_rules(welcome: Mapping[str, Any]) -> int:
    """Returns the run's semantics version.

    Args:
        welcome: The `welcome` message from weir.

    """
    return int(welcome.get("rules", NEWEST))
