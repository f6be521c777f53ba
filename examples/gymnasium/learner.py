"""The learner: aggregation rules that turn the actors' updates into the next policy."""

from functools import cache
from typing import Any

import numpy as np

import weir

from policy import INPUTS, Policy, Rollout, join_rollouts

STEPS = 200  # environment steps in a round, and at most in an episode
MAX_RATIO = 8  # importance ratios are truncated here

open_policy = cache(Policy)


def encode_rollout(rollout: Rollout, log_pi: np.ndarray) -> np.ndarray:
    """Returns one row for each step, with the log-likelihood under the actor's policy last."""
    return np.column_stack([*rollout, log_pi])


def decode_rollouts(sent: np.ndarray) -> tuple[Rollout, np.ndarray]:
    """Inverts `encode_rollout` for all updates of a window, and joins them."""
    tables = sent.reshape(len(sent), STEPS, -1)
    rollouts = [Rollout(t[:, :INPUTS], t[:, -4], t[:, -3], t[:, -2].astype(int)) for t in tables]
    return join_rollouts(rollouts), tables[:, :, -1].ravel()


def step_with_momentum(model: np.ndarray, updates: weir.Updates, state: dict[str, Any]) -> None:
    """N-PG-IGT and N-HARPG (Fatkhullin et al. 2023), and N-PG-IGT without its lookahead."""
    part, mean = updates.part, updates.delta.mean(0)
    eta, gamma = updates.run.args["eta"], updates.run.args["step"]
    g = mean[part["theta"]]
    v = mean[part["hessian_product"]] if "hessian_product" in part else 0
    d = state["d"] = (1 - eta) * (state["d"] + v) + eta * g if state else g
    step = gamma * d / (np.linalg.norm(d) or 1)
    model[part["theta"]] += step
    if "lookahead" in part:
        model[part["lookahead"]] = (1 - eta) / eta * step
    if "last_step" in part:
        model[part["last_step"]] = step


def step_with_ratios(model: np.ndarray, updates: weir.Updates, state: dict[str, Any]) -> None:
    """Adam on importance-weighted episodes, with or without VCPO (arXiv 2602.17616).

    A ratio compares the newest policy, which only the learner knows, with the version that the
    actor played. It is 1 for an update of staleness 0.
    """
    args, part = updates.run.args, updates.part
    rollout, actor_log_pi = decode_rollouts(updates.delta[:, part["rollout"]])
    log_pi, scores = open_policy(args["env"]).score_actions(model[part["theta"]], rollout)
    ratios = np.exp(np.bincount(rollout.episodes, log_pi - actor_log_pi).clip(-50, 50))
    ess = ratios.mean() ** 2 / (ratios**2).mean()  # as a fraction of the episodes
    w = np.minimum(ratios, MAX_RATIO)[rollout.episodes]

    baseline, lr = rollout.returns.mean(), args["step"]
    if args["method"] == "vcpo":
        variances = w**2 * (scores**2).sum(1)
        if variances.any():
            baseline = np.average(rollout.returns, weights=variances)
        lr *= np.sqrt(ess)
    g = w * (rollout.returns - baseline) @ scores / len(w)
    state["m"] = 0.9 * state.get("m", 0) + 0.1 * g
    state["v"] = 0.99 * state.get("v", 0) + 0.01 * g**2
    model[part["theta"]] += lr * state["m"] / (np.sqrt(state["v"]) + 1e-3)
    model[part["ess"]] = ess


RULES = {
    "nigt": step_with_momentum,
    "momentum": step_with_momentum,
    "harpg": step_with_momentum,
    "ratios": step_with_ratios,
    "vcpo": step_with_ratios,
}


def apply_updates(model: np.ndarray, updates: weir.Updates, state: dict[str, Any]) -> np.ndarray:
    method = updates.run.args["method"]
    if method not in RULES:
        raise ValueError(f"problem.args.method {method} has no rule: start from adam.yaml")
    model = model.copy()
    RULES[method](model, updates, state)
    return model
