"""The table from a run's semantics version to its behaviours.

A run keeps the behaviours of the release that began it. Each name holds the versions that have the
behaviour, so code asks `rules in semantics.TRACKED_TENSORS`. internal/semantics is the table of
the program weir.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

_RELEASE_020, _RELEASE_030, _RELEASE_040, _RELEASE_050, _RELEASE_060 = 3, 4, 5, 6, 7
_RELEASE_070, _RELEASE_080, _RELEASE_090 = 8, 9, 10
NEWEST = _RELEASE_090


def _since(first: int) -> range:
    return range(first, 256)  # a semantics version is one byte


TRAIN_MODE = _since(_RELEASE_020)
"""Rounds put the model into train mode, whatever mode `setup` left."""
VALIDATION_BUFFERS = _since(_RELEASE_020)
"""`validate` gets the client's own buffers."""

VALUES_OF_020 = range(_RELEASE_020, _RELEASE_030)
"""Client 0 is false in `work`, and a report is a tuple of six fields."""

TRACKED_TENSORS = _since(_RELEASE_030)
"""Tensors are tracked by name, constant buffers are not sent, and wrappers are removed."""
MARKED_STATISTICS = _since(_RELEASE_030)
"""The attribute `statistics` marks tensors, and Keras's moving statistics are averaged."""
SEEDED_CUDA = _since(_RELEASE_030)
"""CUDA has a seed before `setup`."""
WIDE_LOSSES = _since(_RELEASE_030)
"""A script's losses add up in double precision."""
SCHEDULED_SCRIPTS = _since(_RELEASE_030)
"""A script that calls `weir.join` follows `local.schedule`."""
RANKS = _since(_RELEASE_030)
"""Several ranks can be one client."""

RESTORED_TENSORS = _since(_RELEASE_040)
"""A frozen tensor that changes gets its initial values back, and does not end the run."""
SCHEDULERS_KEEP_SCHEDULE = _since(_RELEASE_040)
"""`local.schedule` applies to a script with its own scheduler, even if it reads the rate."""
SEPARATE_STATISTICS = _since(_RELEASE_040)
"""An aggregation function computes the parameters without seeing the statistics."""
FINISHING_SCRIPTS = _since(_RELEASE_040)
"""A script that reaches its own end has finished its part, and is not started again."""
CALLBACKS_EVALUATE = _since(_RELEASE_040)
"""The callbacks evaluate with their trainers' validation data by default."""
WHOLE_TRAINING_STATE = _since(_RELEASE_040)
"""Master weights, the modules of a loss and the buffers of wrapped modules follow the model."""

RESTARTED_SCRIPTS = _since(_RELEASE_050)
"""An early exit is no finish if the script has read `run.over`, or if a signal has caused it."""
TRACED_STAGES = _since(_RELEASE_050)
"""A later stage of training is found by following the callback, whatever the variables' names."""
LIBRARY_VALIDATION = _since(_RELEASE_050)
"""The callbacks evaluate through their library's own loop, and undo its effects on training."""
UNLOADED_CHECKPOINTS = _since(_RELEASE_050)
"""`transformers.Trainer` does not load its best checkpoint at the end of training."""

KEPT_RECORDS = _since(_RELEASE_060)
"""A validation that writes a file keeps its changes to the script's own attributes."""
STAGES_BY_NAME = _since(_RELEASE_060)
"""The names of calls tell a later stage where the callback cannot be followed."""
DICT_TYPES = _since(_RELEASE_060)
"""A state keeps the types `defaultdict`, `Counter` and `OrderedDict`."""

LOGGED_METRICS = _since(_RELEASE_070)
"""The callback records what a `transformers.Trainer` adds in `log`, or gets from an evaluator."""
OWN_LOG_OF_070 = range(_RELEASE_070, _RELEASE_080)
"""Every evaluation calls the script's own override of `log`."""
SAVED_INITIAL_STATE = _since(_RELEASE_070)
"""`keep` also replaces a checkpoint that a script wrote in a first round that did not count."""

JOINT_SCHEDULERS = _since(_RELEASE_080)
"""All schedulers of an optimiser follow the budget together, as the script alone steps them."""
READABLE_LIMITS = _since(_RELEASE_080)
"""A Lightning module that follows the budget reads its own `max_epochs` and `max_steps`."""

COUNTED_SCRIPTS = _since(_RELEASE_090)
"""A prepared script is told its step, and its epochs count batches and open new iterators."""


def read_rules(welcome: Mapping[str, Any]) -> int:
    """Returns the run's semantics version. A weir that does not send one is 0.2.0 or older.

    Args:
        welcome: The `welcome` message from weir.

    """
    return int(welcome.get("rules", _RELEASE_020))
