"""Moves the model of a script for torchrun to and from weir's slots."""

from __future__ import annotations

from typing import Any

from weir._ddp.link import Link
from weir._ddp.weight_watch import WeightWatch
from weir._round.overlap import Overlap
from weir._torch.binding import Module
from weir._torch.ranks import Ranks

_JUMP_ROUNDS = 4  # within which error feedback has sent nearly all of a jump


class SharedModel:
    """The exchange of a machine's first rank. It never overwrites what the script has loaded."""

    def __init__(self, module: Module, link: Link, watch: WeightWatch) -> None:
        self._module, self._requests, self._watch = module, link.requests, watch
        self._overlap = Overlap(Ranks(), module, link.welcome["local"])
        self._takes_changes = module.is_stored_exactly
        self._skips_version = False
        self._jump_rounds = 0
        self.has_changed = False
        """Whether the machine's other ranks may have other weights than this one."""
        self.is_tainted = False
        """Whether weir has refused a round, whose traces the optimisers must drop."""
        self.is_replaced = watch.is_replaced

    @property
    def is_jumping(self) -> bool:
        """Whether the updates still carry a jump to other weights."""
        return self._jump_rounds > 0

    def store(self, work: dict[str, Any]) -> dict[str, Any]:
        """Writes the model into the slot, and returns further fields of the answer."""
        self._note_jump()
        self._module.follow(self._module.index.model)
        self._module.store(self._requests.tensors)
        if not self._takes_changes:
            self._overlap.record_sent(work | {"overlap": 1})
        fields = {"jump": int(self.is_jumping), "continues": self._takes_changes}
        self._skips_version, self._jump_rounds = False, max(0, self._jump_rounds - 1)
        return fields

    def skip_round(self) -> dict[str, Any]:
        """Leaves the slot as it is. The next update then makes up for the missed version."""
        self._skips_version = True
        return {"jump": 0}

    def catch_up(self, work: dict[str, Any]) -> None:
        """Gives the model a round's version, plus its steps since `store`."""
        self._note_jump()
        is_tainted, slot = bool(work.get("tainted")), self._requests.tensors
        if self._skips_version and not is_tainted:
            return
        self._module.follow(self._module.index.model)
        if "change" in work and not is_tainted:
            self._module.add_change(self._requests.get_tensors(work["change"]), slot)
        elif self._overlap.steps and not is_tainted:
            self._overlap.end()
            self._module.load(slot)
            self._overlap.carry_over()
        else:
            self._module.load(slot)
        self._watch.accept()
        self.has_changed, self.is_tainted = True, self.is_tainted or is_tainted

    def load_version(self) -> None:
        """Gives the model exactly the version of the open round."""
        self._module.follow(self._module.index.model)
        self._module.load(self._requests.tensors)
        self._watch.accept()
        self.has_changed = True

    def _note_jump(self) -> None:
        if self._watch.take_jump():
            self._skips_version, self._jump_rounds = True, _JUMP_ROUNDS
