"""The actors: each round plays the version that weir sent, however stale it is on arrival."""

import numpy as np

import weir

from learner import RULES, STEPS, apply_updates, encode_rollout
from policy import HIDDEN, INPUTS, PARAMETERS, Policy


class Actor(weir.Trainer):
    """Sends a policy gradient, or for importance ratios the episodes themselves.

    An update is the change of the model's tensors. All tensors but `theta` are not parameters:
    they carry other arrays between the actors and the learner.
    """

    dtype = "float64"
    metrics = {"reward": "up"}

    def setup(self, run: weir.Run) -> None:
        self.policy, self.seed = Policy(run.args["env"]), run.seed
        self.method = run.args["method"]
        if self.method not in ("gradient", "episode", *RULES):
            choices = ", ".join(["gradient", "episode", *RULES])
            raise ValueError(f"problem.args.method is {self.method!r}: use one of {choices}")
        if self.method in ("ratios", "vcpo"):
            self.metrics = {"reward": "up", "ess": "up"}

    def start(self) -> dict[str, np.ndarray]:
        weights = np.random.default_rng(self.seed).normal(size=INPUTS * HIDDEN)
        model = {"theta": np.r_[weights, np.zeros(2 * HIDDEN)]}
        if self.method == "nigt":
            model["lookahead"] = np.zeros(PARAMETERS)
        elif self.method == "harpg":
            model |= {"last_step": np.zeros(PARAMETERS), "hessian_product": np.zeros(PARAMETERS)}
        elif self.method in ("ratios", "vcpo"):
            model |= {"rollout": np.zeros((STEPS, INPUTS + 4)), "ess": np.ones(1)}
        return model

    def work(
        self, client: weir.Client, model: dict[str, np.ndarray], round: weir.Round
    ) -> tuple[dict[str, np.ndarray], weir.Report]:
        policy, rng = self.policy, round.rng
        theta = model["theta"] + model.get("lookahead", 0)
        if self.method == "episode":
            rollout = policy.play_episode(theta, rng, STEPS)
        else:  # N-HARPG spends half of the round's steps on its second rollout
            rollout = policy.play_steps(theta, rng, STEPS // 2 if self.method == "harpg" else STEPS)
        steps = len(rollout.actions)

        if "rollout" in model:
            model["rollout"] += encode_rollout(rollout, policy.score_actions(theta, rollout)[0])
        else:
            gradient = policy.estimate_gradient(theta, rollout, rollout.advantages)
            model["theta"] += round.local["lr"] * gradient
        if self.method == "harpg":
            u = model["last_step"]
            between = theta - rng.random() * u
            second = policy.play_steps(between, rng, STEPS - steps)
            product = policy.estimate_hessian_product(between, second, second.advantages, u)
            model["hessian_product"] += round.local["lr"] * product
            steps = STEPS
        return model, weir.Report(loss=1 - rollout.returns.mean(), samples=steps)

    def evaluate(self, model: dict[str, np.ndarray], version: int) -> dict[str, float]:
        rng = np.random.default_rng([self.seed, version])
        episodes = [self.policy.play_episode(model["theta"], rng, STEPS) for _ in range(2)]
        metrics = {"reward": np.mean([len(episode.actions) for episode in episodes])}
        return metrics | ({"ess": model["ess"][0]} if "ess" in model else {})


if __name__ == "__main__":
    weir.serve(Actor, combine=apply_updates)
