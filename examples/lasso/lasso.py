"""A lasso whose rows are split among the clients, and its solution by coordinate descent."""

from functools import cache

import numpy as np

import weir

ROWS, COLUMNS, NONZEROS = 20, 40, 8  # rows of each client
LAMBDA = 0.1


@cache
def make_data(seed: int, clients: int) -> tuple[np.ndarray, np.ndarray]:
    """Returns the clients' matrices A_i and vectors b_i."""
    rng = np.random.default_rng(seed)
    A = rng.normal(size=(clients, ROWS, COLUMNS)) / np.sqrt(ROWS)
    truth = np.r_[rng.normal(size=NONZEROS), np.zeros(COLUMNS - NONZEROS)]
    return A, A @ truth + 0.1 * rng.normal(size=(clients, ROWS))


@cache
def compute_smoothness(seed: int, clients: int) -> float:
    """Returns L = |A|^2 / n, the one fact about the data that the rules need."""
    return np.linalg.norm(np.vstack(make_data(seed, clients)[0]), 2) ** 2 / clients


def soft_threshold(x: np.ndarray, threshold: float) -> np.ndarray:
    return np.sign(x) * np.maximum(abs(x) - threshold, 0)


def solve_centrally(A: np.ndarray, b: np.ndarray) -> np.ndarray:
    """Minimises one coordinate after another, until none moves."""
    n, A, b = len(A), np.vstack(A), np.hstack(b)
    H, c, x = A.T @ A / n, A.T @ b / n, np.zeros(COLUMNS)
    for _ in range(10_000):
        before = x.copy()
        for j in range(COLUMNS):
            x[j] = soft_threshold(c[j] - H[j] @ x + H[j, j] * x[j], LAMBDA) / H[j, j]
        if abs(x - before).max() < 1e-14:
            return x
    raise ValueError(f"coordinate descent does not converge with {n} clients: raise clients.count")


class Lasso(weir.Trainer):
    """Minimises (1/n) sum_i |A_i x - b_i|^2 / 2 + LAMBDA |x|_1, where client i has A_i and b_i.

    The rule puts the point at which the clients work into the tensor `query`. A client sends its
    answer as its change of the tensor `x`.
    """

    dtype = "float64"
    metrics = {"distance": "down", "gap": "down"}

    def setup(self, run: weir.Run) -> None:
        self.args = run.args
        self.A, self.b = make_data(run.seed, run.clients)
        self.solution = solve_centrally(self.A, self.b)

    def start(self) -> dict[str, np.ndarray]:
        return {"x": np.zeros(COLUMNS), "query": np.zeros(COLUMNS)}

    def compute_objective(self, x: np.ndarray) -> float:
        return ((self.A @ x - self.b) ** 2).sum() / (2 * len(self.A)) + LAMBDA * abs(x).sum()

    def evaluate(self, model: dict[str, np.ndarray]) -> dict[str, float]:
        return {
            "distance": np.linalg.norm(model["x"] - self.solution),
            "gap": self.compute_objective(model["x"]) - self.compute_objective(self.solution),
        }
