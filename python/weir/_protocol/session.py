"""The trainer's side of the protocol: trainer/PROTOCOL.md, "Order of messages"."""

from __future__ import annotations

import sys
import traceback
from collections.abc import Callable, Mapping
from typing import Any

from numpy.typing import NDArray

from weir._protocol import semantics
from weir._protocol.budget import RoundBudget, read_budget
from weir._protocol.connection import Connection, Handler, dispatch, stated_size
from weir._protocol.layout import Layout
from weir._protocol.notices import ClientFinishedError, UnsupportedError
from weir._protocol.trainer_runner import Worker
from weir._protocol.unread_keys import UnreadKeys
from weir._protocol.wire import Wire
from weir.rules import Combiner, Rule
from weir.selection import Select, Selector
from weir.trainer import Report, Round, Run, Trainer

# Callback that receives the number of rounds so far, and the metrics of an evaluation.
Measured = Callable[[int, Mapping[str, float]], None]


class Session:
    """Dispatches weir's requests to a trainer, and to functions that aggregate or select."""

    def __init__(
        self,
        trainer: Trainer | None,
        wire: Wire,
        memory: int,
        measured: Measured | None = None,
        raises: bool = False,
        combine: Rule | None = None,
        select: Select | None = None,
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
            select: The selection function, if any.

        """
        self._raises = raises
        self._trainer = trainer
        self._connection = Connection(wire, memory)
        self._on_evaluation = measured
        self._rounds = 0
        self._sized_later = False
        self._rule = combine
        self._select_function = select
        self._selector: Selector | None = None
        # Those of weir's own adapters are there in case the run needs them.
        self._functions = [
            name
            for name, function in (("combine", combine), ("select", select))
            if function is not None and not type(function).__module__.startswith("weir.")
        ]
        self._run: Run
        self._rules: int
        self._budget: RoundBudget | None = None
        self._rule_args: Mapping[str, Any]
        self._combiner: Combiner
        self._layout: Layout
        self._vectors: list[NDArray[Any]]
        self._worker: Any = None  # None in a process that only aggregates
        self._slots: list[Any]
        self._local: Mapping[str, Any]
        self._unread: UnreadKeys

    def run(self) -> None:
        """Serves requests until weir sends `stop`."""
        handlers: dict[str, Handler] = {
            "welcome": self._welcome,
            "memory": self._map_memory,
            "start": self._start,
            "work": self._work,
            "evaluate": self._evaluate,
            "validate": self._validate,
            "combine": self._combine,
            "select": self._select,
            "finish": self._finish,
        }
        while True:
            message, state = self._connection.receive()
            if message["op"] == "stop":
                return
            try:
                dispatch(handlers, message, state)
            except (Exception, SystemExit) as error:  # a library may call sys.exit on a bad file
                self._connection.send_error(message.get("slot", 0), error)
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
        self._budget = read_budget(message)
        self._rule_args = message.get("aggregation_args") or {}
        if self._select_function is not None:
            args = message.get("selection_args") or {}
            self._selector = Selector(self._select_function, self._connection.memory, args)
        elif message.get("selects"):
            raise RuntimeError(
                "this program selects no clients: end it with weir.serve(..., select=function), "
                "or name another one in selection.command"
            )
        if "model" in message:  # this process does not train
            if self._rule is None and not message.get("selects"):
                raise RuntimeError(
                    "this program combines no updates: end it with weir.serve(..., combine=rule), "
                    "or name another one in aggregate.command"
                )
            self._layout = Layout.of(message["model"])
            # A trainer's own processes name its functions.
            functions = self._functions if self._trainer is None else []
            self._connection.send_description(
                self._layout, None, unweighted=True, functions=functions
            )
            return
        if self._trainer is None and self._rule is None and self._selector is not None:
            raise RuntimeError(
                "this program only selects clients: name it in selection.command, "
                "and a trainer in problem.command"
            )
        if self._trainer is None:
            raise RuntimeError(
                "this program only combines updates: name it in aggregate.command, "
                "and a trainer in problem.command"
            )
        private = message.get("privacy") == "sample"
        self._local, self._unread = run.local, UnreadKeys(message.get("changed") or ())
        self._unread.watch(run, is_round=False)
        self._worker = Worker(
            self._trainer, run, self._rules, message.get("start"), private=private
        )
        self._layout = self._worker.model.layout
        sizes = _describe_sizes(self._trainer, run)
        self._sized_later = "sized_later" in sizes
        privacy: dict[str, Any] = {"privacy": "sample"} if private else {}
        functions_field: dict[str, Any] = {"functions": self._functions} if self._functions else {}
        self._connection.send_description(
            self._layout,
            self._trainer.metrics,
            validates=type(self._trainer).validate is not Trainer.validate,
            **sizes,
            **self._worker.description,
            **privacy,
            **functions_field,
        )

    def _map_memory(self, message: dict[str, Any], _: bytearray) -> None:
        self._vectors = self._connection.map_memory(message, self._layout)
        if self._worker is not None:
            self._slots = [self._worker.model.slot(v) for v in self._vectors]
        if self._rule is not None:
            self._combiner = Combiner(
                self._rule,
                self._connection.memory,
                self._layout,
                self._run,
                self._rules,
                self._rule_args,
            )

    def _start(self, message: dict[str, Any], _: bytearray) -> None:
        slot = message["slot"]
        self._worker.model.start(self._slots[slot])
        self._connection.send_start(slot)

    def _work(self, message: dict[str, Any], state: bytearray) -> None:
        slot, local = message["slot"], self._local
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
            cancel=self._connection.cancel_flag(slot),
            privacy=message.get("privacy"),
            _budget=self._budget.for_round(message) if self._budget else None,
        )
        self._rounds += 1
        self._unread.watch(round, is_round=True)
        try:
            report, state_after = self._worker.work(self._slots[slot], round, state)
        except ClientFinishedError:
            self._connection.send_report(slot, Report(None, 0), b"", last=True)
            return
        if not round.cancelled:
            self._unread.end_round()
        fields = {}
        if self._sized_later and self._trainer is not None:
            fields["own"] = stated_size(self._trainer.samples(round.client))
        if guard := self._worker.privacy:
            fields |= {"noisy_steps": int(guard.noisy_steps), "items": int(guard.items)}
        self._connection.send_report(slot, report, state_after, **fields)

    def _evaluate(self, message: dict[str, Any], _: bytearray) -> None:
        slot = message["slot"]
        metrics = self._worker.evaluate(self._slots[slot], message.get("version", 0))
        self._connection.send_evaluation(slot, metrics)
        if self._on_evaluation:
            self._on_evaluation(self._rounds, {k: v for k, v in metrics.items() if v is not None})

    def _validate(self, message: dict[str, Any], state: bytearray) -> None:
        slot = message["slot"]
        metrics, samples = self._worker.validate(
            self._slots[slot], message["client"], state, message.get("version", 0)
        )
        self._connection.send_validation(slot, metrics, samples)

    def _finish(self, message: dict[str, Any], _: bytearray) -> None:
        self._worker.finish(self._slots[message["slot"]], message.get("export"))
        self._connection.send_finished(message["slot"])

    def _combine(self, message: dict[str, Any], state: bytearray) -> None:
        if self._rule is None:
            raise RuntimeError("aggregate.kind is program: give weir.simulate combine=rule")
        slot = message["slot"]
        after = self._combiner.combine(self._vectors[slot], message, state)
        self._connection.send_aggregate(slot, after)

    def _select(self, message: dict[str, Any], state: bytearray) -> None:
        if self._selector is None:
            raise RuntimeError("selection.kind is program: give weir.simulate select=function")
        self._connection.send_selection(message["slot"], *self._selector.select(message, state))


_RECOVERABLE_OPS = {"work", "evaluate", "validate"}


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


def _is_cuda_initialized() -> bool:
    """Returns whether an error may have left a GPU unusable, so that only a new process helps."""
    torch = sys.modules.get("torch")
    return torch is not None and torch.cuda.is_initialized()
