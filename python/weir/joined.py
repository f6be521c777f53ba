"""Training scripts that keep their own loop, and exchange the model every few steps."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, NoReturn

from weir._join import resumption  # noqa: F401  it watches files from now on
from weir._protocol.budget import read_budget
from weir._protocol.connection import Connection, check_round_metrics
from weir._protocol.launch import (
    MEMORY,
    Launch,
    is_in_run,
    open_channels,
    start_process,
)
from weir._protocol.notices import UnsupportedError, warn
from weir._protocol.unread_keys import UnreadKeys
from weir._protocol.wire import Wire
from weir._round.ending import Ending
from weir._round.evaluation import Evaluator
from weir._round.handshake import Handshake
from weir._round.job import unwrap_model
from weir._round.losses import RoundReport
from weir._round.requests import Requests
from weir._torch.opacus_noise import NoiseGuard
from weir.cycle import Cycle

if TYPE_CHECKING:  # it imports torch
    from weir._join.rounds import Rounds

Metrics = Mapping[str, float | None]


def join(*, standalone: bool = False) -> Joined:
    """Joins the run that started this script, as one of its clients.

    Under torchrun, accelerate or srun every rank calls this function, best before
    `init_process_group`. All ranks of the job are one client.

    Args:
        standalone: Whether the script also runs without weir. It is then client 0 of 1 with the
            seed 1, `args` and `local` are empty, and `attach` and the callbacks change nothing.
            Otherwise a script that weir did not start prints usage instructions and exits.

    Returns:
        The handle with which the script attaches its model.

    """
    if standalone and not is_in_run():
        return _Standalone()
    launch = start_process(
        "problem: {{kind: program, command: [python, {script}], isolate: true}}",
        "\n\nTo run it without weir too, write weir.join(standalone=True).",
    )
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
    _is_standalone = False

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
        joined = Handshake(self._connection, launch or Launch())
        self._ending, self._job, self._exit_handler = joined.ending, joined.job, joined.exit_handler
        self._rounds: Rounds | None = None  # until the script attaches its model
        self._has_open_metrics = False
        self._exportable: Any = None
        message = joined.welcome
        if "client" not in message:
            raise RuntimeError("set problem.isolate: true, so that each client has a process")
        self.client = message["client"]
        self.clients = message["clients"]
        self.seed = int(message["seed"])
        self.args = message.get("args") or {}
        self.local = self._local = message.get("local") or {}
        self._rules = joined.rules
        self._is_unlimited = bool(message.get("unlimited"))
        self._deciding_metrics: list[str] = message.get("deciding_metrics") or []
        self._budget = read_budget(message)
        self._follows_budget = False
        self._is_length_from_data = False  # a callback has found that epochs give the length
        self._start_tensors = message.get("start")
        self._noise = NoiseGuard(message["kind"])
        self._report = RoundReport()
        self._unread = UnreadKeys(message.get("changed") or ())
        self._unread.watch(self, is_round=True)

    @property
    def over(self) -> bool:
        """Whether the run has finished. The model then holds the final global model.

        Steps that the script takes before it reads this are undone. weir waits for the rest of the
        script, unless `problem.exit_timeout` sets a limit.
        """
        self._ending.is_watched = True
        if self._ending.is_over:
            self._ending.release()
        return self._ending.is_over

    @over.setter
    def over(self, is_over: bool) -> None:
        self._ending.is_over = is_over

    @property
    def progress(self) -> float | None:
        """The share of the run's budget that is spent before the next step, from 0 to 1.

        The budget is `stop.steps`, the optimiser steps of all clients together. Without it the
        value is None.
        """
        if self._rounds is None:
            return None if self._budget is None else 0.0
        return self._rounds.progress.share

    @property
    def folder(self) -> Path:
        """A folder for this client's own files, such as checkpoints, which survives restarts.

        It is `trainers/N.files` in the run's folder, or on a cluster in the worker's.
        Without weir it is `output`.
        """
        name = "output" if self._is_standalone else os.environ["WEIR_FOLDER"]
        os.makedirs(name, exist_ok=True)
        return Path(name)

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
        follow_budget: Mapping[Any, int] | None = None,
    ) -> None:
        """Loads the global model into a torch model, now and after every `every` steps.

        The last optimiser step of a round sends the trained model to weir, and blocks until the
        next version arrives. With `local.overlap` it blocks that many steps later.

        With several optimisers, as in a GAN, attach a module that holds all networks, and any of
        the optimisers or a list of them. The first optimiser's steps are counted, and the exchange
        follows the step that ends an iteration.

        A script that replaces its model calls `attach` again. The round then continues with the new
        model, and all options except `evaluate`, `keep` and `follow_budget` are ignored.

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
            follow_budget: Torch schedulers, each with the number of steps of its whole schedule,
                as in `{scheduler: 1000}`. Before each step, weir moves a scheduler to `progress`
                times that number. The config needs `stop.steps`, and the script trains until
                `over`. The callbacks take True, and then train beyond the trainer's own length.

        """
        from weir._join.rounds import RoundOptions, Rounds
        from weir._torch.optimizers import unwrap_optimizer

        given = optimizer if isinstance(optimizer, list | tuple) else [optimizer]
        optimizers = [unwrap_optimizer(o) for o in given]
        if self._rounds is not None:
            self._attach_again(self._rounds, model, optimizers, evaluate, keep)
            self._follow_budget(self._rounds, follow_budget)
            return
        self._check_options(every, samples)
        self._job.join_ranks(model)
        ranks = self._job.ranks
        ranks.require_equal(
            every=every, evaluate=bool(evaluate), keep=keep is not None, samples=callable(samples)
        )
        count_samples = samples if callable(samples) else None
        size = None if callable(samples) else ranks.broadcast(samples)
        module = self._job.bind_module(model, statistics, self._start_tensors, self._rules)
        default = {} if self._has_open_metrics else {"loss": "down"}
        declared = (metrics or default) if evaluate else {}
        self._evaluator = Evaluator(
            ranks, module, model, evaluate, declared, self._has_open_metrics, size or 1
        )
        self._requests = Requests(self._connection, self._evaluator, self._ending)
        self._requests.exportable, self._requests.tokenizer = self._exportable, tokenizer
        options = RoundOptions(
            client=self.client,
            local=self._local,
            fixed_steps=every,
            count_samples=count_samples,
            apply_schedule=apply_schedule,
            optimizers=optimizers,
            keep=keep,
            budget=self._budget,
            has_start=bool(self._start_tensors),
            has_other_clients=self.clients > 1,
        )
        self._rounds = rounds = Rounds(
            options,
            self._connection,
            self._requests,
            self._evaluator,
            self._ending,
            self._report,
            self._noise,
            self._unread,
        )
        self._follow_budget(rounds, follow_budget)
        if self._follows_budget and self._budget is not None and follow_budget:
            from weir._join.local_decisions import warn_of_short_schedule

            warn_of_short_schedule(
                rounds.progress.schedulers,
                self._budget.total,
                self.clients,
                lambda: self._is_length_from_data or _is_whole_epochs(follow_budget, keep),
            )
        self._exit_handler.watch_rounds(rounds, is_unlimited=self._is_unlimited)
        if not every:
            self._unread.mark_used("round.steps")
        if apply_schedule is not False:
            self._unread.mark_used("round.lr")
        self._send_description(
            size,
            is_sized_later=count_samples is not None,
            keeps=keep is not None,
            follows_overlap=options.has_auto_overlap,
        )
        self.local = rounds.schedule.local
        rounds.start()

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
        if self._rounds is not None:
            self._rounds.end_iteration()

    def log(self, loss: Any, samples: int = 1) -> None:
        """Records the training loss of a batch.

        Call it before the optimiser's step, so that the loss counts in the round of that step. A
        non-finite loss, whose step GradScaler skips, is left out of the round's mean.

        Args:
            loss: The mean loss, as a number or a tensor.
            samples: Number of samples that the loss averages over.

        """
        self._report.losses.add(loss, samples)
        if self._rounds is not None:
            self._rounds.skipped_steps.record_loss(loss)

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
        self._report.add_values(rms, ess, metrics)

    def _check_options(self, every: int | None, samples: int | Callable[[], int] | None) -> None:
        if samples is not None and not callable(samples) and samples < 1:
            raise ValueError(f"samples is {samples}: a client needs data to train on")
        if (every or self._local.get("steps") or 0) < 1:
            raise ValueError("the round length is not set: set local.steps in the config, or every")
        if every and self._local.get("overlap"):
            raise UnsupportedError("local.overlap needs the round length of the config: omit every")
        if every and self._local.get("shorten_slow_rounds"):
            raise UnsupportedError(
                "local.shorten_slow_rounds needs the round length of the config: omit every"
            )

    def _follow_budget(self, rounds: Rounds, lengths: Any) -> None:
        from weir._join.schedulers import check_lengths

        if lengths is None or lengths is False:
            return
        if self._budget is None:
            raise UnsupportedError(
                "follow_budget needs a budget: set stop.steps in the config to the optimiser "
                "steps of all clients together"
            )
        self._follows_budget = True
        rounds.progress.follow(check_lengths(lengths))

    def _send_description(
        self, size: int | None, *, is_sized_later: bool, keeps: bool, follows_overlap: bool
    ) -> None:
        evaluator = self._evaluator
        own: dict[str, Any] = {"unweighted": True} if size is None else {"own": size}
        self._connection.send_description(
            evaluator.module.layout,
            evaluator.metrics,
            samples=1,
            validates=bool(evaluator.evaluate) or not self._has_open_metrics,
            overlaps=True,
            **({"follows_overlap": True} if follows_overlap else {}),
            finishes=True,
            starts_over=not keeps,
            **({"open_metrics": True} if self._has_open_metrics else {}),
            **({"sized_later": True} if is_sized_later else own),
            **evaluator.module.describe(),
        )

    def _attach_again(
        self,
        rounds: Rounds,
        model: Any,
        optimizers: list[Any],
        evaluate: Any,
        keep: Sequence[Any] | None,
    ) -> None:
        if rounds.has_finished and self._ending.is_inferred:
            self._fail_finished_run()
        self._evaluator.module.continue_in(unwrap_model(model, self._rules))
        self._evaluator.model, self._requests.exportable = model, self._exportable
        if evaluate and self._evaluator.evaluate:
            self._evaluator.evaluate = evaluate
        rounds.replace_optimizers(optimizers, keep)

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

    def _end_part(self) -> None:
        self._finish_training()
        self._ending.release()

    def _finish_training(self) -> None:
        if self._rounds is None:
            raise UnsupportedError("finish was called before attach")
        if self._follows_budget and not self._ending.is_over:
            warn(
                "finished_before_budget",
                f"follow_budget: client {self.client} has finished before the run, and so idles "
                "while the others spend the budget: train until run.over",
            )
        self._rounds.finish_training()


class _Standalone(Joined):
    """The run of a script that weir has not started. Its length is that of `follow_budget`."""

    _is_standalone = True

    def __init__(self) -> None:
        self.client, self.clients, self.seed = 0, 1, 1
        self.args, self.local = {}, {}
        self._ending = Ending()
        self._lengths: dict[Any, int] = {}
        print("weir: no run has started this script: it trains alone", file=sys.stderr)

    @property
    def over(self) -> bool:
        return self._ending.is_over or self.progress == 1

    @over.setter
    def over(self, is_over: bool) -> None:
        self._ending.is_over = is_over

    @property
    def progress(self) -> float | None:
        if not self._lengths:
            return None
        from weir._join.schedulers import count_steps

        return min(1.0, max(count_steps(s) / length for s, length in self._lengths.items()))

    def attach(self, model: Any, optimizer: Any, *, follow_budget: Any = None, **_: Any) -> None:
        from weir._join.schedulers import check_lengths

        self._lengths = check_lengths(follow_budget or {})

    def finish(self) -> None:
        self._ending.is_over = True

    def step(self) -> None:
        pass

    def log(self, loss: Any, samples: int = 1) -> None:
        pass

    def report(self, **values: float | None) -> None:
        pass


def _is_whole_epochs(lengths: Mapping[Any, Any], keep: Sequence[Any] | None) -> bool:
    """Returns whether a schedule lasts a whole number of passes over a kept loader."""
    loaders = [item._loader for item in keep or () if isinstance(item, Cycle)]
    epochs = [len(loader) for loader in loaders if size(loader)]
    counts = [length for length in lengths.values() if isinstance(length, int)]
    return any(epoch and count % epoch == 0 for epoch in epochs for count in counts)


def size(loader: Any) -> int | None:
    """Returns the length of a DataLoader's data set, or None if it has none (a stream).

    Args:
        loader: The DataLoader.

    """
    try:
        return len(loader.dataset)
    except (AttributeError, TypeError):
        return None
