"""Learns a word from the rewards of actors that follow old policies.

An actor gets the newest policy only now and then. The learner weighs its words by importance
ratios, subtracts the baseline of minimum variance from their rewards, and reports their
effective sample size: VCPO, arXiv 2602.17616.
"""

import numpy as np

import weir

LETTERS, LENGTH, WORDS = 8, 8, 64  # of the alphabet, of a word, in a round


def log_softmax(logits):
    logits = logits - logits.max(-1, keepdims=True)
    return logits - np.log(np.exp(logits).sum(-1, keepdims=True))


def optimal_baseline(rewards: np.ndarray, ratios: np.ndarray, slopes: np.ndarray) -> float:
    """Returns the b that minimises the second moment of ratio * (reward - b) * slope."""
    weights = ratios**2 * (slopes**2).sum((1, 2))
    return weights @ rewards / weights.sum() if weights.any() else rewards.mean()


class Actors(weir.Trainer):
    metrics = {"reward": "up"}

    def setup(self, run):
        self.lag = run.args["lag"]  # versions after which an actor gets the newest policy
        self.baseline = run.args["baseline"]
        if self.baseline not in ("optimal", "mean"):
            raise ValueError(f"problem.args.baseline is {self.baseline!r}: use optimal or mean")
        self.word = np.random.default_rng(run.seed).integers(LETTERS, size=LENGTH)

    def start(self):
        return {"policy": np.zeros((LENGTH, LETTERS))}  # logits of each letter at each place

    def work(self, client, model, round):
        if not client.state or round.version >= client.state["version"] + self.lag:
            client.state.update(version=round.version, policy=model["policy"].copy())
        new, old = log_softmax(model["policy"]), log_softmax(client.state["policy"])

        below = np.exp(old).cumsum(-1) < np.random.random((WORDS, LENGTH, 1))
        words = below.sum(-1).clip(max=LETTERS - 1)
        rewards = (words == self.word).mean(-1)  # the share of right letters

        place = np.arange(LENGTH)
        ratios = np.exp((new - old)[place, words].sum(-1))  # how likely the words are today
        slopes = np.eye(LETTERS)[words] - np.exp(new)  # of the words' log-likelihoods
        baseline = rewards.mean()
        if self.baseline == "optimal":
            baseline = optimal_baseline(rewards, ratios, slopes)
        gains = ratios * (rewards - baseline)
        model["policy"] += round.local["lr"] * np.einsum("w,wpl->pl", gains, slopes) / WORDS

        ess = ratios.sum() ** 2 / (ratios**2).sum()
        return model, weir.Report(loss=1 - rewards.mean(), samples=WORDS, ess=ess)

    def evaluate(self, model):
        return {"reward": np.exp(log_softmax(model["policy"]))[range(LENGTH), self.word].mean()}


if __name__ == "__main__":
    weir.serve(Actors)
