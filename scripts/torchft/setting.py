"""The experiment that both systems run: its model, its machines and its schedules."""

import sys
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from torch.nn import Module

    from gpt import GPT

HERE = Path(__file__).resolve().parent
EXAMPLE = HERE.parents[1] / "examples/gpt-shakespeare"
sys.path.append(str(EXAMPLE))

WIDTH, LAYERS, BATCH, LR = 32, 2, 4, 0.003  # BATCH is that of one rank
RANKS = 2
STEP_SECONDS = (0.1, 0.1, 0.1, 0.3)  # by site
LINK_BITS_PER_SECOND = 1e6
TARGET_LOSS = 2.45


class Schedule(NamedTuple):
    """When sites exchange their models, and the outer optimiser. Steps are those of a fast site."""

    steps: int
    momentum: float
    outer_lr: float = 0.7
    by_speed: bool = False  # the slow site takes fewer steps, so that nobody waits for it
    delay: int = 0  # steps during an exchange: fragment_sync_delay, or local.overlap
    fragments: int = 1  # torchft's parts of the model, which are exchanged in turn
    alpha: float = 0  # torchft's fragment_update_alpha: the share of the local model that stays

    def scale_steps(self, steps: int, site: int) -> int:
        """Returns the steps that a site takes while a fast one takes these."""
        return round(steps * min(STEP_SECONDS) / STEP_SECONDS[site]) if self.by_speed else steps


def split_model(model: "GPT", fragments: int) -> list["Module"]:
    """Returns the model in one part, or in two of about equal size."""
    from torch.nn import ModuleList

    if fragments == 1:
        return [model]
    half = LAYERS // 2
    first = ModuleList([model.symbol, model.place, *model.blocks[:half]])
    return [first, ModuleList([*model.blocks[half:], model.head])]
