"""Trainers whose models are torch modules."""

from __future__ import annotations

from collections.abc import Callable, Collection
from copy import copy
from math import isfinite
from typing import Any

import torch

from weir._protocol.array_model import read_statistics
from weir._protocol.notices import warn
from weir._protocol.seeds import seed_everything
from weir._torch.binding import Module, Values
from weir._torch.pretrained import export_model, find_exportable
from weir._torch.tensors import Index, bare
from weir._torch.warm_start import Stored
from weir.trainer import Client, Report, Round, Trainer

_BUFFERS_KEY = "weir.buffers"  # the key in a client's state
_MAX_FLOAT16 = 65504  # the largest float16: weights beyond it have diverged


class TorchModel:
    """Trains a trainer's module.

    Every call finds the module on the device and in the type that `setup` gave it, and with the
    initial values of unsynchronised buffers, so that nothing leaks from client to client.
    """

    def __init__(self, trainer: Trainer, seed: int, rules: int, stored: Stored | None) -> None:
        """Binds the trainer's module to a parameter vector.

        Args:
            trainer: The user's trainer.
            seed: The random seed.
            rules: The run's semantics version.
            stored: Locations of the tensors in `problem.start`, if it is set.

        """
        self._trainer = trainer
        self._seed = seed
        self._warned = False
        module = bare(trainer.model)
        if not isinstance(module, torch.nn.Module):
            raise TypeError(
                f"self.model is a {type(module).__name__}: "
                "set it to a torch.nn.Module, or define start()"
            )
        names = [name for name, _ in (*module.named_parameters(), *module.named_buffers())]
        self._module = Module(
            module,
            trainer.buffers,
            trainer.dtype,
            statistics=read_statistics(trainer, names, rules),
            rules=rules,
            stored=stored,
        )
        training = dict(modes(module))
        self._training = {path: training[m] for path, m in self._module.index.modules}
        self._cache_modules(self._module.index)
        self.layout = self._module.layout
        self.description = self._module.describe()
        if find_exportable(module) is not None:
            self.description["finishes"] = True
        self.slot = self._module.slot
        self.start = self._module.start

    def work(self, slot: list[torch.Tensor], client: Client, round: Round) -> Any:
        """Trains the model in the slot, and returns the trainer's report.

        Args:
            slot: The model's tensors in one slot of shared memory.
            client: The client, with its persistent state.
            round: The settings of the round.

        """
        self._module.move(slot)
        self._module.restore(client.state.pop(_BUFFERS_KEY, {}))
        self._module.seed(round.seed)
        for parameter in self._parameters:
            parameter.grad = None
        for module, training in self._modes:
            if module.training != training:
                module.training = training
        try:
            report = self._trainer.work(client, round)
        finally:  # later rounds run even if this one fails
            self._rebind_tensors()
        self._module.verify(client.state, sample=False)
        self._module.store(slot)
        if self._module.local:
            client.state[_BUFFERS_KEY] = {b.name: b.tensor for b in self._module.local}
        if isinstance(report, Report) and report.loss is not None and not isfinite(report.loss):
            return self._drop_loss(report, slot)
        return report

    def evaluate(self, slot: list[torch.Tensor], **more: int) -> Any:
        """Returns the metrics of the model in the slot.

        Args:
            slot: The model's tensors in one slot of shared memory.
            **more: Keyword arguments for the trainer's `evaluate`.

        """
        metrics = self._measure(slot, {}, lambda: self._trainer.evaluate(**more))
        self._module.verify()
        return metrics

    def validate(self, slot: list[torch.Tensor], client: Client, **more: int) -> Any:
        """Returns the metrics of the model in the slot, with the client's buffers, on its data.

        Args:
            slot: The model's tensors in one slot of shared memory.
            client: The client, with its persistent state.
            **more: Keyword arguments for the trainer's `validate`.

        """
        own = client.state.pop(_BUFFERS_KEY, {})

        def validate() -> Any:
            again = copy(client)  # validate may be repeated, and the trainer may pop state entries
            again.state = dict(client.state)
            return self._trainer.validate(again, **more)

        answer = self._measure(slot, own, validate, self._module.frozen.personal)
        self._module.verify(client.state)
        return answer

    def export(self, slot: list[torch.Tensor], folder: str) -> None:
        """Has the model's library save the model in the slot.

        Args:
            slot: The model's tensors in one slot of shared memory.
            folder: Where the files go.

        """
        self._module.load(slot)
        self._module.restore({})
        tokenizer = getattr(self._trainer, "tokenizer", None)
        export_model(find_exportable(self._module.index.model), tokenizer, folder)

    def _drop_loss(self, report: Report, slot: list[torch.Tensor]) -> Report:
        """Returns the report without its loss if the model is sound, so that the update counts.

        GradScaler skips a batch that overflows, whose loss still spoils the trainer's mean.
        """
        trained = (v for t, v in zip(self.layout.tensors, slot, strict=True) if t.role == "param")
        if not all((v.abs() <= _MAX_FLOAT16).all() for v in trained):
            return report
        if not self._warned:
            self._warned = True
            warn(
                "loss_not_finite",
                "a round's loss is not finite, but its weights are: the update counts without a "
                "loss. Leave batches that GradScaler skips out of the mean",
            )
        return report._replace(loss=None, rms=0.0)

    def _measure(
        self,
        slot: list[torch.Tensor],
        buffers: Values,
        how: Callable[[], Any],
        personal: Collection[str] = (),
    ) -> Any:
        def prepare() -> None:
            seed_everything(self._seed)
            self._module.load(slot)
            self._module.restore(buffers)
            self._trainer.model.eval()

        def evaluate() -> Any:
            try:
                with torch.no_grad():
                    return how()
            finally:
                self._rebind_tensors()

        self._module.verify({})  # a round's check may have missed a change
        return self._module.unsaved.measure(prepare, evaluate, personal=personal)

    def _rebind_tensors(self) -> None:
        model = self._trainer.model
        # Avoid bare() where possible: looking up a missing attribute of a module is slow.
        self._module.follow(model if model is self._index.model else bare(model))
        if self._module.index is not self._index:
            self._cache_modules(self._module.index)

    def _cache_modules(self, index: Index) -> None:
        """Notes the objects that every round resets."""
        self._index = index
        self._parameters = list(index.model.parameters())
        self._modes = [(m, self._training.get(path, True)) for path, m in index.modules]


def modes(model: torch.nn.Module) -> list[tuple[torch.nn.Module, bool]]:
    """Returns for each submodule whether it should be in train mode during a round.

    Pretrained models arrive entirely in eval mode, and would be trained without Dropout. Frozen
    parts, and single layers that were set to eval mode on their own (such as a BatchNorm), stay in
    eval mode.

    Args:
        model: The torch module.

    """
    kept: set[torch.nn.Module] = set()
    for module in model.modules():
        for child in module.children():
            if child.training:
                continue
            chosen = module.training  # eval mode begins here
            layer = next(child.children(), None) is None
            held = {p.requires_grad for p in child.parameters()}
            if (chosen and (layer or True not in held)) or (layer and held == {False}):
                kept.update(child.modules())
    return [(m, m.training or m not in kept) for m in model.modules()]
