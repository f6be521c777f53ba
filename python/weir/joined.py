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
from weir.session import cancels, complain, directions, greet, number, read_rules, slots
from weir.session import measured as metrics
from weir.wire import Wire


def join() -> Joined:
    """Joins the run for which weir has started this script, as one of its clients.

    Started by hand, the script says how to run it, and ends.
    """
    return Joined(connect("problem: {{kind: program, command: [python, {script}], isolate: true}}"))


class Joined:
    """A client's part in a run."""

    client: int
    """The client that this process is, from 0."""
    clients: int
    """Number of clients."""
    seed: int
    """Seed of the run, the same for all clients."""
    args: Mapping[str, Any]
    """`problem.args` of the config."""
    local: Mapping[str, Any]
    """The section `local` of the config: `steps`, `lr` as `local.schedule` has it now, ..."""
    over: bool = False
    """Whether the run has ended. The script then has some seconds to end too."""

    def __init__(self, wire: Wire) -> None:
        self._wire = wire
        self._slot = 0
        self._module: Any = None
        sys.excepthook = self._failed
        atexit.register(self._left)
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
        self._stored = message.get("start")
        self._noise = NoiseGuard(message["kind"])
        self._clear()

    def attach(
        self,
        model: Any,
        optimizer: Any,
        *,
        every: int | None = None,
        samples: int | None = None,
        evaluate: Callable[[], Mapping[str, float | None]] | None = None,
        metrics: Mapping[str, Literal["up", "down", "neither"]] | None = None,
        statistics: Sequence[str] = (),
    ) -> None:
        """Loads the newest version into a torch model, and again after `every` optimiser steps.

        The last of these steps hands the trained model over, and returns when the next version is
        there. By default `every` is `local.steps` of the config, or with `local.steps_by_speed`
        what this client's speed allows.

        `samples` is the size of this client's data set, which is its weight. Without it, all
        clients count the same.

        weir calls `evaluate` between rounds, with the version to measure in `model`: in one
        client's process, or with `evaluate.by: clients` in all. `metrics` says what it returns, as
        in `Trainer`; by default a loss. `statistics` names frozen parameters that are averaged too.

        With several optimisers, as in a GAN, attach a module that holds all networks, and any of
        the optimisers or a list of them: the first one's steps count, and the exchange follows the
        step that ends an iteration.

        A script that replaces its model calls `attach` again. The round then continues in the new
        model, and of the options only `evaluate` counts.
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
        self._own = every
        self._every = every or self.local.get("steps") or 0
        if samples is not None and samples < 1:
            raise ValueError(f"samples is {samples}: a client needs data to train on")
        if self._every < 1:
            raise ValueError("a round has no length: set local.steps in the config, or every")
        if isinstance(model, torch.nn.parallel.DistributedDataParallel):
            self._refuse_processes(model.process_group.size())
        self._model, self._evaluate, self._weight = model, evaluate, samples or 1
        self._metrics = (metrics or {"loss": "down"}) if evaluate else {}
        double = any(p.dtype == torch.float64 for p in model.parameters() if p.requires_grad)
        self._module = Module(
            bare(model),
            "mean",
            "float64" if double else "float32",
            statistics=statistics,
            rules=self._rules,
            resets=False,
            stored=self._stored,
        )
        own: dict[str, Any] = {"unweighted": True} if samples is None else {"own": samples}
        self._wire.send(
            op="describe",
            **self._module.layout.describe(),
            metrics=directions(self._metrics),
            samples=1,
            **own,
            **self._module.start_use,
        )
        self._schedule = Schedule(self.local)
        self.local = self._schedule.local
        self._optimizers = Optimizers(self._module, self._schedule, self._stepped)
        self._optimizers.attach(optimizer)
        self._wait()

    def log(self, loss: Any, samples: int = 1) -> None:
        """Notes the mean loss of some samples: a number or a tensor.

        Called before the optimiser's step, it counts in the round of that step. A loss that is not
        finite, whose step GradScaler skips, is left out of the round's mean.
        """
        self._losses.add(loss, samples)

    def _attach_again(self, model: Any, optimizer: Any, evaluate: Any) -> None:
        from weir.tensors import bare

        self._module.continue_in(bare(model))
        self._model = model
        if evaluate and self._evaluate:
            self._evaluate = evaluate
        self._optimizers.attach(optimizer)

    def _refuse_processes(self, count: int) -> None:
        """Ends the run if a library trains this client in several processes."""
        if count > 1:
            raise UnsupportedError(f"the script trains in {count} processes. {ONE_PROCESS}")

    def _widen(self, loss: Any) -> Any:
        """Returns a loss without its graph, in a type in which a callback may add it up."""
        loss = loss.detach()
        return loss.float() if self._rules >= RULES_V4 and loss.element_size() < 4 else loss

    def _clear(self) -> None:
        self._losses = Losses() if self._rules >= RULES_V4 else NarrowLosses()

    def _stepped(self) -> None:
        """Runs after each step that ends an iteration."""
        steps = self._optimizers.steps
        if self.over or (steps < self._every and not self._cancelled()):
            return
        self._noise.check_round()
        self._follow()
        self._module.verify()
        self._module.store(self._slots[self._slot])
        loss, samples = self._losses.summarize()
        # Without a loss weir knows that nobody measured it. 0 would be a very good one.
        more: dict[str, Any] = {} if loss is None else {"loss": number(loss)}
        if warning := take_warning():
            more["warning"] = warning
        self._wire.send(op="done", slot=self._slot, rms=0, samples=samples, steps=steps, **more)
        self._wait()

    def _follow(self) -> None:
        self._module.follow(self._module.index.model)

    def _cancelled(self) -> bool:
        """Whether weir no longer wants this round: the next one begins at once."""
        cancel = self._cancel[self._slot]
        return cancel is not None and bool(cancel[0])

    def _wait(self) -> None:
        """Answers weir until it has work for this client, or the run is over."""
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
                self._wire.send(op="measured", slot=slot, metrics=self._measure(slot))
            elif op == "validate":
                self._wire.send(
                    op="validated", slot=slot, metrics=self._measure(slot), samples=self._weight
                )
            elif op == "work":
                self._module.load(self._slots[slot])
                seed_everything(int(message["seed"]))
                self._noise.begin_round()
                self._slot, self._optimizers.steps = slot, 0
                if self._rules >= RULES_V4:
                    self._schedule.begin_round(message.get("lr"))
                self._every = self._own or message.get("steps") or self._every
                self._clear()
                return
            else:
                self._slot = slot
                raise ValueError(f"weir sent {op!r}: this package is older than the program weir")

    def _measure(self, slot: int) -> dict[str, float | None]:
        """Returns the metrics of the model, which keeps its modes. Work loads all else anew."""
        import torch

        def evaluate() -> Any:
            assert self._evaluate is not None  # else there are no metrics, and weir does not ask
            measured = self._evaluate()
            self._follow()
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
        if not isinstance(measured, Mapping) or measured.keys() != self._metrics.keys():
            raise ValueError(
                f"evaluate returned {measured}: return a dict with {list(self._metrics)}"
            )
        return metrics({k: None if v is None else float(v) for k, v in measured.items()})

    def _failed(
        self, kind: type[BaseException], error: BaseException, stack: TracebackType | None
    ) -> None:
        """Runs when an exception ends the script."""
        complain(self._wire, error, self._slot)
        self.over = True  # for _left
        sys.__excepthook__(kind, error, stack)

    def _left(self) -> None:
        """Runs at the end of the script."""
        if not self.over:
            complain(
                self._wire,
                RuntimeError("the script has ended before the run: train until run.over"),
                self._slot,
            )


def size(loader: Any) -> int | None:
    """Returns the length of a DataLoader's data set, None if it has none, as that of a stream."""
    try:
        return len(loader.dataset)
    except (AttributeError, TypeError):
        return None
