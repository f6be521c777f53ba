"""Connects torch to a `Rank`. It patches classes, since hooks would be pickled with a model."""

from __future__ import annotations

import atexit
import functools
import sys
import time
from collections.abc import Callable
from types import TracebackType
from typing import Any

import torch
from torch.nn.parallel import DistributedDataParallel
from torch.optim.optimizer import (
    register_optimizer_step_post_hook,
    register_optimizer_step_pre_hook,
)

from weir._ddp.job import RankJob
from weir._ddp.local_steps import LocalSteps
from weir._ddp.rank import Rank
from weir._ddp.rounds import RunEndedError
from weir._prepare.rate_factor import wrap_closure
from weir._protocol.connection import explain_error
from weir._protocol.launch import report_failure
from weir._round.ending import ExitStatus
from weir._torch.parallel import unwrap
from weir._torch.ranks import is_communication_error
from weir._torch.tracing import is_compiling

_CAUSE_TIMEOUT = 10.0  # in which weir ends a rank whose error only follows from the job's end


def install_patches() -> None:
    """Runs when a process of `weir run --ddp` has imported torch."""
    job = RankJob()
    _bind_store(job)
    if not Rank.has_verdict(job):
        rank = Rank(job)
        _watch_ddp(rank)
        _watch_optimizers(rank)
        _watch_uses(rank)
        _watch_exit(rank, job)


def _patch(owner: Any, name: str, replacement: Callable[..., Any]) -> None:
    """Replaces a function by one that gets the original as its first argument."""
    original = getattr(owner, name)

    @functools.wraps(original)
    def patched(*args: Any, **named: Any) -> Any:
        if is_compiling():
            return original(*args, **named)
        return replacement(original, *args, **named)

    setattr(owner, name, patched)


def _bind_store(job: RankJob) -> None:
    def create_store(create: Any, host: str, port: int, rank: int, *args: Any, **named: Any) -> Any:
        if port != job.port or host != job.host:
            return create(host, port, rank, *args, **named)
        if rank == 0:
            job.serve_store()
        return create(host, port, 1, *args, **named)  # any other rank only connects

    _patch(sys.modules["torch.distributed.rendezvous"], "_create_c10d_store", create_store)


def _watch_ddp(rank: Rank) -> None:
    watched_classes: set[type] = set()

    def create(original: Any, ddp: Any, module: Any, *args: Any, **named: Any) -> None:
        _show(rank, lambda local: local.is_within(module))  # DDP spreads the weights of rank 0
        original(ddp, module, *args, **named)
        if (kind := type(unwrap(ddp))) not in watched_classes:
            watched_classes.add(kind)
            _patch(kind, "forward", forward)
        rank.add_ddp(ddp)

    def forward(original: Any, module: Any, *args: Any, **named: Any) -> Any:
        if not torch.is_grad_enabled():  # a model without dropout may be validated without eval()
            _show(rank, lambda local: local.is_root(module), "forward")
        return original(module, *args, **named)

    def register_hook(original: Any, ddp: Any, state: Any, hook: Any) -> None:
        if not rank.add_hook(ddp, functools.partial(hook, state)):
            original(ddp, state, hook)

    def register_builtin_hook(original: Any, *args: Any) -> None:
        rank.add_obstacle("DDP has a built-in communication hook")
        original(*args)

    def check_default_group(original: Any, ddp: Any) -> None:
        if rank.local is None or not rank.local.is_trained(ddp):
            original(ddp)

    def normalise(original: Any, layer: Any, *args: Any) -> Any:
        if rank.local is None or layer not in rank.local.modules:
            return original(layer, *args)
        own, layer.process_group = layer.process_group, rank.local.machine.group
        try:
            return original(layer, *args)
        finally:
            layer.process_group = own  # a group cannot be copied or saved

    _patch(DistributedDataParallel, "__init__", create)
    _patch(DistributedDataParallel, "register_comm_hook", register_hook)
    _patch(DistributedDataParallel, "_register_builtin_comm_hook", register_builtin_hook)
    _patch(DistributedDataParallel, "_check_default_group", check_default_group)
    _patch(torch.nn.SyncBatchNorm, "forward", normalise)


def _watch_optimizers(rank: Rank) -> None:
    def before(optimizer: Any, args: tuple[Any, ...], named: dict[str, Any]) -> Any:
        rank.begin_step(optimizer)
        return wrap_closure(args, named, lambda f: lambda: rank.run_closure(optimizer, f))

    def after(optimizer: Any, *_: Any) -> None:
        rank.end_step(optimizer)

    def keep_eager(hook: Callable[..., Any]) -> Callable[..., Any]:
        # The compiler takes a second to import, and an optimiser has done that by now.
        return lambda *args: (torch.compiler.disable(hook) if is_compiling() else hook)(*args)

    register_optimizer_step_pre_hook(keep_eager(before))
    register_optimizer_step_post_hook(keep_eager(after))


def _show(rank: Rank, is_meant: Callable[[LocalSteps], bool], use: str = "") -> None:
    if rank.local is not None and not rank.is_updating and is_meant(rank.local):
        rank.local.show_global_model(use)


def _watch_uses(rank: Rank) -> None:
    def train(original: Any, module: Any, mode: bool = True) -> Any:
        if not mode:
            rank.show_phase("validating")
            _show(rank, lambda local: local.is_trained(module))
        return original(module, mode)

    def state_dict(original: Any, module: Any, *args: Any, **named: Any) -> Any:
        _show(rank, lambda local: local.is_trained(module), "state_dict")
        return original(module, *args, **named)

    def save(original: Any, obj: Any, *args: Any, **named: Any) -> Any:
        _show(rank, lambda local: local.is_within(obj))
        return original(obj, *args, **named)

    _patch(torch.nn.Module, "train", train)
    _patch(torch.nn.Module, "state_dict", state_dict)
    _patch(torch.serialization, "save", save)
    torch.save = torch.serialization.save  # pickle finds a function by that name


def _watch_exit(rank: Rank, job: RankJob) -> None:
    print_exception, status = sys.excepthook, ExitStatus()

    def report(
        kind: type[BaseException], error: BaseException, stack: TracebackType | None
    ) -> None:
        if is_communication_error(error) or isinstance(error, RunEndedError):
            time.sleep(_CAUSE_TIMEOUT)
        report_failure(job.rank, explain_error(error)[0])
        print_exception(kind, error, stack)

    sys.excepthook = report
    atexit.register(
        lambda: rank.end_script(has_failed=hasattr(sys, "last_value") or status.has_failed)
    )
