"""The primal-dual hybrid gradient method (Chambolle and Pock 2011) in consensus form."""

from typing import Any

import numpy as np

import weir

from lasso import LAMBDA, Lasso, compute_smoothness, soft_threshold


class Dual(Lasso):
    """Keeps the dual variable y_i of the client's rows, and sends the change of A_i^T y_i."""

    def work(
        self, client: weir.Client, model: dict[str, np.ndarray], round: weir.Round
    ) -> tuple[dict[str, np.ndarray], weir.Report]:
        A, b, sigma = self.A[client], self.b[client], self.args["sigma"]
        before = client.state.get("y", 0)
        y = client.state["y"] = (before + sigma * (A @ model["query"] - b)) / (1 + sigma)
        model["x"] += A.T @ (y - before)
        return model, weir.Report(loss=None, samples=len(b))


def step_primal(model: np.ndarray, updates: weir.Updates, state: dict[str, Any]) -> np.ndarray:
    x, query, run = updates.part["x"], updates.part["query"], updates.run
    # Synchronous rounds converge if sigma * tau * L < 1. Stale updates need a smaller tau.
    tau = run.args.get("tau") or 0.99 / run.args["sigma"] / compute_smoothness(
        run.seed, run.clients
    )
    state["z"] = state.get("z", 0) + updates.delta[:, x].sum(0) / run.clients  # mean of A_i^T y_i
    new = model.copy()
    new[x] = soft_threshold(model[x] - tau * state["z"], tau * LAMBDA)
    new[query] = 2 * new[x] - model[x]
    return new


if __name__ == "__main__":
    weir.serve(Dual, combine=step_primal)
