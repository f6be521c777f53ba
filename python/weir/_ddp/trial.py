"""Decides in a script's first steps, which are DDP's own, whether local steps follow."""

from __future__ import annotations

import json
import math
import os
import time
from collections.abc import Sequence
from contextlib import ExitStack
from typing import Any, NamedTuple

import torch

from weir._ddp.job import RankJob
from weir._ddp.obstacles import find_obstacle, list_trained
from weir._prepare.rate_factor import is_adaptive

TRIAL_STEPS = 6
# Local steps make between 50 and 80% of DDP's progress, so they pay once DDP spends half of its
# time on averaging. Below the second limit, weir's own rounds would cost more than that.
_MAX_AVERAGING_SHARE, _NEGLIGIBLE_SECONDS = 1.0, 0.02
_URGENT_SECONDS = 1.0  # such an averaging is no noise, and too slow to be measured again
_AGREEMENT_TIMEOUT, _AGREEMENT_INTERVAL = 30.0, 0.002


class Verdict(NamedTuple):
    """The field `ddp` of a timeline: trainer/PROTOCOL.md."""

    local: bool
    reason: str
    step_seconds: float = 0.0
    averaging_seconds: float = 0.0
    adaptive: bool = False


def _await_device(tensor: torch.Tensor) -> None:
    if tensor.is_cuda:
        torch.cuda.current_stream(tensor.device).synchronize()


class Trial:
    """Times the steps, and their waits for DDP's averaging. All ranks come to one verdict."""

    def __init__(self, job: RankJob) -> None:
        self._job = job
        self.obstacle = ""
        """Why local steps would be wrong, if the script has shown that."""
        self._hooks = ExitStack()
        self._read_time = time.monotonic
        self._began = self._read_time()
        self._last_gradient_at: float | None = None
        self._waited, self._judged_steps = 0.0, 0
        self._step_seconds = self._averaging_seconds = math.inf

    def watch(self, ddp: Any) -> None:
        """Times the averaging of a new DDP module."""
        weights = list_trained([ddp])
        if self._job.is_simulated and not weights[0].is_cuda:  # the ranks share the cores
            self._read_time = time.process_time
        self._began = self._read_time()
        for weight in weights:
            self._hooks.enter_context(
                weight.register_post_accumulate_grad_hook(self._note_gradient)
            )

    def end_step(
        self, ddps: Sequence[Any], optimizers: Sequence[Any], steps: int
    ) -> Verdict | None:
        """Runs after each call of an optimiser, and returns the verdict once there is one.

        Args:
            ddps: The script's DDP modules.
            optimizers: Those that have taken a step.
            steps: The steps so far. Several optimisers may have a part in one.

        """
        weights, is_last = list_trained(ddps), steps >= TRIAL_STEPS
        held = {id(p) for o in optimizers for group in o.param_groups for p in group["params"]}
        if not is_last and (not weights or any(id(p) not in held for p in weights)):
            return None  # a further optimiser may follow
        if steps == self._judged_steps:
            return None
        self._judged_steps = steps
        self._record_times(weights)
        if weights:
            own = self.obstacle or find_obstacle(ddps, optimizers, self._job)
            verdict = self._agree(own, is_last=is_last, adaptive=all(map(is_adaptive, optimizers)))
        else:
            reason = "the script trains without DistributedDataParallel, as with FSDP"
            verdict = self._settle(Verdict(False, reason, self._step_seconds))
        if verdict is not None:
            self._hooks.close()
        self._began = self._read_time()
        return verdict

    def _note_gradient(self, weight: torch.Tensor) -> None:
        _await_device(weight)
        if self._last_gradient_at is None:
            # DDP waits in a callback that it queues later, so only a second one follows that.
            queue = torch.autograd.Variable._execution_engine.queue_callback
            queue(lambda: queue(lambda: self._end_pass(weight)))
        self._last_gradient_at = self._read_time()

    def _end_pass(self, weight: torch.Tensor) -> None:
        _await_device(weight)
        self._waited += self._read_time() - (self._last_gradient_at or self._read_time())
        self._last_gradient_at = None

    def _record_times(self, weights: Sequence[torch.Tensor]) -> None:
        """Keeps the shortest times, since a compilation or a stall only adds to them."""
        job, waited, self._waited = self._job, self._waited, 0.0
        self._step_seconds = min(self._step_seconds, self._read_time() - self._began - waited)
        if job.is_simulated:  # a ring sends all gradients twice over each link, less one share
            bits = 16 * sum(p.nbytes for p in weights) * (1 - 1 / job.size)
            waited = bits / job.bits_per_second if job.bits_per_second else 0.0
        self._averaging_seconds = min(self._averaging_seconds, waited)

    def _agree(self, obstacle: str, *, is_last: bool, adaptive: bool) -> Verdict | None:
        job, store = self._job, self._job.store
        keys = [f"trial/{self._judged_steps}/{rank}" for rank in range(job.size)]
        store.set(
            keys[job.rank], json.dumps([obstacle, self._step_seconds, self._averaging_seconds])
        )
        deadline = time.monotonic() + _AGREEMENT_TIMEOUT
        while not store.check(keys):
            if store.check(["verdict"]) or time.monotonic() > deadline:
                return self._settle(Verdict(False, "the ranks differ in their first steps"))
            time.sleep(_AGREEMENT_INTERVAL)
        obstacles, steps, waits = zip(*map(json.loads, store.multi_get(keys)), strict=True)
        step, wait = max(steps), min(waits)  # the other ranks also wait for the slowest
        is_costly = wait > max(_MAX_AVERAGING_SHARE * step, _NEGLIGIBLE_SECONDS)
        is_urgent = wait > _URGENT_SECONDS and is_costly and not os.environ.get("WEIR_TRIAL")
        if not (is_last or is_urgent):
            return None
        is_local, reason = job.mode == "local", f"problem.ddp is {job.mode}"
        if any(obstacles) and job.mode != "plain":
            is_local, reason = False, next(filter(None, obstacles))
        elif job.mode == "auto":
            is_local = is_costly
            reason = f"averaging takes {wait * 1e3:.0f} ms beside a step of {step * 1e3:.0f} ms"
            if job.is_simulated and not job.bits_per_second:
                reason = "the simulated links have no limit: set one with --bandwidth"
        return self._settle(Verdict(is_local, reason, step, wait, adaptive))

    def _settle(self, proposal: Verdict) -> Verdict:
        """Returns the first proposal of any rank."""
        return Verdict(
            *json.loads(self._job.store.compare_set("verdict", "", json.dumps(proposal)))
        )
