"""Gradient sliding (Lan 2016): many cheap steps on the L1 term for each round of gradients."""

from typing import Any

import numpy as np

import weir

from lasso import COLUMNS, LAMBDA, Lasso, compute_smoothness


class Gradient(Lasso):
    """Sends the gradient of the client's smooth term."""

    def work(
        self, client: weir.Client, model: dict[str, np.ndarray], round: weir.Round
    ) -> tuple[dict[str, np.ndarray], weir.Report]:
        A, b = self.A[client], self.b[client]
        model["x"] += A.T @ (A @ model["query"] - b)
        return model, weir.Report(loss=None, samples=len(b))


def slide_gradient(model: np.ndarray, updates: weir.Updates, state: dict[str, Any]) -> np.ndarray:
    x, query, run, new = updates.part["x"], updates.part["query"], updates.run, model.copy()
    k = state["k"] = state.get("k", 0) + 1
    g = updates.delta[:, x].mean(0)
    if step := run.args.get("subgradient_step"):  # the baseline
        new[x] = new[query] = model[x] - step / k * (g + LAMBDA * np.sign(model[x]))
        return new
    beta = 2 * compute_smoothness(run.seed, run.clients) / k
    centre = u = mean = state.get("u", np.zeros(COLUMNS))
    for t in range(1, k * k + 1):
        u = (centre + t / 2 * u - (g + LAMBDA * np.sign(u)) / beta) / (1 + t / 2)
        mean = mean + 2 * (t + 1) / (t * (t + 3)) * (u - mean)
    state["u"] = u
    new[x] += 2 / (k + 1) * (mean - new[x])
    new[query] = new[x] + 2 / (k + 2) * (u - new[x])
    return new


if __name__ == "__main__":
    weir.serve(Gradient, combine=slide_gradient)
