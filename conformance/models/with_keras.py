"""A Keras 3 model with BatchNormalization, on the torch backend."""

from __future__ import annotations

from typing import Any

import keras
import numpy as np
import safetensors.numpy

from conformance import data
from conformance.models import UNFREEZE_ROUND
from conformance.models.with_torch import get_tensors, load_tensors, set_tensors


class KerasLearner:
    """Implements `Learner` with `get_weights` and `set_weights`."""

    def __init__(self, habit: str) -> None:
        keras.utils.set_random_seed(0)
        self.habit = habit
        layers = [
            keras.Input((data.FEATURES,)),
            keras.layers.Dense(16, use_bias=False, name="stem"),
            keras.layers.BatchNormalization(momentum=0.7, name="norm"),
            keras.layers.Activation("tanh", name="act"),
            keras.layers.Dense(data.CLASSES, name="head"),
        ]
        self.model = keras.Sequential(layers, name="net")
        self.model.get_layer("stem").trainable = habit != "unfreeze"
        self._loss = keras.losses.SparseCategoricalCrossentropy(from_logits=True)
        self._compile()

    def _compile(self) -> None:
        self.model.compile(keras.optimizers.SGD(0.1), self._loss)

    def train(self, client: int, round: int, state: dict[str, Any]) -> float:
        if self.habit == "copy":
            weights = self.model.get_weights()
            self.model = keras.models.clone_model(self.model)
            self.model.set_weights(weights)
        elif self.habit == "unfreeze":
            self.model.get_layer("stem").trainable = round >= UNFREEZE_ROUND
        if self.habit in ("copy", "unfreeze"):
            self._compile()
        batches = data.round_batches(client, round)
        self.model.reset_metrics()
        return float(np.mean([self.model.train_on_batch(x, y) for x, y in batches]))

    def measure(self) -> float:
        x, y = data.TEST
        return float(self._loss(y, self.model(x, training=False)).detach())

    def _names(self) -> list[str]:
        return [f"{layer.name}.{w.name}" for layer in self.model.layers for w in layer.weights]

    def get(self) -> data.Arrays:
        return dict(zip(self._names(), map(np.array, self.model.get_weights()), strict=True))

    def set(self, arrays: data.Arrays) -> None:
        self.model.set_weights([arrays[name] for name in self._names()])

    def load(self, path: str) -> None:
        self.set(safetensors.numpy.load_file(path))


class KerasModuleLearner(KerasLearner):
    """Treats the model as the torch module that it is. Its moving statistics are parameters."""

    def get(self) -> data.Arrays:
        return get_tensors(self.model)

    def set(self, arrays: data.Arrays) -> None:
        set_tensors(self.model, arrays)

    def load(self, path: str) -> None:
        load_tensors(self.model, path)


def make_learner(model: str, habit: str) -> KerasLearner:
    """Returns the model as arrays, or as a module."""
    return KerasModuleLearner(habit) if model == "keras-module" else KerasLearner(habit)
