"""Local training of the torch models, with the habits of their authors."""

from __future__ import annotations

import copy
from typing import Any

import numpy as np
import safetensors.torch
import torch
from torch import Tensor

from conformance import data
from conformance.models import UNFREEZE_ROUND
from conformance.models.networks import NETWORKS, Gan, Network


class TorchLearner:
    """Implements `Learner`. Scripts with a loop of their own use its parts."""

    def __init__(self, name: str, habit: str) -> None:
        torch.manual_seed(0)
        self.name, self.habit = name, habit
        self.model: Network = NETWORKS[name]()
        self.dtype = next(self.model.parameters()).dtype
        if habit == "unfreeze":
            self._train_stem(False)
        if name == "observers" and habit != "unprepared":  # calibration makes their range finite
            self.model(*map(torch.from_numpy, data.round_batches(0, 1)[0]))

    def _train_stem(self, trained: bool) -> None:
        for name, parameter in self.model.named_parameters():
            if ".stem." in name and ".base_layer." not in name:
                parameter.requires_grad_(trained)

    def apply_habit(self, round: int, optimizers: list[Any]) -> None:
        """Does what the author does when a round begins, and gives the optimisers the result."""
        model = self.model
        if self.habit == "move":
            model._apply(Tensor.clone)  # what model.to(device) does if the device is another one
        elif self.habit == "cast":
            model.to(torch.float64)
            if self.name in ("bf16", "fp16", "observers"):  # these cannot train in float64
                model.to(self.dtype)
        elif self.habit == "copy" and not optimizers:
            self.model = copy.deepcopy(model)
        elif self.habit == "copy":  # a script has handed the outermost module over
            model.net = copy.deepcopy(model.net)
        elif self.habit == "assign":
            model.load_state_dict(copy.deepcopy(model.state_dict()), assign=True)
            model.tie_weights()
        elif self.habit in ("freeze", "unfreeze"):
            self._train_stem(round >= UNFREEZE_ROUND)
        for optimizer, group in zip(optimizers, self.model.parameter_groups(), strict=False):
            optimizer.param_groups[0]["params"] = group

    def make_optimizers(self) -> list[Any]:
        """Returns optimisers without state, which a script would keep and a trainer would not."""
        return [torch.optim.SGD(g, lr=self.model.lr) for g in self.model.parameter_groups()]

    def make_scaler(self) -> Any:
        """Returns a scaler whose first scale is too large, so that it skips steps."""
        return torch.amp.GradScaler("cpu", init_scale=2.0**21, enabled=self.name == "fp16")

    def client_data(self, client: int) -> data.Batch:
        """Returns a client's samples. In fp16 one of them overflows, and its loss is not finite."""
        x, y = data.client_data(client)
        if self.name == "fp16" and client == 3:
            x[20] = 1e6
        return x, y

    def backward(self, batch: data.Batch, optimizer: Any, scaler: Any) -> Tensor:
        """Computes the gradients of a batch, and returns its loss."""
        optimizer.zero_grad()
        with torch.autocast("cpu", torch.float16, enabled=scaler.is_enabled()):
            loss = self.model(*map(torch.from_numpy, batch))["loss"]
        scaler.scale(loss).backward()
        return loss

    def train(self, client: int, round: int, state: dict[str, Any]) -> float:
        self.apply_habit(round, [])
        self.model.train()
        optimizers, scaler = self.make_optimizers(), self.make_scaler()
        if state.get("scaler"):
            scaler.load_state_dict(state["scaler"])
        steps = StepCounter(optimizers[-1])
        samples, position, losses = self.client_data(client), state.get("position", 0), []
        while steps.count < data.STEPS:
            batch = data.batch_at(samples, position)
            position += 1
            if isinstance(self.model, Gan):
                x, y = map(torch.from_numpy, batch)
                loss = self.model.train_step(x, y, optimizers, Tensor.backward)
            else:
                loss = self.backward(batch, optimizers[0], scaler)
                scaler.step(optimizers[0])
                scaler.update()
            losses.append(loss.item())
        state.update(position=position, scaler=scaler.state_dict())
        if self.habit == "cast":
            self.model.to(self.dtype)
        return float(np.mean(losses))

    def measure(self) -> float:
        self.model.eval()
        with torch.no_grad():
            return float(self.model(*map(torch.from_numpy, data.TEST))["loss"])

    def get(self) -> data.Arrays:
        return get_tensors(self.model)

    def set(self, arrays: data.Arrays) -> None:
        set_tensors(self.model, arrays)

    def load(self, path: str) -> None:
        load_tensors(self.model, path)


class StepCounter:
    """Counts the steps of an optimiser, without those that a GradScaler skips."""

    def __init__(self, optimizer: Any) -> None:
        self.count = 0
        optimizer.register_step_post_hook(self._stepped)

    def _stepped(self, *_: Any) -> None:
        self.count += 1

    @property
    def round(self) -> int:
        """The round of the next step, from 1."""
        return self.count // data.STEPS + 1


def get_tensors(module: Any) -> data.Arrays:
    """Returns a module's state dict as arrays; numpy has no bfloat16."""
    return {
        name: (tensor.float() if tensor.dtype == torch.bfloat16 else tensor).numpy().copy()
        for name, tensor in module.state_dict().items()
    }


def set_tensors(module: Any, arrays: data.Arrays) -> None:
    """Loads arrays as a module's state dict."""
    module.load_state_dict({name: torch.tensor(array) for name, array in arrays.items()})


def load_tensors(module: Any, path: str) -> None:
    """Loads a saved model as docs/trainers.md says: what does not travel is not in the file."""
    unexpected = module.load_state_dict(safetensors.torch.load_file(path), strict=False)[1]
    if unexpected:
        raise ValueError(f"the saved file has tensors that the model lacks: {unexpected}")


make_learner = TorchLearner
