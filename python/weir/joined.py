"""Training scripts that keep their own loop, and exchange the model every few steps."""

from __future__ import annotations

import atexit
import os
import sys
from collections.abc import Callable, Mapping, Sequence
from types import TracebackType
from typing import Any, Literal, NoReturn

from weir._protocol import semantics
from weir._protocol.connection import (
    Connection,
    Handler,
    check_round_metrics,
    dispatch,
    explain_error,
    stated_size,
)
from weir._protocol.launch import (
    MEMORY,
    Launch,
    find_process_group,
    open_channels,
    read_welcome,
    refuse,
    report_failure,
    report_refusal,
    start_process,
)
from weir._protocol.notices import UnsupportedError, warn
from weir._protocol.seeds import seed_everything
from weir._protocol.unread_keys import UnreadKeys
from weir._protocol.wire import Wire
from weir._script.ending import Ending, ExitStatus
from weir._script.losses import Losses, NarrowLosses
from weir._script.watchdog import Watchdog
from weir._torch.opacus_noise import NoiseGuard
from weir._torch.ranks import Group, Ranks, is_communication_error
from weir.trainer import Report

Metrics = Mapping[str, float | None]

_MAX_OVERDUE_STEPS = 10  # steps after a round's last one before a missing run.step() is an error


def join() -> Joined:
    """Joins the run that started this script, as one of its clients.

    Under torchrun, accelerate or srun every rank calls this function, best before
    `init_process_group`. All ranks of the job are one client.

    If weir did not start the script, this function prints usage instructions and exits.

    Returns:
        The handle with which the script attaches its model.

    """
    launch = start_process("problem: {{kind: program, command: [python, {script}], isolate: true}}")
    wire, memory = open_channels(launch) if launch.rank == 0 else (None, -1)
    return Joined(wire, memory, launch)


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

    def __init__(
        self, wire: Wire | None, memory: int = MEMORY, launch: Launch | None = None
    ) -> None:
        """Performs the handshake with weir. Use `weir.join()` instead of calling this.

        Args:
            wire: The connection to weir. Only rank 0 has one.
            memory: File descriptor of the shared memory.
            launch: How this process was started.

        """
        self._connection = Connection(wire, memory)
        self._launch = launch or Launch()
        self._ranks = Ranks()
        self._pid = os.getpid()
        self._slot = 0
        self._round = 0
        self._report: Report  # what the script adds to this round's report
        self._module: Any = None
        self._kept: Any = None
        self._overlap: Any = None
        self._work: dict[str, Any] = {}  # the message that began the round
        self._is_repeating_overlap = False  # that message waits for the overlapped steps
        self._steps_at_last_call: int | None = None  # of `step`
        self._ending = ending = Ending()
        self._exit_status = ExitStatus()
        self._has_failed = self._has_finished = self._has_open_metrics = False
        self._exportable: Any = None
        self._watchdog = Watchdog(lambda: ending.is_over) if self._launch.has_launcher else None
        sys.excepthook = self._report_exception
        atexit.register(self._end_script)
        message = read_welcome() if wire is None else wire.receive()[0]
        if message["op"] == "stop":
            ending.is_over = True
            sys.exit()
        if "client" not in message:
            raise RuntimeError("set problem.isolate: true, so that each client has a process")
        self.client = message["client"]
        self.clients = message["clients"]
        self.seed = int(message["seed"])
        self.args = message.get("args") or {}
        self.local = self._local = message.get("local") or {}
        self._rules = semantics.read_rules(message)
        self._is_unlimited = bool(message.get("unlimited"))
        self._start_tensors = message.get("start")
        self._noise = NoiseGuard(message["kind"])
        self._reset_losses()
        self._unread = UnreadKeys(message.get("changed") or ())
        self._unread.watch(self, is_round=True)

    @property
    def over(self) -> bool:
        """Whether the run has finished. The model then holds the final global model.

        Steps that the script takes before it reads this are undone. weir waits for the rest of the
        script, for at most `problem.exit_timeout`.
        """
        self._ending.is_watched = True
        if self._ending.is_over:
            self._ending.release()
        return self._ending.is_over

    @over.setter
    def over(self, is_over: bool) -> None:
        self._ending.is_over = is_over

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
        keep: Sequence[Any] | None = None,
        apply_schedule: bool | None = None,
        tokenizer: Any = None,
    ) -> None:
        """Loads the global model into a torch model, now and after every `every` steps.

        The last optimiser step of a round sends the trained model to weir, and blocks until the
        next version arrives. With `local.overlap` it blocks that many steps later.

        With several optimisers, as in a GAN, attach a module that holds all networks, and any of
        the optimisers or a list of them. The first optimiser's steps are counted, and the exchange
        follows the step that ends an iteration.

        A script that replaces its model calls `attach` again. The round then continues with the new
        model, and all options except `evaluate` and `keep` are ignored.

        In a job of several ranks, every rank attaches its DDP or FSDP2 model. Losses and metrics
        are averaged over the ranks, and `samples` is the size of the whole client.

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
            keep: Objects with `state_dict` and `load_state_dict` that must survive a restart, such
                as a scheduler, a GradScaler and a `weir.Cycle`. They are saved with every update,
                and so are the optimisers, even if the list is empty. The script must then call
                `step` after each iteration.
            apply_schedule: Whether weir multiplies the learning rates by `local.schedule`. By
                default it does, unless the script sets them from `run.local["lr"]`.
            tokenizer: A tokenizer or processor, to be exported with a model that has
                `save_pretrained`.

        """
        import torch

        from weir._script.optimizers import Optimizers, Schedule, unwrap_optimizer

        given = optimizer if isinstance(optimizer, list | tuple) else [optimizer]
        optimizers = [unwrap_optimizer(o) for o in given]
        if self._module is not None:
            self._attach_again(model, optimizers, evaluate, keep)
            return
        self._fixed_steps = every
        self._steps_per_round = every or self._local.get("steps") or 0
        if samples is not None and not callable(samples) and samples < 1:
            raise ValueError(f"samples is {samples}: a client needs data to train on")
        if self._steps_per_round < 1:
            raise ValueError("the round length is not set: set local.steps in the config, or every")
        if every and self._local.get("overlap"):
            raise UnsupportedError("local.overlap needs the round length of the config: omit every")
        self._join_ranks(model)
        self._ranks.require_equal(
            every=every, evaluate=bool(evaluate), keep=keep is not None, samples=callable(samples)
        )
        samples = samples if callable(samples) else self._ranks.broadcast(samples)
        self._model, self._evaluate, self._tokenizer = model, evaluate, tokenizer
        self._count_samples = samples if callable(samples) else None
        self._weight = 1 if callable(samples) else samples or 1
        default = {} if self._has_open_metrics else {"loss": "down"}
        self._metrics = (metrics or default) if evaluate else {}
        double = any(p.dtype == torch.float64 for p in model.parameters() if p.requires_grad)
        self._module = self._bind_module(model, "float64" if double else "float32", statistics)
        if keep is not None:
            from weir._script.training_state import Kept

            self._kept = Kept(self._ranks, self._module, optimizers, keep)
        own: dict[str, Any] = {"unweighted": True} if samples is None else {"own": self._weight}
        if callable(samples):
            own = {"sized_later": True}
        if self._local.get("overlap"):
            self._prepare_overlap()
        if not every:
            self._unread.mark_used("round.steps")
        if apply_schedule is not False:
            self._unread.mark_used("round.lr")
        self._connection.send_description(
            self._module.layout,
            self._metrics,
            samples=1,
            validates=bool(evaluate) or not self._has_open_metrics,
            overlaps=True,
            finishes=True,
            **({"open_metrics": True} if self._has_open_metrics else {}),
            **own,
            **self._module.describe(),
        )
        self._schedule = Schedule(self._local, apply_schedule, self._rules)
        self.local = self._schedule.local
        self._optimizers = Optimizers(self._module, self._schedule, self._after_iteration)
        self._optimizers.attach(optimizers[0])
        self._optimizers.warn_of_outside_parameters(optimizers)
        self._wait_for_round()

    def finish(self) -> None:
        """Ends this client's training, and blocks until the model holds the final global model.

        Call it on every rank, after a loop that has a length of its own, and before the model is
        tested or saved. It sends the steps since the last round. The run ends when all clients have
        finished, or at its stop condition.
        """
        self._ending.is_inferred = False
        self._end_part()

    def step(self) -> None:
        """Ends an iteration of a script that has passed `keep` to `attach`.

        Call it on every rank, after the steps of all optimisers and schedulers. At the end of a
        round it saves their state, sends the model, and blocks until the next version arrives.
        Without `keep` it does nothing, since the optimiser's step makes the exchange.
        """
        if self._kept is not None and self._optimizers.steps != self._steps_at_last_call:
            self._exchange_if_due()  # never amid gradient accumulation, when there was no new step
            self._steps_at_last_call = self._optimizers.steps

    def log(self, loss: Any, samples: int = 1) -> None:
        """Records the training loss of a batch.

        Call it before the optimiser's step, so that the loss counts in the round of that step. A
        non-finite loss, whose step GradScaler skips, is left out of the round's mean.

        Args:
            loss: The mean loss, as a number or a tensor.
            samples: Number of samples that the loss averages over.

        """
        self._losses.add(loss, samples)

    def report(
        self, *, rms: float | None = None, ess: float | None = None, **metrics: float | None
    ) -> None:
        """Adds to this round's report what `Report` has besides the loss. The last value counts.

        Call it before the optimiser's step, like `log`. Of several ranks, rank 0 reports.

        Args:
            rms: Root mean square of the samples' losses, for client selection.
            ess: Effective sample size of the round, for `staleness.kind: ess`.
            **metrics: Metrics of the round, which become columns of updates.csv.

        """
        check_round_metrics(metrics, "the script")
        old = self._report
        rms, ess = old.rms if rms is None else rms, old.ess if ess is None else ess
        self._report = Report(None, 0, 0, rms, ess, {**old.metrics, **metrics})

    def _end_part(self) -> None:
        self._finish_training()
        self._ending.release()

    def _finish_training(self) -> None:
        if self._module is None:
            raise UnsupportedError("finish was called before attach")
        if not self._ending.is_over and self._is_overlapping():
            self._end_overlap()
        if self._ending.is_over:
            self._ending.restore()
            return
        self._has_finished = True
        if self._optimizers.steps:
            self._end_round()
        else:
            self._connection.send_report(self._slot, Report(None, 0), b"", last=True)
        self._wait_for_round()

    def _attach_again(
        self, model: Any, optimizers: list[Any], evaluate: Any, keep: Sequence[Any] | None
    ) -> None:
        if self._has_finished and self._ending.is_inferred:
            self._fail_finished_run()
        if self._has_finished:
            warn(
                "finish: the script trains again after its part has ended, so this training is "
                "local. To train in stages, give the callback finish=False, and call run.finish()"
            )
        self._module.continue_in(self._unwrap(model))
        self._model = model
        if evaluate and self._evaluate:
            self._evaluate = evaluate
        self._optimizers.attach(optimizers[0])
        if self._kept is not None:
            self._kept.replace(optimizers, keep)

    def _fail_finished_run(self) -> NoReturn:
        reason = (
            "finish: the script trains again after its part has ended, so the run's model lacks "
            "this training. Give the callbacks of the earlier stages finish=False, and start a "
            "new run. If this training is meant to be local, give the last of them finish=True"
        )
        if self._ending.slot is not None:
            self._connection.send_finished(self._ending.slot, reason)
            self._ending.slot = None
        raise UnsupportedError(reason)

    @property
    def _default_keep(self) -> list[Any] | None:
        """The callbacks' `keep`. Scripts without a launcher behave as in the releases before it."""
        return [] if self._launch.has_launcher else None

    def _expect_ranks(self, count: int) -> None:
        """Notes how many processes a library trains in, which it may have started itself."""
        if count > 1:
            self._launch = Launch(self._launch.rank, count, has_launcher=True)

    def _join_ranks(self, model: Any) -> None:
        """Makes one client of all ranks, if this process is one of several or has shards."""
        from weir._torch.parallel import is_distributed, require_data_parallelism

        distributed = find_process_group()
        if distributed is None:
            if self._launch.count > 1:
                raise UnsupportedError(
                    f"the job has {self._launch.count} processes, but no process group: "
                    "call torch.distributed.init_process_group before attach"
                )
            return
        # A script that weir has started itself may have a process group for another purpose.
        if not (self._launch.has_launcher or is_distributed(model)):
            return
        if os.getpid() != self._pid:
            refuse(
                "ranks that are spawned or forked after weir.join are not supported: use torchrun"
            )
        if distributed.get_rank() != 0 and self._connection.wire is not None:
            raise UnsupportedError(
                f"rank {distributed.get_rank()} of the process group is the launcher's rank 0: "
                "give init_process_group the launcher's ranks"
            )
        if self._rules not in semantics.RANKS:
            raise UnsupportedError("several ranks need a run that weir 0.3.0 or later has begun")
        require_data_parallelism(model, distributed.get_world_size())
        self._ranks = group = Group()
        self._start_tensors = group.broadcast(self._start_tensors)
        if self._watchdog is not None:
            self._watchdog.watch_store(group.store)

    def _bind_module(self, model: Any, dtype: str, statistics: Sequence[str]) -> Any:
        from weir._torch.binding import Module

        arguments: Any = self._unwrap(model), "mean", dtype
        options: dict[str, Any] = {"statistics": statistics, "rules": self._rules, "resets": False}
        if not isinstance(self._ranks, Group):
            return Module(*arguments, stored=self._start_tensors, **options)
        from weir._torch.distributed import DistributedModule

        return DistributedModule(self._ranks, *arguments, stored=self._start_tensors, **options)

    def _prepare_overlap(self) -> None:
        from weir._script.overlap import Overlap

        self._overlap = Overlap(self._ranks, self._module, self._local)
        if self._kept is not None:
            self._kept.add(self._overlap)

    def _unwrap(self, model: Any) -> Any:
        from weir._torch.parallel import unwrap
        from weir._torch.tensors import bare

        return unwrap(model) if self._rules in semantics.TRACKED_TENSORS else bare(model)

    def _detach_loss(self, loss: Any) -> Any:
        """Returns a loss without its graph, in a type in which a callback may add it up."""
        loss = loss.detach()
        widens = self._rules in semantics.WIDE_LOSSES and loss.element_size() < 4
        return loss.float() if widens else loss

    def _reset_losses(self) -> None:
        self._losses = Losses() if self._rules in semantics.WIDE_LOSSES else NarrowLosses()
        self._report = Report(None, 0)

    def _after_iteration(self) -> None:
        """Runs after each step that ends an iteration."""
        if self._ending.is_over:
            self._ending.undo_step()
        elif self._kept is None:
            self._exchange_if_due()
        elif (
            self._steps_at_last_call is None
            and self._optimizers.steps > self._steps_per_round + _MAX_OVERDUE_STEPS
        ):
            raise UnsupportedError(
                "keep needs run.step(): call it after the optimisers' and schedulers' steps"
            )

    def _exchange_if_due(self) -> None:
        if self._ending.is_over:
            return
        if self._is_overlapping():
            if self._optimizers.steps >= self._overlap.steps or self._is_cancelled():
                self._end_overlap()
        elif self._optimizers.steps >= self._steps_per_round or self._is_cancelled():
            self._end_round()
            if self._overlap is not None and self._overlap.steps:
                self._begin_overlap()
            else:
                self._wait_for_round()

    def _is_overlapping(self) -> bool:
        return self._overlap is not None and self._overlap.is_active

    def _begin_overlap(self) -> None:
        """Begins the next round from the model that was sent."""
        self._overlap.begin()
        self._seed_steps(self._overlap.seed, self._overlap.lr)
        self._reset_round()

    def _end_overlap(self) -> None:
        self._noise.check_round()
        self._rebind_tensors()
        self._find_held_weights()
        self._overlap.end()
        if self._is_repeating_overlap:
            self._is_repeating_overlap = False
            self._module.load(self._slots[self._slot])
            self._train_from_version()
        else:
            self._wait_for_round()

    def _end_round(self) -> None:
        """Sends the trained model, with the name of the state that belongs to it."""
        self._noise.check_round()
        self._rebind_tensors()
        self._module.verify()
        self._module.store(self._slots[self._slot])
        self._find_held_weights()
        loss, samples = self._ranks.average_loss(*self._losses.summarize())
        more: dict[str, Any] = {"last": True} if self._has_finished else {}
        if self._count_samples:
            more["own"] = self._weight = stated_size(self._count_samples())
        if self._overlap is not None and not self._is_cancelled():
            self._overlap.record_sent(self._work)
        state = b"" if self._kept is None else self._save_kept()
        if self._overlap is not None:
            more["seconds"] = self._overlap.measure_round()
        if not self._is_cancelled_here():
            self._unread.end_round()
        report = self._report._replace(loss=loss, samples=samples, steps=self._optimizers.steps)
        self._connection.send_report(self._slot, report, state, **more)

    def _find_held_weights(self) -> None:
        if self._rules in semantics.WHOLE_TRAINING_STATE:
            self._optimizers.held_weights.end_round(self._optimizers.list_active())

    def _save_kept(self) -> bytes:
        if others := self._optimizers.find_others(self._kept.objects):
            raise UnsupportedError(
                f"keep lacks an optimiser ({type(others[0]).__name__}) that trains the model: "
                "pass a list of all optimisers to attach"
            )
        if self._is_cancelled():  # weir discards the round
            self._kept.invalidate()
            return b""
        state: bytes = self._kept.save(self._round)
        return state

    def _rebind_tensors(self) -> None:
        self._module.follow(self._module.index.model)

    def _is_cancelled(self) -> bool:
        """Whether weir no longer wants this round: the next one begins at once."""
        return self._ranks.broadcast(self._is_cancelled_here())

    def _is_cancelled_here(self) -> bool:
        flag = self._connection.cancel_flag(self._slot)
        return flag is not None and bool(flag[0])

    def _wait_for_round(self) -> None:
        """Serves weir's requests until this client gets its next round or the run finishes."""
        connection = self._connection
        handlers: dict[str, Handler] = {
            "memory": self._map_memory,
            "start": self._send_initial_model,
            "evaluate": lambda m, _: connection.send_evaluation(
                m["slot"], self._measure(m["slot"])[0]
            ),
            "validate": lambda m, _: connection.send_validation(
                m["slot"], *self._measure(m["slot"])
            ),
            "work": self._decline_round if self._has_finished else self._begin_round,
            "finish": self._load_final_model,
        }
        while True:
            message, state = self._ranks.broadcast(connection.receive())
            if message["op"] == "stop":
                self._ending.is_over = True
                return
            if message["op"] not in handlers:  # the error answers this request
                self._slot = message.get("slot", 0)
            dispatch(handlers, message, state)
            if self._ending.is_over or (message["op"] == "work" and not self._has_finished):
                return

    def _decline_round(self, message: dict[str, Any], _: bytearray) -> None:
        self._connection.send_report(message["slot"], Report(None, 0), b"", last=True)

    def _load_final_model(self, message: dict[str, Any], _: bytearray) -> None:
        from weir._torch.pretrained import export_model, find_exportable

        self._slot = message["slot"]
        self._ending.hold_final_model(
            self._slot, self._module.hold_final_model(self._slots[self._slot])
        )
        self._optimizers.held_weights.begin_round()
        model = self._exportable or find_exportable(self._module.index.model)
        if message.get("export") and model is not None:
            export_model(model, self._tokenizer, message["export"], self._ranks.rank)

    def _map_memory(self, message: dict[str, Any], _: bytearray) -> None:
        self._slots: list[Any] = [[] for _ in message["slots"]]
        if self._connection.wire is not None:
            vectors = self._connection.map_memory(message, self._module.layout)
            self._slots = [self._module.slot(vector) for vector in vectors]

    def _send_initial_model(self, message: dict[str, Any], _: bytearray) -> None:
        self._module.start(self._slots[message["slot"]])
        self._connection.send_start(message["slot"])

    def _begin_round(self, message: dict[str, Any], state: bytearray) -> None:
        self._slot, self._work = message["slot"], message
        self._module.load(self._slots[self._slot])
        is_restored = False
        if self._kept is not None:
            is_restored = self._kept.restore(state, message.get("retain") or [])
        elif self._round == 0 and self._connection.wire is not None:
            self._warn_if_restarted(message["round"])
        self._round = message["round"]
        self._steps_per_round = self._fixed_steps or message.get("steps") or self._steps_per_round
        if is_restored and self._overlap is not None and self._overlap.steps:
            self._is_repeating_overlap = True
            self._overlap.rewind()
            self._begin_overlap()
        else:
            self._train_from_version()

    def _warn_if_restarted(self, round: int) -> None:
        """Warns, in a process's first round, if an earlier process had state that is now lost."""
        from weir._script.training_state import record_first_round

        if record_first_round(round) < round:
            warn(
                f"keep is not set, and the script of client {self.client} has started at round "
                f"{round} with a new optimiser, schedule and data position. To restore "
                "them after a restart, pass keep to attach or to the callback"
            )

    def _train_from_version(self) -> None:
        """Begins the round, or its rest after the overlap, from the version in the module."""
        if self._overlap is None or not self._overlap.carry_over():
            self._reset_round()
        self._optimizers.held_weights.begin_round()
        self._seed_steps(int(self._work["seed"]), self._work.get("lr"))

    def _seed_steps(self, seed: int, lr: float | None) -> None:
        """Sets the random generators and the scheduled learning rate for the next steps."""
        seed_everything((seed + self._ranks.rank) % 2**64)
        self._noise.begin_round()
        if self._rules in semantics.SCHEDULED_SCRIPTS:
            self._schedule.begin_round(lr)

    def _reset_round(self) -> None:
        self._optimizers.steps = 0
        self._reset_losses()

    def _measure(self, slot: int) -> tuple[dict[str, float | None], int]:
        """Returns the metrics of the model in a slot and their weight; keeps train/eval modes."""
        import torch

        if self._evaluate is None:  # another client has data to evaluate on
            return {}, 0

        def evaluate() -> Any:
            assert self._evaluate is not None
            measured = self._evaluate()
            self._rebind_tensors()
            return measured

        modes = [(m, m.training) for m in self._model.modules()]
        self._model.eval()
        try:
            with torch.no_grad():
                measured = self._module.unsaved.measure(
                    lambda: self._module.load(self._slots[slot]),
                    evaluate,
                    lambda holds: any(self._ranks.gather(holds)),
                )
        finally:
            for module, training in modes:
                module.training = training
        self._module.verify()
        samples = None
        if isinstance(measured, tuple) and len(measured) == 2:
            measured, samples = measured[0], int(measured[1])
        if not isinstance(measured, Mapping) or not (
            measured.keys() == self._metrics.keys() or self._has_open_metrics
        ):
            raise ValueError(
                f"evaluate returned {measured}: return a dict with {list(self._metrics)}"
            )
        values = {k: None if v is None else float(v) for k, v in measured.items()}
        values, samples = self._ranks.average_metrics(values, samples)
        return values, self._weight if samples is None else samples

    def _report_exception(
        self, kind: type[BaseException], error: BaseException, stack: TracebackType | None
    ) -> None:
        """Runs when an exception ends the script."""
        self._report_error(error)
        self._has_failed = True
        sys.__excepthook__(kind, error, stack)

    def _end_script(self) -> None:
        """Runs at the end of the script."""
        if os.getpid() != self._pid:
            return
        if not (self._ending.is_over or self._has_failed):
            self._finish_at_exit()
        if self._ending.slot is not None:
            self._ranks.wait_at_exit(self._has_failed)
            if not self._has_failed:
                self._connection.send_finished(self._ending.slot)

    def _finish_at_exit(self) -> None:
        """Ends the part of a script that has not called `finish`. It stays to evaluate."""
        try:
            if self._module is None or self._rules not in semantics.FINISHING_SCRIPTS:
                raise RuntimeError("the script has ended before the run: train until run.over")
            if self._rules in semantics.RESTARTED_SCRIPTS and self._is_exit_an_interruption():
                raise RuntimeError(
                    "the script has ended before the run: train until run.over, "
                    "or end its part with run.finish()"
                )
            if not self._exit_status.is_success():
                raise RuntimeError("the script has exited before the run: call run.finish() first")
            if isinstance(self._ranks, Group) and find_process_group() is None:
                raise UnsupportedError("finish: call run.finish() before destroy_process_group")
            warn(
                "finish: the script has ended before the run, so a model that it has saved or "
                "tested is its own, not the global one: call run.finish() after the training loop"
            )
            self._finish_training()
        except Exception as error:
            self._report_error(error)
            self._has_failed = True

    def _is_exit_an_interruption(self) -> bool:
        """Returns whether the script would train on. A run without a limit awaits its end."""
        return self._exit_status.is_signalled or (
            self._ending.is_watched and not self._is_unlimited
        )

    def _report_error(self, error: BaseException) -> None:
        """Tells weir why this process exits.

        A job's round does not count as failed, but is repeated by a new job: a rank cannot always
        tell its own error from the effect of another rank's death.
        """
        is_alone = self._launch.count == self._ranks.count == 1
        if self._connection.wire is not None and is_alone:
            # During the overlap no request is open that could fail. A new process does the round.
            is_requested = not self._is_overlapping() or self._is_repeating_overlap
            if is_requested or isinstance(error, UnsupportedError):
                self._connection.send_error(self._slot, error)
        elif isinstance(error, UnsupportedError):
            report_refusal(str(error))
        elif not is_communication_error(error):
            report_failure(self._launch.rank, explain_error(error)[0])


def size(loader: Any) -> int | None:
    """Returns the length of a DataLoader's data set, or None if it has none (a stream).

    Args:
        loader: The DataLoader.

    """
    try:
        return len(loader.dataset)
    except (AttributeError, TypeError):
        return None
