"""Chooses which of a script's step numbers a machine gets, since it takes only some steps."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

# Scripts log and copy weights at multiples of these. Each divisor of a number adds its weight.
_INTERVAL_WEIGHTS = {2: 1, 4: 1, 5: 1, 10: 2, 25: 3, 100: 1, 1000: 1}
_ROUND_RANK = 4  # that of 10 and 25
MAX_RANK = sum(_INTERVAL_WEIGHTS.values()) + 1
# A round number may displace a step this many steps away, which keeps the steps evenly spread.
_MAX_SHIFT = 2


def rank_number(number: int) -> int:
    """Returns how likely it is that a script acts on a number."""
    return sum(weight for n, weight in _INTERVAL_WEIGHTS.items() if number % n == 0)


def rank_step(step: int) -> int:
    """Returns the rank of a step, which a script may count from 0 or from 1."""
    return max(rank_number(step), rank_number(step + 1))


def choose_steps(steps: Sequence[int], count: int, rank: Callable[[int], int]) -> list[int]:
    """Returns evenly spread steps, in their order. It repeats some if there are too few.

    Args:
        steps: Those to choose from; at least one.
        count: How many to choose.
        rank: Says which steps to prefer.

    """
    total = len(steps)
    if count >= total:
        return [steps[i * total // count] for i in range(count)]
    ranks = {step: rank(step) for step in steps}
    windows = [steps[i * total // count : (i + 1) * total // count] for i in range(count)]
    chosen = [max(window, key=ranks.__getitem__) for window in windows]
    missed = [(step, i) for i, window in enumerate(windows) for step in window if step != chosen[i]]
    for step, i in sorted(missed, key=lambda pair: -ranks[pair[0]]):
        if ranks[step] < _ROUND_RANK:
            break
        near = range(max(0, i - _MAX_SHIFT), min(count, i + _MAX_SHIFT + 1))
        if free := [j for j in near if ranks[chosen[j]] < _ROUND_RANK]:
            chosen[min(free, key=lambda j: abs(j - i))] = step
    return sorted(chosen)


class DrySteps(NamedTuple):
    """The numbers at which a script may validate. Their iterations keep the global model.

    A script may ask for `step % every == 0` or `(step + 1) % every == 0`, and before or after its
    optimiser's step. So neither number can be that of a step which has an effect.
    """

    every: int
    last: int | None = None
    """The first of the numbers that end the script."""

    def includes(self, number: int) -> bool:
        """Returns whether a number's iteration is dry."""
        if self.last is not None and number >= self.last:
            return True
        return bool(self.every) and (number + 1) % self.every < 2

    def avoid(self, number: int) -> int:
        """Returns the nearest number that a step with an effect may have."""
        near = (number, number - 1, number + 1, number - 2)
        return next((n for n in near if n >= 0 and not self.includes(n)), number)

    def choose(self, steps: range, count: int, rank: Callable[[int], int] = rank_step) -> list[int]:
        """Returns a machine's steps. One that takes all of them follows the schedule exactly.

        Args:
            steps: Those to choose from.
            count: How many to choose.
            rank: Says which steps to prefer.

        """
        free = [step for step in steps if not self.includes(step)]
        return choose_steps(free if free and count < len(steps) else steps, count, rank)
