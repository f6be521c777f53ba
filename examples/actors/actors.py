"""Learns a word from the rewards of actors whose policies are stale when their words arrive.

The actors send words. The learner, an aggregation rule, weighs them by importance ratios against
the newest policy. VCPO (arXiv 2602.17616) adds the baseline of minimum variance, and scales the
step by the effective sample size.
"""

from typing import Any

import numpy as np

import weir

LETTERS, LENGTH, WORDS = 8, 8, 64  # of the alphabet, of a word, in a round
PLACES = np.arange(LENGTH)


def log_softmax(logits: np.ndarray) -> np.ndarray:
    logits = logits - logits.max(-1, keepdims=True)
    return logits - np.log(np.exp(logits).sum(-1, keepdims=True))


def compute_optimal_baseline(rewards: np.ndarray, ratios: np.ndarray, slopes: np.ndarray) -> float:
    """Returns the b that minimises the second moment of ratio * (reward - b) * slope."""
    weights = ratios**2 * (slopes**2).sum((1, 2))
    return weights @ rewards / weights.sum() if weights.any() else rewards.mean()


class Actors(weir.Trainer):
    dtype = "float64"
    metrics = {"reward": "up"}

    def setup(self, run: weir.Run) -> None:
        if "lag" in run.args:
            raise ValueError("problem.args.lag has no effect: set clients.concurrency to the lag")
        for key, choices in {"baseline": ("optimal", "mean"), "scale": ("ess", "constant")}.items():
            if run.args[key] not in choices:
                raise ValueError(f"problem.args.{key} is {run.args[key]!r}: use one of {choices}")
        self.word = np.random.default_rng(run.seed).integers(LETTERS, size=LENGTH)

    def start(self) -> dict[str, np.ndarray]:
        return {
            "policy": np.zeros((LENGTH, LETTERS)),  # logits of each letter at each place
            # Not parameters: each row carries a word, its reward and its log-likelihood.
            "words": np.zeros((WORDS, LENGTH + 2)),
        }

    def work(
        self, client: weir.Client, model: dict[str, np.ndarray], round: weir.Round
    ) -> tuple[dict[str, np.ndarray], weir.Report]:
        log_pi = log_softmax(model["policy"])
        below = np.exp(log_pi).cumsum(-1) < round.rng.random((WORDS, LENGTH, 1))
        words = below.sum(-1).clip(max=LETTERS - 1)
        rewards = (words == self.word).mean(-1)  # the share of right letters
        model["words"] += np.column_stack([words, rewards, log_pi[PLACES, words].sum(-1)])
        return model, weir.Report(loss=1 - rewards.mean(), samples=WORDS)

    def evaluate(self, model: dict[str, np.ndarray]) -> dict[str, float]:
        return {"reward": np.exp(log_softmax(model["policy"]))[PLACES, self.word].mean()}


def learn_words(model: np.ndarray, updates: weir.Updates, state: dict[str, Any]) -> np.ndarray:
    policy, args = updates.part["policy"], updates.run.args
    # The learner ignores weir's weights, so switching their discount off would change nothing.
    if args["scale"] == "ess" and updates.discount == "constant":
        raise ValueError("staleness.kind has no effect: set problem.args.scale to ess or constant")
    rows = updates.delta[:, updates.part["words"]].reshape(-1, LENGTH + 2)
    words, rewards, actor_log_pi = rows[:, :LENGTH].astype(int), rows[:, -2], rows[:, -1]

    log_pi = log_softmax(model[policy].reshape(LENGTH, LETTERS))
    ratios = np.exp((log_pi[PLACES, words].sum(-1) - actor_log_pi).clip(-50, 50))
    slopes = np.eye(LETTERS)[words] - np.exp(log_pi)  # of the words' log-likelihoods
    baseline, lr = rewards.mean(), args["lr"]
    if args["baseline"] == "optimal":
        baseline = compute_optimal_baseline(rewards, ratios, slopes)
    if args["scale"] == "ess":
        lr *= np.sqrt(ratios.mean() ** 2 / (ratios**2).mean())

    model = model.copy()
    model[policy] += lr * np.tensordot(ratios * (rewards - baseline), slopes, 1).ravel() / len(rows)
    return model


if __name__ == "__main__":
    weir.serve(Actors, combine=learn_words)
