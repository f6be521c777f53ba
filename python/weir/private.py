"""Record-level differential privacy: DP-SGD as weir has planned it (`privacy.kind: sample`).

Each item is collated and differentiated alone, so that no item can change another's gradient,
whatever the model. A batch would not do: padding alone makes a gradient depend on the longest item.
The loop is here, not in the trainer, so that no step can be added or left without noise. torch is
imported only when a run needs it.
"""

from __future__ import annotations

import contextlib
import math
import os
import random
import zlib
from collections.abc import Callable, Mapping, Sequence
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from weir._protocol.notices import UnsupportedError, warn
from weir._torch.opacus_noise import randomize_torch
from weir.trainer import Client, Report, Round, Trainer

RandomBytes = Callable[[int], bytes]

_KIND = "privacy.kind: sample"


@dataclass(frozen=True)
class Plan:
    """The field `privacy` of the message `work`."""

    noise_multiplier: float
    clip: float
    rate: float
    steps: int


class _FailedItems:
    """The items of a round whose loading, loss or gradient has raised an error."""

    def __init__(self) -> None:
        self._count = 0
        self._first: tuple[int, Exception] | None = None

    def add(self, index: int, error: Exception) -> None:
        self._count += 1
        self._first = self._first or (index, error)

    def report(self, *, is_fatal: bool) -> None:
        if self._first is None:
            return
        index, error = self._first
        if is_fatal:
            raise error
        warn(
            "item_error",
            f"item {index} raised {type(error).__name__}: {error}; it counts as zero "
            f"(errors in this round: {self._count})",
        )


def train_private(
    model: Any,
    optimizer: Any,
    dataset: Any,
    round: Round,
    losses: Callable[[Any], Any],
    *,
    collate: Callable[[list[Any]], Any] | None = None,
    chunk: int = 128,
) -> Report:
    """Trains a torch model for one round with DP-SGD, in a run with `privacy.kind: sample`.

    Call it once in `Trainer.work`, and return its result. The config decides the number of steps,
    the sampling rate, the clipping norm and the noise.

    Each item is a batch of its own. Its loss must not depend on other items in another way: weir
    cannot see inputs that were standardised with the site's own mean, or a `losses` that remembers.
    An item that raises an error is tried again as a batch of two copies, which a loss with
    `squeeze()` needs, and gets their mean loss. If that fails too, it counts as zero, with a
    warning at the site, because a failed round would reveal that item. The run ends if no item of
    the data set has a finite loss, and a simulation raises the error if none of the round has.

    Args:
        model: The trainer's `self.model`.
        optimizer: A torch optimiser of the model's parameters. It sees only noisy gradients.
        dataset: The client's data, with `len` and indexing. An item is the unit that is protected.
            The number of items is not protected.
        round: The `Round` that `work` was given.
        losses: Takes a batch of one item, and returns a tensor with its loss. Several values,
            such as one for each row of a patient, are added up.
        collate: Makes a batch of a list of items. The default is that of torch's `DataLoader`.
        chunk: Has no effect.

    Returns:
        The round's report. Its loss stays at the site.

    """
    guard = _active_guard.get()
    if guard is None:
        raise UnsupportedError(f"weir.train_private needs {_KIND} in the config, and Trainer.work")
    if len(dataset) < 1:
        raise ValueError("the data set has no items: must have at least 1")
    plan, random_bytes = guard.begin_training(model, round)
    parameters = _find_trained_parameters(model, optimizer)
    loss_sum, loss_count, steps = 0.0, 0, 0
    failed = _FailedItems()

    def compute_loss(index: int) -> Any:
        return _compute_item_loss(lambda copies: losses(_load(dataset, index, copies, collate)))

    while steps < plan.steps and not round.cancelled:
        drawn = np.flatnonzero(draw_uniform(random_bytes, len(dataset)) < plan.rate)
        sums, before = [p.new_zeros(p.shape) for p in parameters], _list_versions(model)
        for index in drawn.tolist():
            try:
                loss = compute_loss(index)
                _add_clipped_gradient(sums, loss, parameters, plan.clip)
            except UnsupportedError:
                raise
            except Exception as error:
                failed.add(index, error)
                continue
            if math.isfinite(value := loss.item()):
                loss_sum, loss_count = loss_sum + value, loss_count + 1
        _check_layers(model)  # `losses` may have ended a frozen layer's eval mode
        for name, version in _list_versions(model).items():
            if before.get(name) != version:
                raise UnsupportedError(f"{name} changes in the forward pass, which {_KIND} forbids")
        for parameter, total in zip(parameters, sums, strict=True):
            noisy = _add_noise(total, plan.noise_multiplier * plan.clip, random_bytes)
            parameter.grad = (noisy / (plan.rate * len(dataset))).to(parameter)
        optimizer.step()
        steps += 1
    model.zero_grad()
    failed.report(is_fatal=guard.is_simulation and loss_count == 0)
    if loss_count == 0 and not round.cancelled:
        _require_usable_item(compute_loss, len(dataset))
    guard.end_training(steps, len(dataset))
    return Report(loss_sum / loss_count if loss_count else None, loss_count, steps)


def draw_uniform(random_bytes: RandomBytes, count: int) -> NDArray[np.float64]:
    """Returns uniform numbers of 52 bits, strictly between 0 and 1 and symmetric about 1/2.

    Args:
        random_bytes: The source of randomness.
        count: How many numbers to draw.

    """
    bits = np.frombuffer(random_bytes(8 * count), "<u8") >> np.uint64(12)
    return np.asarray((bits + 0.5) * 2.0**-52, np.float64)


def _add_noise(total: Any, deviation: float, random_bytes: RandomBytes) -> Any:
    """Returns the sum with Gaussian noise, in float64 on the CPU."""
    import torch

    uniform = torch.from_numpy(draw_uniform(random_bytes, total.numel())).reshape(total.shape)
    return total.cpu().double() + deviation * torch.special.ndtri(uniform)


def _find_trained_parameters(model: Any, optimizer: Any) -> list[Any]:
    """Returns the parameters that the optimiser steps, each once."""
    names = {id(p): name for name, p in model.named_parameters()}
    trained = [p for group in optimizer.param_groups for p in group["params"] if p.requires_grad]
    if not trained or any(id(p) not in names for p in trained):
        raise UnsupportedError("weir.train_private needs an optimiser of self.model's parameters")
    for p in trained:
        if p.element_size() < 4:
            raise UnsupportedError(
                f"{names[id(p)]} is {p.dtype}, whose rounding would exceed the clipping norm: "
                f"train float32 parameters with {_KIND}"
            )
    return list({id(p): p for p in trained}.values())


def _load(dataset: Any, index: int, copies: int, collate: Callable[[list[Any]], Any] | None) -> Any:
    """Returns a batch that holds only one item."""
    from torch.utils.data import TensorDataset, default_collate

    if copies == 1 and collate is None and type(dataset) is TensorDataset:  # the same, much faster
        return [tensor[index : index + 1].clone() for tensor in dataset.tensors]
    return (collate or default_collate)([dataset[index] for _ in range(copies)])


def _compute_item_loss(compute_losses: Callable[[int], Any]) -> Any:
    """Returns an item's loss from a batch of one copy, or else of two.

    Every item begins with one copy. Remembering that two are needed would be faster, but would let
    one item change the gradients of the others.
    """
    try:
        return _sum_losses(compute_losses(1))
    except UnsupportedError:
        raise
    except Exception:
        restore_generators = _save_generators()
        with contextlib.suppress(Exception):
            values = compute_losses(2)
            return values.sum() / 2 if values.ndim else values  # a scalar is taken for their mean
        restore_generators()  # the other items of a seeded run draw as they do without the retry
        raise


def _save_generators() -> Callable[[], None]:
    """Returns a function that gives the random generators their present states again."""
    import torch

    states = random.getstate(), np.random.get_state(), torch.get_rng_state()

    def restore() -> None:
        random.setstate(states[0])
        np.random.set_state(states[1])
        torch.set_rng_state(states[2])

    return restore


def _require_usable_item(compute_loss: Callable[[int], Any], count: int) -> None:
    """Ends a run whose rounds can only be noise. One usable item hides all the others."""
    cause = None
    for index in range(count):
        try:
            if math.isfinite(compute_loss(index).item()):
                return
        except Exception as error:
            cause = cause or error
    raise UnsupportedError(
        "weir.train_private: no item has a finite loss, so the updates would be only noise: "
        "run weir check at the site, which shows the items' errors"
    ) from cause


def _sum_losses(values: Any) -> Any:
    if not hasattr(values, "requires_grad"):
        raise UnsupportedError(f"losses must return a tensor, not {type(values).__name__}")
    return values.sum()


def _list_tensors(model: Any) -> list[tuple[str, Any]]:
    return [*model.named_parameters(), *model.named_buffers()]


def _list_versions(model: Any) -> dict[str, tuple[int, int]]:
    """Returns for each tensor a value that changes when it is replaced or written to."""
    return {name: (id(t), t._version) for name, t in _list_tensors(model)}


def _add_clipped_gradient(
    sums: Sequence[Any], loss: Any, parameters: Sequence[Any], clip: float
) -> None:
    """Adds an item's gradient, scaled to a norm of at most `clip`, or zero if it has no norm."""
    import torch

    gradients = torch.autograd.grad(loss, parameters, allow_unused=True)
    used = [
        (total, g.to_dense()) for total, g in zip(sums, gradients, strict=True) if g is not None
    ]
    # torch's `norm` loses digits on long tensors, and its `sum` does not.
    norm = math.sqrt(math.fsum(g.square().sum().item() for _, g in used))
    if math.isfinite(norm):
        for total, gradient in used:
            total.add_(gradient, alpha=clip / max(norm, clip))


class PrivacyGuard:
    """Lets a round succeed only if `train_private`, and nothing else, has changed the model."""

    noisy_steps = 0
    """The steps of the last round that followed the plan."""
    items = 0
    """The size of the data set of the last round."""

    def __init__(self, trainer: Trainer, kind: str) -> None:
        """Refuses a trainer that cannot follow a privacy plan.

        Args:
            trainer: The user's trainer, after its `setup`.
            kind: The kind of run: `sim` or `cluster`.

        """
        _check_trainer(trainer)
        self._trainer = trainer
        self.is_simulation = kind == "sim"
        self._has_begun = False
        self._unguarded_work = trainer.work

    def run_round(self, run: Callable[[], Any]) -> Any:
        """Runs a round, with checks after the model was loaded and before it is stored.

        Args:
            run: Loads the model, calls the trainer's `work`, and stores the model.

        """
        attributes = vars(self._trainer)
        own = attributes.get("work")
        attributes["work"] = self._work
        try:
            return run()
        finally:  # a notebook may pass the same trainer to another run
            del attributes["work"]
            if own is not None:
                attributes["work"] = own

    def begin_training(self, model: Any, round: Round) -> tuple[Plan, RandomBytes]:
        """Returns the round's plan, and the source of its batches and noise.

        Args:
            model: The model that is about to be trained.
            round: The settings of the round.

        """
        if self._has_begun:
            raise UnsupportedError("weir.train_private was called twice: a round pays for one call")
        if model is not self._trainer.model:
            raise UnsupportedError("weir.train_private must be given self.model")
        _check_layers(model)
        self._check_unchanged("before")
        self._has_begun = True
        if self.is_simulation:
            return self._plan, np.random.default_rng([round.seed, 1]).bytes
        return self._plan, os.urandom

    def end_training(self, steps: int, items: int) -> None:
        """Notes the model that the noisy steps have led to.

        Args:
            steps: The number of noisy steps.
            items: The size of the data set.

        """
        self._checksums = _compute_checksums(self._trainer.model)
        self.noisy_steps, self.items = steps, items

    def _work(self, client: Client, round: Round) -> Any:
        self._plan = Plan(**(round.privacy or {}))
        self._has_begun, self.noisy_steps, self.items = False, 0, 0
        self._checksums = _compute_checksums(self._trainer.model)
        if not self.is_simulation:
            randomize_torch()
            random.seed(os.urandom(32))
            np.random.seed(np.frombuffer(os.urandom(32), np.uint32))
        token = _active_guard.set(self)
        try:
            report = self._unguarded_work(client, round)
        finally:
            _active_guard.reset(token)
        if not self.items:
            raise UnsupportedError(f"work must train with weir.train_private, because of {_KIND}")
        self._check_unchanged("after")
        if client.state:
            raise UnsupportedError(
                f"client.state would carry data into later rounds without noise: with {_KIND}, "
                "leave it empty"
            )
        return report

    def _check_unchanged(self, when: str) -> None:
        for name, checksum in _compute_checksums(self._trainer.model).items():
            if self._checksums.get(name) != checksum:
                raise UnsupportedError(
                    f"{name} was changed {when} weir.train_private, without noise: with {_KIND}, "
                    "nothing else may change the model"
                )


_active_guard: ContextVar[PrivacyGuard | None] = ContextVar("weir.private", default=None)


def _check_trainer(trainer: Trainer) -> None:
    if trainer.model is None:
        raise UnsupportedError(
            f"{_KIND} needs a torch model in self.model: Flower apps, and JAX and numpy trainers, "
            "are not supported"
        )
    import torch.distributed as distributed

    is_distributed = distributed.is_available() and distributed.is_initialized()
    if is_distributed and distributed.get_world_size() > 1:
        raise UnsupportedError(f"{_KIND} does not support several ranks: train in one process")
    from weir._torch.torch_model import modes

    _check_layers(trainer.model, dict(modes(trainer.model)))


def _check_layers(model: Any, is_training: Mapping[Any, bool] | None = None) -> None:
    """Refuses layers with statistics of the data, unless eval mode has frozen them.

    Args:
        model: The torch module.
        is_training: The mode that each layer will have in a round; by default its present mode.

    """
    from torch.nn.modules.batchnorm import _BatchNorm

    for name, layer in model.named_modules():
        if not isinstance(layer, _BatchNorm) and not getattr(layer, "track_running_stats", False):
            continue
        trains = layer.training if is_training is None else is_training[layer]
        if trains or getattr(layer, "running_mean", None) is None:
            raise UnsupportedError(
                f"{name or 'the model'} is a {type(layer).__name__}, whose statistics mix the "
                f"items of a batch: use GroupNorm or LayerNorm with {_KIND}, or freeze "
                "pretrained statistics with the layer's eval() in setup"
            )


def _compute_checksums(model: Any) -> dict[str, int]:
    """Returns a checksum of each trainable parameter and buffer. weir checks frozen ones anyway."""
    import torch

    return {
        name: zlib.crc32(t.detach().cpu().contiguous().reshape(-1).view(torch.uint8).numpy())
        for name, t in _list_tensors(model)
        if t.layout == torch.strided and (t.requires_grad or not isinstance(t, torch.nn.Parameter))
    }
