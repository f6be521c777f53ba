"""Notices copies of a script's model, such as an EMA, that miss the global model."""

from __future__ import annotations

import gc
import itertools
import weakref
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

import torch
from torch.nn.modules.module import register_module_forward_pre_hook
from torch.overrides import TorchFunctionMode

from weir._protocol.checks import check
from weir._protocol.notices import UnsupportedError, warn
from weir._torch.binding import Module
from weir._torch.parallel import to_local
from weir._torch.tensors import Bound
from weir._torch.tracing import is_compiling, is_tracing
from weir.machines import _is_declared

_SAMPLE_SIZE = 256
_WATCHED_EVALUATIONS = 3  # at version 0, a copy still equals the model
_AVERAGE_WATCH_STEPS = 200  # an average may be updated only every few dozen steps
_MAX_CANDIDATES = 8
_MAX_AVERAGE_SHARE, _MIN_AVERAGE_COSINE = 0.6, 0.95
_MIN_AVERAGE_MOVES = 2  # a tensor of a few values may move like that once by chance
_METADATA_READS = ("__get__", "size", "dim", "numel", "__len__", "__hash__")


class EvaluationWatch:
    """Observes whether a script's first evaluations measure the version in the attached model.

    A hook sees whether that model runs, and with which weights. Only if it does not run are the
    operations of the next evaluation observed, since that makes torch leave its fast paths.
    """

    def __init__(self, module: Module) -> None:
        self._module = module
        self._remaining = _WATCHED_EVALUATIONS
        self._has_skipped_model = False

    @contextmanager
    def observe(self) -> Iterator[None]:
        """Encloses one call of `evaluate`, after the version has been loaded."""
        with ExitStack() as stack:
            if self._remaining:
                self._remaining -= 1
                self._begin_observation(stack)
            yield

    @check
    def _begin_observation(self, stack: ExitStack) -> None:
        observe = self._observe_reads if self._has_skipped_model else self._observe_calls
        stack.enter_context(observe())

    def stop(self) -> None:
        """Observes no further evaluation."""
        self._remaining = 0

    @contextmanager
    def _observe_calls(self) -> Iterator[None]:
        trained = {id(bound.tensor) for bound in self._module.travelling}
        owners = {
            id(module)
            for _, module in self._module.index.modules
            if any(id(p) in trained for p in module.parameters())
        }
        probe = _find_probe(self._module).tensor
        loaded = _take_sample(probe)
        matches: set[bool] = set()

        def observe_call(module: torch.nn.Module, _: Any) -> None:
            if not is_compiling() and id(module) in owners:
                check_weights()

        @check
        def check_weights() -> None:
            if is_tracing():  # a sample would enter the trace, whose calls run no hook
                self.stop()
                matches.add(True)
                return
            matches.add(_is_same(_take_sample(probe), loaded))
            if True in matches:
                hook.remove()

        with (hook := register_module_forward_pre_hook(observe_call)):
            yield
        self._has_skipped_model = not matches
        if matches == {False}:
            raise UnsupportedError(_explain_copy("replaces the weights of the attached model"))

    @contextmanager
    def _observe_reads(self) -> Iterator[None]:
        self.stop()
        shape = _find_probe(self._module).tensor.shape
        with _ReadWatch(self._module.local_tensors(), shape) as watch:
            yield
        if watch.has_read:
            return
        if watch.has_read_copy:
            raise UnsupportedError(_explain_copy("uses a copy in place of the attached model"))
        # Only a warning: the reads of another process, of a trace or of a CUDA graph are invisible.
        warn("evaluates_copy", _explain_copy("does not use the attached model"))


def _explain_copy(what: str) -> str:
    return (
        f"evaluate {what}, so its metrics are not those of the run's model. Evaluate that "
        "model, and not a copy such as an EMA; or share the copy: docs/train-pytorch.md"
    )


class _ReadWatch(TorchFunctionMode):
    """Notes whether any operation gets the memory of some tensors, or a parameter of a shape."""

    def __init__(self, tensors: list[torch.Tensor], shape: torch.Size) -> None:
        super().__init__()
        self._storages = {t.untyped_storage().data_ptr() for t in tensors}
        self._shape = shape
        self.has_read = self.has_read_copy = False

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        if is_compiling() or is_tracing():  # such code cannot be observed
            self.has_read = True
        elif not self.has_read and getattr(func, "__name__", "") not in _METADATA_READS:
            self.has_read = self._has_watched_argument(args, kwargs or {}) is not False
        return func(*args, **(kwargs or {}))

    @check
    def _has_watched_argument(self, args: Any, kwargs: Any) -> bool:
        return self._holds([*args, *kwargs.values()])

    def _holds(self, value: Any) -> bool:
        if isinstance(value, list | tuple):
            return any(map(self._holds, value))
        if not isinstance(value, torch.Tensor):
            return False
        self.has_read_copy |= isinstance(value, torch.nn.Parameter) and value.shape == self._shape
        try:
            return to_local(value).untyped_storage().data_ptr() in self._storages
        except RuntimeError:  # it is sparse, or wraps another tensor
            return False


class EarlyCopies:
    """The copies that a script has made of its model before `attach` loads `problem.start`."""

    def __init__(self, module: Module) -> None:
        self._copies: list[weakref.ref[torch.Tensor]] = []
        self._has_run_copy = False
        self._find_copies(module)
        self._hook = register_module_forward_pre_hook(self._observe_call) if self._copies else None

    @check
    def _find_copies(self, module: Module) -> None:
        self._probe = probe = _find_probe(module).tensor
        self._initial = _take_sample(probe)
        # The types are compared first, since some objects answer isinstance with an import.
        parameters = (x for x in gc.get_objects() if issubclass(type(x), torch.nn.Parameter))
        self._copies = [
            weakref.ref(p)
            for p in parameters
            if id(p) not in module.index.paths and self._has_initial_values(p)
        ]

    def check_use(self) -> None:
        """Refuses a copy that has run without the start, and warns of one that still lacks it."""
        if self._hook is not None:
            self._hook.remove()
        text = (
            "problem.start is loaded in attach, so a copy that the script has made before, such as "
            "an EMA or DPO's reference model, lacks it. Make the copy after attach, or load the "
            "trained model in the script, in place of problem.start. If the copy is meant to keep "
            "its weights, add weir.per_machine(the_copy)"
        )
        if self._has_run_copy:
            raise UnsupportedError(text)
        if self._list_stale():  # it may be unused, or take the weights at its first update
            warn("copy_lacks_start", text)

    def _observe_call(self, module: torch.nn.Module, _: Any) -> None:
        if not (is_compiling() or is_tracing()):
            own = {id(p) for p in module.parameters(recurse=False)}
            if any(id(reference()) in own for reference in self._copies):
                self._has_run_copy |= any(id(copy) in own for copy in self._list_stale() or ())

    @check
    def _list_stale(self) -> list[torch.Tensor]:
        if not self._copies or self._has_initial_values(self._probe):
            return []
        copies = (copy for reference in self._copies if (copy := reference()) is not None)
        return [c for c in copies if self._has_initial_values(c) and not _is_declared(c)]

    def _has_initial_values(self, tensor: torch.Tensor) -> bool:
        if torch.nn.parameter.is_lazy(tensor) or tensor.is_meta:
            return False
        is_alike = tensor.shape == self._probe.shape and tensor.layout == torch.strided
        return is_alike and _is_same(_take_sample(tensor), self._initial)


class UnnamedAverages:
    """Notices a tensor that moves towards the weights after a step, as a moving average does."""

    def __init__(self, module: Module, optimizers: list[Any]) -> None:
        self._module, self._optimizers = module, optimizers
        self._probe: Bound | None = None
        self._candidates: list[weakref.ref[torch.Tensor]] | None = None
        # For each step, samples of the weights and of the candidates, still on their devices.
        self._samples: list[tuple[torch.Tensor, dict[int, torch.Tensor]]] = []
        self._steps = 0
        self._moves: Counter[int] = Counter()  # of each candidate

    @check
    def observe(self) -> None:
        """Runs after each iteration. Only the first call waits for the device."""
        self._steps += 1
        if self._steps > _AVERAGE_WATCH_STEPS or self._candidates == []:
            return
        self._probe = self._probe or _find_probe(self._module)
        probe = self._probe.tensor
        if self._candidates is None:
            self._candidates = self._find_candidates(probe, _take_sample(probe).detach().double())
        tensors = {i: t for i, ref in enumerate(self._candidates) if (t := ref()) is not None}
        samples = {i: _view_sample(t).detach().clone() for i, t in tensors.items()}
        self._samples.append((_view_sample(probe).detach().clone(), samples))

    @check
    def end_round(self) -> bool:
        """Returns whether the steps so far show an average. It runs before the next version."""
        samples, self._samples = self._samples, []
        for (_, before), (weights, now) in itertools.pairwise(samples):
            for i in before.keys() & now.keys():
                triple = (t.cpu().double() for t in (before[i], now[i], weights))
                self._moves[i] += _moves_towards(*triple)
        return any(count >= _MIN_AVERAGE_MOVES for count in self._moves.values())

    def _find_candidates(self, probe: torch.Tensor, weights: torch.Tensor) -> list[Any]:
        states = (s for optimizer in self._optimizers for s in optimizer.state.values())
        held = {id(x) for state in states if isinstance(state, dict) for x in state.values()}
        held |= {id(bound.tensor.grad) for bound in self._module.travelling}
        trained = {b.tensor.data_ptr() for b in self._module.travelling if b.tensor.requires_grad}
        tensors = (x for x in gc.get_objects() if type(x) in (torch.Tensor, torch.nn.Parameter))
        alike = (t for t in tensors if t.layout == torch.strided and not (t.is_nested or t.is_meta))
        found = [
            t
            for t in alike
            if t.shape == probe.shape
            and t.is_floating_point()
            and id(t) not in held
            and t.data_ptr() not in trained
            and (_take_sample(t).detach() - weights).norm() < weights.norm()
        ]
        declared = {t.data_ptr() for t in found if _is_declared(t)}  # `t.data` is another object
        return [weakref.ref(t) for t in found if t.data_ptr() not in declared][:_MAX_CANDIDATES]


def _moves_towards(before: torch.Tensor, now: torch.Tensor, weights: torch.Tensor) -> bool:
    """A copy, such as a master weight, goes all the way, and is no average."""
    change, gap = now - before, weights - before
    if not change.any() or change.norm() > _MAX_AVERAGE_SHARE * gap.norm():
        return False
    return bool(change @ gap > _MIN_AVERAGE_COSINE * change.norm() * gap.norm())


def sample_weights(module: Module) -> torch.Tensor:
    """Returns a copy of some values of the largest synchronised tensor."""
    return _take_sample(max(module.local_tensors(), key=torch.numel).detach())


def _find_probe(module: Module) -> Bound:
    """Returns the trained tensor that stands for the model: the largest."""
    trained = [bound for bound in module.travelling if bound.tensor.requires_grad]
    return max(trained or module.travelling, key=lambda bound: bound.tensor.numel())


def _view_sample(tensor: torch.Tensor) -> torch.Tensor:
    flat = to_local(tensor).reshape(-1)
    return flat[:: flat.numel() // _SAMPLE_SIZE | 1]


def _take_sample(tensor: torch.Tensor) -> torch.Tensor:
    return _view_sample(tensor).to("cpu", copy=True)


def _is_same(sample: torch.Tensor, original: torch.Tensor) -> bool:
    """Compares two samples, of which the first may have been cast."""
    if sample.shape != original.shape or not sample.is_floating_point():
        return False
    return bool(sample.nan_to_num().equal(original.to(sample.dtype).nan_to_num()))
