"""A JAX model whose pytree has `params` and `batch_stats`, as in Flax."""

from __future__ import annotations

from typing import Any

import jax
import jax.numpy as jnp
import numpy as np
import safetensors.flax

from conformance import data
from conformance.models import UNFREEZE_ROUND

Tree = dict[str, dict[str, Any]]


def _loss(params: Any, stats: Any, x: Any, y: Any, training: bool) -> tuple[Any, Any]:
    h = x @ params["stem"]
    used = {"mean": h.mean(0), "var": h.var(0)} if training else stats
    h = jnp.tanh((h - used["mean"]) * jax.lax.rsqrt(used["var"] + 1e-5))
    scores = jax.nn.log_softmax(h @ params["head"])
    return -(scores * jax.nn.one_hot(y, data.CLASSES)).sum(1).mean(), used


@jax.jit
def _step(tree: Tree, rates: dict[str, float], x: Any, y: Any) -> tuple[Tree, Any]:
    params, stats = tree["params"], tree["batch_stats"]
    (loss, seen), gradients = jax.value_and_grad(_loss, has_aux=True)(params, stats, x, y, True)
    return {
        "params": jax.tree.map(lambda p, g, lr: p - lr * g, params, gradients, rates),
        "batch_stats": jax.tree.map(lambda old, new: 0.7 * old + 0.3 * new, stats, seen),
    }, loss


@jax.jit
def _test_loss(tree: Tree, x: Any, y: Any) -> Any:
    return _loss(tree["params"], tree["batch_stats"], x, y, False)[0]


class JaxLearner:
    """Implements `Learner`."""

    def __init__(self, name: str, habit: str) -> None:
        rng = np.random.default_rng(0)
        self.habit = habit
        self.tree: Tree = {
            "params": {
                "stem": rng.normal(0, 0.15, (data.FEATURES, 16)).astype(np.float32),
                "head": rng.normal(0, 0.15, (16, data.CLASSES)).astype(np.float32),
            },
            "batch_stats": {"mean": np.zeros(16, np.float32), "var": np.ones(16, np.float32)},
        }

    def train(self, client: int, round: int, state: dict[str, Any]) -> float:
        frozen = self.habit == "unfreeze" and round < UNFREEZE_ROUND
        rates, losses = {"stem": 0.0 if frozen else 0.1, "head": 0.1}, []
        if self.habit == "move":
            self.tree = jax.device_put(self.tree, jax.devices()[0])
        for x, y in data.round_batches(client, round):
            self.tree, loss = _step(self.tree, rates, x, y)
            losses.append(float(loss))
        return float(np.mean(losses))

    def measure(self) -> float:
        return float(_test_loss(self.tree, *data.TEST))

    def get(self) -> data.Arrays:
        return {f"{k}.{n}": np.array(a) for k, part in self.tree.items() for n, a in part.items()}

    def set(self, arrays: data.Arrays) -> None:
        self.tree = {k: {n: arrays[f"{k}.{n}"] for n in part} for k, part in self.tree.items()}

    def load(self, path: str) -> None:
        self.set(safetensors.flax.load_file(path))


make_learner = JaxLearner
