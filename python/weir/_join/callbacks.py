"""What the callbacks for Hugging Face and Lightning have in common."""

from __future__ import annotations

import traceback
from collections.abc import Callable, Mapping
from typing import Any

from weir._join import stage_names, stages
from weir._protocol import semantics
from weir._protocol.notices import warn
from weir._round.metric_names import name_metric
from weir.joined import Joined

Validation = Callable[[], tuple[Mapping[str, Any], int]]
"""Runs a library's validation, and returns its metrics and the number of samples."""


def add_default_evaluation(
    run: Joined, options: dict[str, Any], validate: Validation | None
) -> None:
    """Makes a library's own validation the evaluation of the run, unless the options name another.

    Args:
        run: The script's run.
        options: The keyword arguments for `Joined.attach`, which are changed.
        validate: The validation, or None if this client has no data for it.

    """
    if "evaluate" in options or run._rules not in semantics.CALLBACKS_EVALUATE:
        return
    run._has_open_metrics = True  # also without data: the other clients may have some
    has_failed = False

    def evaluate() -> tuple[dict[str, float], int]:
        nonlocal has_failed
        if validate is None or has_failed:
            return {}, 0
        try:
            metrics, samples = validate()
        except Exception as error:  # the script has not asked for it, so it must not end the run
            has_failed = True
            traceback.print_exception(error)
            run._evaluator.stop_watching()
            warn(
                "validation_failed",
                f"evaluate: the trainer's validation has failed ({error!r}): pass evaluate",
            )
            return {}, 0
        numbers = {
            name_metric(name): float(value)
            for name, value in metrics.items()
            if hasattr(value, "__float__") and getattr(value, "ndim", 0) == 0
        }
        return numbers, samples if run._job.ranks.rank == 0 else 0  # every rank counts all samples

    if validate is not None:
        options["evaluate"] = evaluate


def should_finish(run: Joined, trainer: Any, finishes: bool | None) -> bool:
    """Returns whether the end of a trainer's training is the end of its client's part.

    Args:
        run: The script's run.
        trainer: The library's trainer.
        finishes: The callback's option. A script that reads `run.over` may train again.

    """
    if finishes is not None:
        return finishes
    if run._ending.is_watched:
        return False
    is_last_stage = not stages.will_train_again(trainer, if_unsure=stage_names.will_train_again())
    run._ending.is_inferred |= is_last_stage and not run._ending.is_over
    return is_last_stage
