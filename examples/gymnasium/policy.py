"""A small policy network in numpy, its episodes, and the estimators of policy gradients."""

from typing import NamedTuple

import gymnasium
import numpy as np

INPUTS, HIDDEN = 4, 16
PARAMETERS = (INPUTS + 2) * HIDDEN
DISCOUNT = 0.97
SIGMA = 0.5  # standard deviation of a continuous action


class Rollout(NamedTuple):
    """Episodes one after another, with a row for each step."""

    states: np.ndarray
    actions: np.ndarray
    returns: np.ndarray
    episodes: np.ndarray  # the number of the step's episode, from 0

    @property
    def advantages(self) -> np.ndarray:
        return self.returns - self.returns.mean()


def split_layers(theta: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    weights, bias, head = np.split(theta, [INPUTS * HIDDEN, (INPUTS + 1) * HIDDEN])
    return weights.reshape(INPUTS, HIDDEN), bias, head


class Policy:
    """A network with one output: the logit of action 1, or the mean of a Gaussian action."""

    def __init__(self, name: str) -> None:
        # The returns and the network's size hold only for tasks that pay 1 until the pole falls.
        if not name.startswith(("CartPole-", "InvertedPendulum-")):
            raise ValueError(
                f"problem.args.env is {name!r}: use CartPole-v1 or InvertedPendulum-v5"
            )
        self.env = gymnasium.make(name).unwrapped
        self.is_discrete = isinstance(self.env.action_space, gymnasium.spaces.Discrete)

    def play_episode(self, theta: np.ndarray, rng: np.random.Generator, limit: int) -> Rollout:
        """Plays until the pole falls, or for `limit` steps."""
        weights, bias, head = split_layers(theta)
        states, actions, has_fallen = [], [], False
        self.env.np_random = rng
        state, _ = self.env.reset()
        noises = rng.logistic(size=limit) if self.is_discrete else SIGMA * rng.normal(size=limit)
        for noise in noises:
            output = np.tanh(state @ weights + bias) @ head + noise
            action = int(output > 0) if self.is_discrete else output
            states.append(state)
            actions.append(action)
            state, _, has_fallen, _, _ = self.env.step(action if self.is_discrete else [action])
            if has_fallen:
                break
        # Discounted returns, scaled to [0, 1]. An episode that was cut off counts as endless.
        returns = 1 - has_fallen * DISCOUNT ** np.arange(len(states), 0, -1)
        return Rollout(np.array(states), np.array(actions), returns, np.zeros(len(states), int))

    def play_steps(self, theta: np.ndarray, rng: np.random.Generator, steps: int) -> Rollout:
        """Plays episodes until they have `steps` steps in all."""
        episodes = []
        while steps:
            episodes.append(self.play_episode(theta, rng, steps))
            steps -= len(episodes[-1].actions)
        return join_rollouts(episodes)

    def score_actions(self, theta: np.ndarray, rollout: Rollout) -> tuple[np.ndarray, np.ndarray]:
        """Returns log pi(a|s), up to a constant, and its gradient: a row for each step."""
        weights, bias, head = split_layers(theta)
        hidden = np.tanh(rollout.states @ weights + bias)
        output, actions = hidden @ head, rollout.actions
        if self.is_discrete:
            log_pi = actions * output - np.logaddexp(0, output)
            slope = actions - (1 + np.tanh(output / 2)) / 2
        else:
            log_pi, slope = -(((actions - output) / SIGMA) ** 2) / 2, (actions - output) / SIGMA**2
        by_bias = (1 - hidden**2) * head
        by_weights = (rollout.states[:, :, None] * by_bias[:, None]).reshape(len(hidden), -1)
        return log_pi, slope[:, None] * np.hstack([by_weights, by_bias, hidden])

    def estimate_gradient(
        self, theta: np.ndarray, rollout: Rollout, advantages: np.ndarray
    ) -> np.ndarray:
        """Returns the gradient of Phi, the mean over the steps of advantage * log pi."""
        return advantages @ self.score_actions(theta, rollout)[1] / len(advantages)

    def estimate_hessian_product(
        self, theta: np.ndarray, rollout: Rollout, advantages: np.ndarray, u: np.ndarray
    ) -> np.ndarray:
        """Returns <grad log p(tau), u> grad Phi + Hessian(Phi) u, summed over the episodes tau."""
        scores = self.score_actions(theta, rollout)[1]
        along_u = np.bincount(rollout.episodes, scores @ u)[rollout.episodes]
        h = 1e-5
        ahead, behind = (self.score_actions(theta + e * u, rollout)[1] for e in (h, -h))
        terms = along_u[:, None] * scores + (ahead - behind) / (2 * h)
        return advantages @ terms / len(advantages)


def join_rollouts(rollouts: list[Rollout]) -> Rollout:
    """Concatenates rollouts, and numbers their episodes anew."""
    parts, first = [], 0
    for rollout in rollouts:
        parts.append(rollout._replace(episodes=rollout.episodes + first))
        first = parts[-1].episodes[-1] + 1
    return Rollout(*(np.concatenate(column) for column in zip(*parts, strict=True)))
