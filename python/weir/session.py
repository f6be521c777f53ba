"""The trainer's side of the protocol: trainer/PROTOCOL.md, "Order of messages"."""

from __future__ import annotations

import json
import math
import mmap
import os
import platform
import sys
import traceback
from collections.abc import Callable, Mapping
from types import TracebackType
from typing import Any

import numpy as np
from numpy.typing import NDArray

from weir import semantics
from weir.layout import Layout
from weir.notices import UnsupportedError, take_warning
from weir.rules import Combiner, Rule
from weir.trainer import REPORTS_HAVE_SIX_FIELDS, Round, Run, Trainer
from weir.wire import Wire
from weir.worker import Worker

# Callback that receives the number of rounds so far, and the metrics of an evaluation.
Measured = Callable[[int, Mapping[str, float]], None]


class Session:
    """Dispatches weir's requests to a trainer or an aggregation function."""

    def __init__(
        self,
        trainer: Trainer | None,
        wire: Wire,
        memory: int,
        measured: Measured | None = None,
        raises: bool = False,
        combine: Rule | None = None,
    ) -> None:
        """Creates a session.

        Args:
            trainer: The trainer; None if the program only aggregates.
            wire: The connection to weir.
            memory: File descriptor of the shared memory.
            measured: Called with the result of each evaluation.
            raises: Whether every trainer exception propagates to the caller. Otherwise the session
                continues after a failed round.
            combine: The aggregation function, if any.

        """
        self._raises = raises
        self._trainer = trainer
        self._wire = wire
        self._memory = memory
        self._on_evaluation = measured
        self._rounds = 0
        self._sized_later = False
        self._rule = combine
        self._run: Run
        self._rules: int
        self._combiner: Combiner
        self._layout: Layout
        self._vectors: list[NDArray[Any]]
        self._worker: Any = None  # None in a process that only aggregates
        self._slots: list[Any]
        self._cancel: list[Any]

    def run(self) -> None:
        """Serves requests until weir sends `stop`."""
        token = REPORTS_HAVE_SIX_FIELDS.set(False)
        try:
            self._serve_requests()
        finally:  # the process may go on to other runs
            REPORTS_HAVE_SIX_FIELDS.reset(token)

    def _serve_requests(self) -> None:
        greet(self._wire)
        answers = {
            "welcome": self._welcome,
            "memory": self._map_memory,
            "start": self._start,
            "work": self._work,
            "evaluate": self._evaluate,
            "validate": self._validate,
            "combine": self._combine,
        }
        while True:
            message, state = self._wire.receive()
            if message["op"] == "stop":
                return
            try:
                if message["op"] not in answers:
                    raise ValueError(
                        f"weir sent {message['op']!r}: this package is older than the program weir"
                    )
                answers[message["op"]](message, state)
            except (Exception, SystemExit) as error:  # a library may call sys.exit on a bad file
                complain(self._wire, error, message.get("slot", 0))
                fatal = isinstance(error, UnsupportedError) or message["op"] not in _RECOVERABLE_OPS
                if self._raises or fatal or _is_cuda_initialized():
                    raise
                traceback.print_exception(error)

    def _welcome(self, message: dict[str, Any], _: bytearray) -> None:
        run = Run(
            clients=message["clients"],
            seed=int(message["seed"]),
            args=message.get("args") or {},
            local=message.get("local") or {},
            kind=message["kind"],
            hosted=message.get("hosted") or range(message["clients"]),
        )
        self._run, self._rules = run, semantics.read_rules(message)
        REPORTS_HAVE_SIX_FIELDS.set(self._rules in semantics.VALUES_OF_020)
        if "model" in message:  # this process only combines updates
            if self._rule is None:
                raise RuntimeError(
                    "this program combines no updates: end it with weir.serve(..., combine=rule), "
                    "or name another one in aggregate.command"
                )
            self._layout = Layout.of(message["model"])
            self._wire.send(op="describe", **self._layout.describe(), unweighted=True)
            return
        if self._trainer is None:
            raise RuntimeError(
                "this program only combines updates: name it in aggregate.command, "
                "and a trainer in problem.command"
            )
        private = message.get("privacy") == "sample"
        self._worker = Worker(
            self._trainer, run, self._rules, message.get("start"), private=private
        )
        self._layout = self._worker.model.layout
        sizes = _describe_sizes(self._trainer, run)
        self._sized_later = "sized_later" in sizes
        privacy: dict[str, Any] = {"privacy": "sample"} if private else {}
        self._wire.send(
            op="describe",
            **self._layout.describe(),
            metrics=directions(self._trainer.metrics),
            validates=type(self._trainer).validate is not Trainer.validate,
            **sizes,
            **self._worker.start_use,
            **privacy,
        )

    def _map_memory(self, message: dict[str, Any], _: bytearray) -> None:
        self._vectors = vectors(self._memory, message, self._layout)
        if self._worker is not None:
            self._slots = [self._worker.model.slot(v) for v in self._vectors]
        if self._rule is not None:
            self._combiner = Combiner(
                self._rule, self._memory, self._layout, self._run, self._rules
            )
        self._cancel = cancels(self._memory, message)

    def _start(self, message: dict[str, Any], _: bytearray) -> None:
        slot = message["slot"]
        self._worker.model.start(self._slots[slot])
        self._wire.send(op="started", slot=slot)

    def _work(self, message: dict[str, Any], state: bytearray) -> None:
        slot, local = message["slot"], self._worker.run.local
        if "lr" in message:  # by local.schedule
            local = {**local, "lr": message["lr"]}
        round = Round(
            client=message["client"],
            number=message["round"],
            version=message["version"],
            seed=int(message["seed"]),
            epochs=message["epochs"] or local.get("epochs", 0),
            local=local,
            steps=message.get("steps") or local.get("steps", 0),
            cancel=self._cancel[slot],
            privacy=message.get("privacy"),
        )
        self._rounds += 1
        report, state_after = self._worker.work(self._slots[slot], round, state)
        more = f'"ess":{_json_number(report.ess)},' if report.ess else ""
        if self._sized_later and self._trainer is not None:
            more += f'"own":{stated_size(self._trainer.samples(round.client))},'
        if guard := self._worker.privacy:
            more += f'"noisy_steps":{guard.noisy_steps},"items":{guard.items},'
        if report.metrics:
            more += f'"metrics":{json.dumps(measured(report.metrics))},'
        if warning := take_warning():
            more += f'"warning":{json.dumps(warning)},'
        # This is the only frequent message, so it is formatted by hand: json takes twice as long.
        loss = "" if report.loss is None else f'"loss":{_json_number(report.loss)},'
        self._wire.write(
            f'{{"op":"done","slot":{slot},{loss}"rms":{_json_number(report.rms)},'
            f'"samples":{int(report.samples)},"steps":{int(report.steps)},{more}"state":{len(state_after)}}}',
            state_after,
        )

    def _evaluate(self, message: dict[str, Any], _: bytearray) -> None:
        slot = message["slot"]
        metrics = self._worker.evaluate(self._slots[slot], message.get("version", 0))
        self._wire.send(op="measured", slot=slot, metrics=measured(metrics))
        if self._on_evaluation:
            self._on_evaluation(self._rounds, {k: v for k, v in metrics.items() if v is not None})

    def _validate(self, message: dict[str, Any], state: bytearray) -> None:
        slot = message["slot"]
        metrics, samples = self._worker.validate(
            self._slots[slot], message["client"], state, message.get("version", 0)
        )
        self._wire.send(
            op="validated",
            slot=slot,
            metrics=measured(metrics),
            samples=samples,
        )

    def _combine(self, message: dict[str, Any], state: bytearray) -> None:
        if self._rule is None:
            raise RuntimeError("aggregate.kind is program: give weir.simulate combine=rule")
        slot = message["slot"]
        after = self._combiner.combine(self._vectors[slot], message, state)
        self._wire.send(after, op="combined", slot=slot)


_RECOVERABLE_OPS = {"work", "evaluate", "validate"}
_NO_SLOT = -1  # a failure that answers no request ends the run


def _describe_sizes(trainer: Trainer, run: Run) -> dict[str, Any]:
    """Returns the fields of `describe` with the sizes of the hosted clients."""
    if type(trainer).samples is Trainer.samples:
        return {"samples": 1, "unweighted": True}
    samples = [0] * run.clients
    for client in run.hosted:
        if (size := trainer.samples(client)) is None:
            return {"samples": 1, "sized_later": True}
        samples[client] = int(size)
    return {"samples": samples[0] if len(set(samples)) == 1 else samples}


def stated_size(samples: int | None) -> int:
    """Checks the size that a client states after a round.

    Args:
        samples: What the user's `samples` returned.

    """
    if samples is None or samples < 1:
        raise ValueError(f"samples is {samples} after a round: return the client's size by then")
    return int(samples)


def _is_cuda_initialized() -> bool:
    """Returns whether an error may have left a GPU unusable, so that only a new process helps."""
    torch = sys.modules.get("torch")
    return torch is not None and torch.cuda.is_initialized()


def greet(wire: Wire) -> None:
    """Sends the `hello` message that opens the protocol.

    Args:
        wire: The connection to weir.

    """
    libraries = {
        n: str(sys.modules[n].__version__) for n in ("numpy", "torch", "jax") if n in sys.modules
    }
    language = f"Python {platform.python_version()}"
    wire.send(
        op="hello",
        protocol=1,
        language=language,
        libraries=libraries,
        vectors="shared",
        personal=True,
        statistics=True,
    )


def directions(metrics: Mapping[str, str]) -> list[dict[str, Any]]:
    """Returns the field `metrics` of the message `describe`.

    Args:
        metrics: For each metric, which direction is better: `up`, `down` or `neither`.

    """
    for name, better in metrics.items():
        if better not in ("up", "down", "neither"):
            raise ValueError(
                f'the metric {name} is better {better!r}: must be "up", "down" or "neither"'
            )
    return [
        {"name": name, "larger": better == "up"}
        | ({"neutral": True} if better == "neither" else {})
        for name, better in metrics.items()
    ]


def vectors(memory: int, message: dict[str, Any], layout: Layout) -> list[NDArray[Any]]:
    """Returns the vector in each slot of the shared memory.

    Args:
        memory: File descriptor of the shared memory.
        message: The `memory` message from weir.
        layout: The layout of the model vector.

    """
    shared = mmap.mmap(memory, message["bytes"])
    return [np.frombuffer(shared, layout.dtype, layout.dim, at) for at in message["slots"]]


def slots(memory: int, message: dict[str, Any], model: Any) -> list[Any]:
    """Returns the model's tensors in each slot of the shared memory.

    Args:
        memory: File descriptor of the shared memory.
        message: The `memory` message from weir.
        model: The model adapter, which has `layout` and `slot`.

    """
    return [model.slot(v) for v in vectors(memory, message, model.layout)]


def cancels(memory: int, message: dict[str, Any]) -> list[Any]:
    """Returns each slot's cancellation flag: a byte that becomes nonzero on cancellation.

    Args:
        memory: File descriptor of the shared memory.
        message: The `memory` message from weir.

    """
    shared = np.frombuffer(mmap.mmap(memory, message["bytes"]), np.uint8)
    offsets = message.get("cancel") or [None] * len(message["slots"])
    return [None if at is None else shared[at : at + 1] for at in offsets]


def complain(wire: Wire, error: BaseException, slot: int) -> None:
    """Reports a trainer error to weir, which decides whether the run continues.

    Args:
        wire: The connection to weir.
        error: The exception.
        slot: Index of the slot of the failed request.

    """
    if isinstance(error, UnsupportedError):
        wire.send(op="failed", slot=_NO_SLOT, error=str(error))
        return
    what, details = explain_error(error)
    wire.send(op="failed", slot=slot, error=what, traceback=details)


def explain_error(error: BaseException) -> tuple[str, str]:
    """Returns an error with its place in the user's code, and its traceback.

    Args:
        error: The exception.

    """
    what = "".join(traceback.format_exception_only(error)).strip()
    stack = error.__traceback__  # skip this package's frames, up to the call of the trainer
    while stack and stack.tb_frame.f_code.co_filename.startswith(os.path.dirname(__file__)):
        stack = stack.tb_next
    details = "".join(traceback.format_exception(type(error), error, stack))
    return _user_code_location(stack) + what, details


def _user_code_location(stack: TracebackType | None) -> str:
    """Returns the innermost line that is the user's own, not a library's: `train.py:15: `."""
    for frame in reversed(traceback.extract_tb(stack)):
        path = frame.filename
        if os.path.isfile(path) and not path.startswith((sys.prefix, sys.base_prefix)):
            return f"{os.path.basename(path)}:{frame.lineno}: "
    return ""


def _json_number(value: float) -> str:
    return repr(float(value)) if math.isfinite(value) else "null"


def measured(metrics: Mapping[str, float | None]) -> dict[str, float | None]:
    """Converts metrics for JSON, omitting those that were not measured (None).

    Args:
        metrics: The values by name.

    """
    return {name: number(value) for name, value in metrics.items() if value is not None}


def number(value: float) -> float | None:
    """Converts a number for JSON. NaN and infinities become None, and weir handles them.

    Args:
        value: The number.

    """
    return float(value) if math.isfinite(value) else None
