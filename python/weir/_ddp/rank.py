"""Leads one rank from its first steps with DDP's averaging to local steps, or leaves it alone."""

from __future__ import annotations

import os
import sys
import weakref
from collections.abc import Callable
from typing import Any

import torch.distributed as dist

from weir._ddp.averaging import Averaging
from weir._ddp.collectives import Collectives
from weir._ddp.job import RankJob
from weir._ddp.link import PlainRound
from weir._ddp.local_steps import LocalSteps
from weir._ddp.obstacles import find_module_obstacle, list_trained
from weir._ddp.trial import TRIAL_STEPS, Trial, Verdict
from weir._protocol.launch import refuse

_KEEP_DDP = "add --set problem.ddp=plain"


class Rank:
    """Receives the calls of a script that the patches have caught."""

    def __init__(self, job: RankJob) -> None:
        self._job, self._pid = job, os.getpid()
        self._collectives = Collectives()
        self.trial: Trial | None = Trial(job)
        self.local: LocalSteps | None = None
        self._plain: PlainRound | None = None
        self._ddps: list[weakref.ref[Any]] = []
        self._averagings: weakref.WeakKeyDictionary[Any, Averaging] = weakref.WeakKeyDictionary()
        self._optimizers: weakref.WeakSet[Any] = weakref.WeakSet()
        self._stepped: set[int] = set()  # those that have taken the newest step
        self._position = 0
        self._depth = 0  # of the calls of optimisers, since one may wrap another
        self._earlier_collectives = 0

    @staticmethod
    def has_verdict(job: RankJob) -> bool:
        """Returns whether another process of this rank has trained, as an earlier command has."""
        return (job.folder / f"verdict-{job.rank}").exists()

    @property
    def is_updating(self) -> bool:
        """Whether an optimiser is changing the weights, so that a use of the model is its own."""
        return self._depth > 0

    def add_ddp(self, ddp: Any) -> None:
        """Runs after the script has made a DDP module."""
        if self.trial is not None:
            self._check_group()
            self._ddps.append(weakref.ref(ddp))
            self.trial.watch(ddp)
        elif self.local is not None and not find_module_obstacle(ddp, self._job):
            # A module with further weights keeps DDP's averaging, which is right for all of them.
            if all(self.local.owns(list_trained([ddp]))):
                self.local.adopt(ddp)
                self._localise(ddp)

    def add_hook(self, ddp: Any, hook: Callable[[Any], Any]) -> bool:
        """Takes over the script's communication hook, unless weir leaves its module alone."""
        if self.trial is not None and ddp not in self._averagings:
            self._averagings[ddp] = Averaging(ddp, hook)
        return ddp in self._averagings

    def add_obstacle(self, reason: str) -> None:
        """Notes why local steps would be wrong."""
        if self.trial is not None:
            self.trial.obstacle = reason
        elif self.local is not None:
            refuse(f"{reason}, which local steps cannot follow: {_KEEP_DDP}")

    def begin_step(self, optimizer: Any) -> None:
        """Runs before an optimiser's step, and after its closure."""
        self._depth += 1
        if self._depth == 1:
            self._earlier_collectives = self._collectives.count
            if self.local is not None:
                self.local.add_optimizer(optimizer)
                if self.local.follows(optimizer):
                    self.local.begin_update(optimizer)

    def run_closure(self, optimizer: Any, closure: Callable[[], Any]) -> Any:
        """Calls a closure, whose collectives are not the optimiser's. Lightning trains in it."""
        if self._depth != 1:  # the closure of the outermost optimiser has this wrapper too
            depth, self._depth = self._depth, 1
            try:
                return closure()
            finally:
                self._depth = depth
        self._check_collectives(optimizer)
        if self.local is not None and self.local.follows(optimizer):
            self.local.interrupt_update()
        self._depth = 0
        loss = closure()
        self.begin_step(optimizer)
        return loss

    def end_step(self, optimizer: Any) -> None:
        """Runs after an optimiser's step."""
        self._depth = max(0, self._depth - 1)
        if self._depth > 0 or os.getpid() != self._pid:
            return
        self._check_collectives(optimizer)
        if id(optimizer) in self._stepped or not self._stepped:
            self._position, self._stepped = self._position + 1, set()
        self._stepped.add(id(optimizer))
        self._optimizers.add(optimizer)
        if self.trial is not None:
            self._continue_trial(self.trial)
        elif self.local is not None and self.local.follows(optimizer):
            self.local.end_update(optimizer)
        self.show_phase("training")

    def show_phase(self, phase: str) -> None:
        """Tells weir what a script with DDP's averaging is doing."""
        if self._plain is not None:
            self._plain.show_progress(self._position, phase)

    def end_script(self, *, has_failed: bool) -> None:
        """Runs at the exit of the process."""
        if os.getpid() != self._pid:
            return
        is_command = str(os.getppid()) == os.environ["WEIR_LAUNCHER"]
        if self.trial is not None and not has_failed and (self._ddps or is_command):
            self._conclude(Verdict(False, "the script has ended within its first steps"))
        if self.local is not None:
            self.local.close(has_failed=has_failed)
        elif self._plain is not None and not has_failed:
            self._plain.close(self._position)

    def _check_collectives(self, optimizer: Any) -> None:
        is_concerned = self.local is None or self.local.follows(optimizer)
        if self._collectives.count != self._earlier_collectives and is_concerned:
            self.add_obstacle(f"{type(optimizer).__name__} communicates in its step")

    def _check_group(self) -> None:
        if (dist.get_rank(), dist.get_world_size()) != (self._job.rank, self._job.size):
            refuse(
                f"the script makes itself rank {dist.get_rank()} of {dist.get_world_size()}, but "
                f"weir has started it as rank {self._job.rank} of {self._job.size}: start it as "
                "you would under torchrun, so that it reads RANK and WORLD_SIZE"
            )

    def _continue_trial(self, trial: Trial) -> None:
        if not (dist.is_initialized() or self._ddps):
            if (
                self._position > 4 * TRIAL_STEPS
                and self._job.mode != "plain"
                and self._job.size > 1
            ):
                refuse(
                    "the script trains without a process group, so all machines would do the same "
                    "work: give it the arguments that it needs under torchrun, or use weir.prepare "
                    f"without --ddp. If its group follows later, {_KEEP_DDP}"
                )
            return
        if len(self._stepped) < len(self._optimizers) and self._position < 2 * TRIAL_STEPS:
            return  # the step's other optimisers may follow
        if dist.is_initialized():
            self._check_group()
        if verdict := trial.end_step(self._list_ddps(), list(self._optimizers), self._position):
            if self._job.mode == "local" and not verdict.local:
                refuse(f"problem.ddp is local, but {verdict.reason}: leave that setting out")
            self._conclude(verdict)

    def _conclude(self, verdict: Verdict) -> None:
        job, self.trial = self._job, None
        (job.folder / f"verdict-{job.rank}").touch()
        if job.rank == 0 and not os.environ.get("WEIR_TRIAL"):
            choice = "local steps replace" if verdict.local else "the run keeps"
            print(f"weir: {choice} DDP's averaging, since {verdict.reason}", file=sys.stderr)
        if verdict.local:
            ddps = self._list_ddps()
            local = LocalSteps(job, ddps, verdict, self._collectives, self._position)
            for optimizer in self._optimizers:
                local.add_optimizer(optimizer)
            self.local = local
            for ddp in ddps:
                self._localise(ddp)
        elif job.is_leader:
            self._plain = PlainRound(job, verdict, self._collectives)

    def _list_ddps(self) -> list[Any]:
        return [ddp for reference in self._ddps if (ddp := reference()) is not None]

    def _localise(self, ddp: Any) -> None:
        assert self.local is not None
        if ddp not in self._averagings:
            self._averagings[ddp] = Averaging(ddp)
        self._averagings[ddp].localise(ddp, self.local.machine.group, self._count_pass)

    def _count_pass(self) -> None:
        assert self.local is not None
        if self._depth > 0:  # the script has caught an error of its optimiser, as for memory
            self._depth = 0
            self.local.interrupt_update()
        self.local.count_pass()
