"""Optimisers that hold weights of their own, with which they would overwrite a loaded version."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Any

import torch

from weir._protocol.checks import check
from weir._protocol.notices import UnsupportedError, warn
from weir._torch.parallel import to_local

_MAX_DEPTH = 4  # of containers: an inner optimiser, its groups, a group, its parameters
_CHECKED_ROUNDS = 4
_SAMPLE_SIZE = 256
_MAX_NEAR_DISTANCE = 0.1  # relative to the weights


class HeldWeights:
    """Moves master weights with the model, and warns if training ignores a version anyway.

    Copies are recognised by their values, so no list of libraries is needed. The optimisers of
    torch hold none, and are not searched.
    """

    def __init__(self) -> None:
        self._copies: list[tuple[torch.Tensor, torch.Tensor]] = []  # each with its parameter
        self._watched: torch.Tensor | None = None
        self._name = ""
        self._rounds = 0
        self._recent: list[torch.Tensor] = []  # samples after the last two steps
        self._loaded: torch.Tensor | None = None  # a sample of the version, until the next step

    def end_round(self, optimizers: Iterable[Any]) -> None:
        """Finds the copies while the model still has its trained values.

        Args:
            optimizers: The optimisers that train the model.

        """
        self._copies, self._rounds = [], self._rounds + 1
        for optimizer in filter(_is_custom, optimizers):
            parameters = [p for group in optimizer.param_groups for p in group["params"]]
            held: dict[torch.Size, list[torch.Tensor]] = defaultdict(list)
            own = {id(p) for p in parameters}
            for tensor in _find_tensors({**vars(optimizer), "state": None}, 0):
                if id(tensor) not in own:
                    held[tensor.shape].append(tensor)
            for p in parameters:
                candidates = [*_find_tensors(optimizer.state.get(p), 0), *held[p.shape]]
                self._copies += [(t, p) for t in candidates if _is_copy(t, p)]
            if self._rounds == 1:
                self._warn_of_near_copies(optimizer, parameters)

    def begin_round(self) -> None:
        """Gives the copies the version in the model. They keep the digits that the model lacks."""
        for copy, parameter in self._copies:
            copy = to_local(copy)
            copy.sub_(copy.to(parameter.dtype)).add_(to_local(parameter).to(copy.device))
        self._copies = []
        self._sample_version()

    @check
    def _sample_version(self) -> None:
        if self._watched is not None and len(self._recent) == 2:
            self._loaded = self._take_sample()

    def record_step(self, optimizer: Any) -> None:
        """Checks that the first step of a round continues from the version.

        Args:
            optimizer: The optimiser that has stepped.

        """
        if self._has_left_version(optimizer):
            raise UnsupportedError(
                f"optimizer {self._name} has overwritten the global model with weights of its "
                "own, so this client ignores the others: let it step the model's parameters"
            )

    @check
    def _has_left_version(self, optimizer: Any) -> bool:
        if self._rounds >= _CHECKED_ROUNDS or not _is_custom(optimizer):
            return False
        if self._watched is None:
            trained = (p for group in optimizer.param_groups for p in group["params"])
            self._watched, self._name = max(trained, key=torch.numel), type(optimizer).__name__
        now = self._take_sample()
        if self._loaded is not None:
            before, sent = self._recent
            step = float((sent - before).norm())
            if (now - sent).norm() < 2 * step and (now - self._loaded).norm() > 5 * step:
                return True
            self._loaded, self._recent = None, []
        self._recent = [*self._recent[-1:], now]
        return False

    def _take_sample(self) -> torch.Tensor:
        assert self._watched is not None
        flat = to_local(self._watched).reshape(-1)
        return flat[:: flat.numel() // _SAMPLE_SIZE | 1].to(torch.float32, copy=True)

    @check
    def _warn_of_near_copies(self, optimizer: Any, parameters: list[torch.Tensor]) -> None:
        """Names state such as Lookahead's slow weights, which only its algorithm could move."""
        largest = max(parameters, key=torch.numel)
        weights, state = to_local(largest), optimizer.state.get(largest)
        for key, value in state.items() if isinstance(state, dict) and weights.numel() > 15 else ():
            if _has_form_of(value, largest) and not any(value is t for t, _ in self._copies):
                distance = (to_local(value).to(weights) - weights).norm()
                if distance < _MAX_NEAR_DISTANCE * weights.norm():
                    warn(
                        "optimizer_keeps_weights",
                        f"optimizer {type(optimizer).__name__} keeps weights in its state {key!r}, "
                        "which do not follow the global model, and may pull a client back",
                    )


def _is_custom(optimizer: Any) -> bool:
    return not type(optimizer).__module__.startswith("torch.")


def _find_tensors(value: Any, depth: int) -> Iterator[torch.Tensor]:
    if isinstance(value, torch.optim.Optimizer):
        value = value.param_groups
    if isinstance(value, torch.Tensor):
        yield value
    elif depth <= _MAX_DEPTH and isinstance(value, dict | list | tuple):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _find_tensors(item, depth + 1)


def _has_form_of(value: Any, parameter: torch.Tensor) -> bool:
    return type(value) in (torch.Tensor, torch.nn.Parameter, type(parameter)) and bool(
        value.shape == parameter.shape and value.is_floating_point() and not value.is_sparse
    )


def _is_copy(tensor: torch.Tensor, parameter: torch.Tensor) -> bool:
    """Returns whether a tensor has a parameter's values. Zeros and constants match by accident."""
    if not _has_form_of(tensor, parameter):
        return False
    values, weights = to_local(tensor), to_local(parameter)
    return (
        values.data_ptr() != weights.data_ptr()
        and values.element_size() >= weights.element_size()
        and torch.equal(values.to(weights), weights)
        and bool(weights.any())
    )
