"""A regression in float64 whose targets are timestamps: float32 cannot move its intercept."""

from __future__ import annotations

from typing import Any

import numpy as np
import safetensors.numpy
from numpy.typing import NDArray
from sklearn.base import clone
from sklearn.linear_model import SGDRegressor

from conformance import data

EPOCH = 1.7e9


def _regression(x: NDArray[np.float32]) -> tuple[NDArray[np.float64], NDArray[np.float64]]:
    features = x.astype(np.float64) - 0.2
    return features, EPOCH + 1 + features @ np.linspace(-1, 1, data.FEATURES)


class SklearnLearner:
    """Implements `Learner`."""

    def __init__(self, name: str, habit: str) -> None:
        self.habit = habit
        self.model = SGDRegressor(learning_rate="constant", eta0=0.005, shuffle=False)
        self.set({"coef": np.zeros(data.FEATURES), "intercept": np.array([EPOCH])})

    def train(self, client: int, round: int, state: dict[str, Any]) -> float:
        if self.habit == "copy":
            arrays = self.get()
            self.model = clone(self.model)
            self.set(arrays)
        x, y = _regression(np.concatenate([x for x, _ in data.round_batches(client, round)]))
        self.model.partial_fit(x, y)
        return float(np.mean((self.model.predict(x) - y) ** 2))

    def measure(self) -> float:
        x, y = _regression(data.TEST[0])
        return float(np.mean((self.model.predict(x) - y) ** 2))

    def get(self) -> data.Arrays:
        return {"coef": self.model.coef_.copy(), "intercept": self.model.intercept_.copy()}

    def set(self, arrays: data.Arrays) -> None:
        self.model.coef_ = np.array(arrays["coef"], np.float64)
        self.model.intercept_ = np.array(arrays["intercept"], np.float64)

    def load(self, path: str) -> None:
        self.set(safetensors.numpy.load_file(path))


make_learner = SklearnLearner
