"""Training scripts that keep their own loop, and exchange the model every few steps."""

from __future__ import annotations

import atexit
import sys
from collections.abc import Callable, Mapping, Sequence
from types import TracebackType
from typing import Any, Literal

from weir.layout import RULES_V4
from weir.losses import Losses, NarrowLosses
from weir.noise import NoiseGuard
from weir.notices import UnsupportedError, take_warning
from weir.running import MEMORY, ONE_PROCESS, connect
from weir.seeds import seed_everything
from weir.session import (
    cancels,
    complain,
    directions,
    greet,
    number,
    read_rules,
    slots,
    stated_size,
)
from weir.session import measured as metrics
from weir.wire import Wire

Metrics = Mapping[str, float | None]


def join() -> Joined:
    """Joins the run that started this script, as one of its clients.

    If weir did not start the script, this function prints usage instructions and exits.

    Returns:
        The handle with which the script attaches its model.

    """
    return Joined(connect("problem: {{kind: program, command: [python, {script}], isolate: true}}"))


class Joined:
    """A training script's connection to a run, as returned by `weir.join()`."""

    client: int
    """Index of the client that this process runs, from 0."""
    clients: int
    """Number of clients."""
    seed: int
    """Seed of the run, the same for all clients."""
    args: Mapping[str, Any]
    """`problem.args` of the config."""
    local: Mapping[str, Any]
    """The config's `local` section: `steps`, `lr` (the current scheduled learning rate), ..."""
    over: bool = False
    """Whether the run has finished. The script then has a few seconds to exit."""

    def __init__(self, wire: Wire) -> None:
        """Performs the handshake with weir. Use `weir.join()` instead of calling this.

        Args:
            wire: The connection to weir.

        """
        self._wire = wire
        self._slot = 0
        self._module: Any = None
        sys.excepthook = self._report_exception
        atexit.register(self._report_early_exit)
        greet(wire)
        message, _ = wire.receive()
        if message["op"] == "stop":
            self.over = True
            sys.exit()
        if "client" not in message:
            raise RuntimeError("set problem.isolate: true, so that each client has a process")
        self.client = message["client"]
        self.clients = message["clients"]
        self.seed = int(message["seed"])
        self.args = message.get("args") or {}
        self.local = message.get("local") or {}
        self._rules = read_rules(message)
        self._start_tensors = message.get("start")
        self._noise = NoiseGuard(message["kind"])
        self._reset_losses()

    def attach(
        self,
        model: Any,
        optimizer: Any,
        *,
        every: int | None = None,
        samples: int | Callable[[], int] | None = None,
        evaluate: Callable[[], Metrics | tuple[Metrics, int]] | None = None,
        metrics: Mapping[str, Literal["up", "down", "neither"]] | None = None,
        statistics: Sequence[str] = (),
    ) -> None:
        """Loads the global model into a torch model, now and after every `every` steps.

        The last optimiser step of a round sends the trained model to weir, and blocks until the
        next version arrives.

        With several optimisers, as in a GAN, attach a module that holds all networks, and any of
        the optimisers or a list of them. The first optimiser's steps are counted, and the exchange
        follows the step that ends an iteration.

        A script that replaces its model calls `attach` again. The round then continues with the new
        model, and all options except `evaluate` are ignored.

        Args:
            model: The torch module to train.
            optimizer: The torch optimiser, or a list of optimisers.
            every: Optimiser steps per round. The default is `local.steps` of the config or, with
                `local.steps_by_speed`, what this client's speed allows.
            samples: Size of this client's data set, which is its aggregation weight. By default all
                clients have equal weight. If the size is known only after the first round, pass a
                function that returns it.
            evaluate: Returns the metrics of `model`. weir calls it between rounds, after loading
                the version to evaluate: in one client's process, or in all with `evaluate.by:
                clients`. It may return a pair of the metrics and the number of samples evaluated,
                which then replaces `samples` as the weight of the metrics.
            metrics: The metrics that `evaluate` returns and which direction is better, as in
                `Trainer.metrics`. The default is a loss.
            statistics: Names of frozen parameters that are averaged too.

        """
        import torch

        from weir.binding import Module
        from weir.optimizers import Optimizers, Schedule
        from weir.tensors import bare

        if isinstance(optimizer, list | tuple):
            optimizer = optimizer[0]
        if self._module is not None:
            self._attach_again(model, optimizer, evaluate)
            return
        self._fixed_steps = every
        self._steps_per_round = every or self.local.get("steps") or 0
        if samples is not None and not callable(samples) and samples < 1:
            raise ValueError(f"samples is {samples}: a client needs data to train on")
        if self._steps_per_round < 1:
            raise ValueError("the round length is not set: set local.steps in the config, or every")
        if isinstance(model, torch.nn.parallel.DistributedDataParallel):
            self._require_single_process(model.process_group.size())
        self._model, self._evaluate = model, evaluate
        self._count_samples = samples if callable(samples) else None
        self._weight = 1 if callable(samples) else samples or 1
        self._metrics = (metrics or {"loss": "down"}) if evaluate else {}
        double = any(p.dtype == torch.float64 for p in model.parameters() if p.requires_grad)
        self._module = Module(
            bare(model),
            "mean",
            "float64" if double else "float32",
            statistics=statistics,
            rules=self._rules,
            resets=False,
            stored=self._start_tensors,
        )
        own: dict[str, Any] = {"unweighted": True} if samples is None else {"own": self._weight}
        if callable(samples):
            own = {"sized_later": True}
        self._wire.send(
            op="describe",
            **self._module.layout.describe(),
            metrics=directions(self._metrics),
            samples=1,
            validates=True,
            **own,
            **self._module.start_use,
        )
        self._schedule = Schedule(self.local)
        self.local = self._schedule.local
        self._optimizers = Optimizers(self._module, self._schedule, self._after_iteration)
        self._optimizers.attach(optimizer)
        self._wait_for_round()

    def log(self, loss: Any, samples: int = 1) -> None:
        """Records the training loss of a batch.

        Call it before the optimiser's step, so that the loss counts in the round of that step. A
        non-finite loss, whose step GradScaler skips, is left out of the round's mean.

        Args:
            loss: The mean loss, as a number or a tensor.
            samples: Number of samples that the loss averages over.

        """
        self._losses.add(loss, samples)

    def _attach_again(self, model: Any, optimizer: Any, evaluate: Any) -> None:
        from weir.tensors import bare

        self._module.continue_in(bare(model))
        self._model = model
        if evaluate and self._evaluate:
            self._evaluate = evaluate
        self._optimizers.attach(optimizer)

    def _require_single_process(self, count: int) -> None:
        """Ends the run if a library trains this client in several processes."""
        if count > 1:
            raise UnsupportedError(f"the script trains in {count} processes. {ONE_PROCESS}")

    def _detach_loss(self, loss: Any) -> Any:
        """Returns a loss without its graph, in a type in which a callback may add it up."""
        loss = loss.detach()
        return loss.float() if self._rules >= RULES_V4 and loss.element_size() < 4 else loss

    def _reset_losses(self) -> None:
        self._losses = Losses() if self._rules >= RULES_V4 else NarrowLosses()

    def _after_iteration(self) -> None:
        """Runs after each step that ends an iteration."""
        steps = self._optimizers.steps
        if self.over or (steps < self._steps_per_round and not self._is_cancelled()):
            return
        self._noise.check_round()
        self._rebind_tensors()
        self._module.verify()
        self._module.store(self._slots[self._slot])
        loss, samples = self._losses.summarize()
        # Omit a loss that was not measured: 0 would look like a perfect loss.
        more: dict[str, Any] = {} if loss is None else {"loss": number(loss)}
        if self._count_samples:
            more["own"] = self._weight = stated_size(self._count_samples())
        if warning := take_warning():
            more["warning"] = warning
        self._wire.send(op="done", slot=self._slot, rms=0, samples=samples, steps=steps, **more)
        self._wait_for_round()

    def _rebind_tensors(self) -> None:
        self._module.follow(self._module.index.model)

    def _is_cancelled(self) -> bool:
        """Whether weir no longer wants this round: the next one begins at once."""
        cancel = self._cancel[self._slot]
        return cancel is not None and bool(cancel[0])

    def _wait_for_round(self) -> None:
        """Serves weir's requests until this client gets its next round or the run finishes."""
        while True:
            message, _ = self._wire.receive()
            op, slot = message["op"], message.get("slot", 0)
            if op == "stop":
                self.over = True
                return
            if op == "memory":
                self._slots = slots(MEMORY, message, self._module)
                self._cancel = cancels(MEMORY, message)
            elif op == "start":
                self._module.start(self._slots[slot])
                self._wire.send(op="started", slot=slot)
            elif op == "evaluate":
                self._wire.send(op="measured", slot=slot, metrics=self._measure(slot)[0])
            elif op == "validate":
                measured, samples = self._measure(slot)
                self._wire.send(op="validated", slot=slot, metrics=measured, samples=samples)
            elif op == "work":
                self._module.load(self._slots[slot])
                seed_everything(int(message["seed"]))
                self._noise.begin_round()
                self._slot, self._optimizers.steps = slot, 0
                if self._rules >= RULES_V4:
                    self._schedule.begin_round(message.get("lr"))
                self._steps_per_round = (
                    self._fixed_steps or message.get("steps") or self._steps_per_round
                )
                self._reset_losses()
                return
            else:
                self._slot = slot
                raise ValueError(f"weir sent {op!r}: this package is older than the program weir")

    def _measure(self, slot: int) -> tuple[dict[str, float | None], int]:
        """Returns the metrics of the model in a slot and their weight; keeps train/eval modes."""
        import torch

        def evaluate() -> Any:
            assert self._evaluate is not None  # weir only evaluates if metrics were declared
            measured = self._evaluate()
            self._rebind_tensors()
            return measured

        modes = [(m, m.training) for m in self._model.modules()]
        self._model.eval()
        try:
            with torch.no_grad():
                measured = self._module.counters.measure(
                    lambda: self._module.load(self._slots[slot]), evaluate
                )
        finally:
            for module, training in modes:
                module.training = training
        self._module.verify()
        samples = self._weight
        if isinstance(measured, tuple) and len(measured) == 2:
            measured, samples = measured[0], int(measured[1])
        if not isinstance(measured, Mapping) or measured.keys() != self._metrics.keys():
            raise ValueError(
                f"evaluate returned {measured}: return a dict with {list(self._metrics)}"
            )
        return metrics({k: None if v is None else float(v) for k, v in measured.items()}), samples

    def _report_exception(
        self, kind: type[BaseException], error: BaseException, stack: TracebackType | None
    ) -> None:
        """Runs when an exception ends the script."""
        complain(self._wire, error, self._slot)
        self.over = True  # for _report_early_exit
        sys.__excepthook__(kind, error, stack)

    def _report_early_exit(self) -> None:
        """Runs at the end of the script."""
        if not self.over:
            complain(
                self._wire,
                RuntimeError("the script has ended before the run: train until run.over"),
                self._slot,
            )


def size(loader: Any) -> int | None:
    """Returns the length of a DataLoader's data set, or None if it has none (a stream).

    Args:
        loader: The DataLoader.

    """
    try:
        return len(loader.dataset)
    except (AttributeError, TypeError):
        return None
