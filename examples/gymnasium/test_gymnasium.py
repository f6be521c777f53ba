import itertools

import numpy as np
import pytest

pytest.importorskip("gymnasium.envs")  # without the library, this folder would pass for it

import compare
from policy import PARAMETERS, Policy, Rollout, join_rollouts

HORIZON = 4


def list_episodes(policy):
    """Returns every action sequence of a short CartPole task that pays the pole's angle."""
    episodes = []
    for actions in itertools.product((0, 1), repeat=HORIZON):
        state, states, rewards = policy.env.reset(seed=0)[0], [], []
        for action in actions:
            states.append(state)
            state = policy.env.step(action)[0]
            rewards.append(float(state[2]))
        returns = np.cumsum(rewards[::-1])[::-1]
        episodes.append(
            Rollout(np.array(states), np.array(actions), returns, np.zeros(HORIZON, int))
        )
    return episodes


def compute_probability(theta, episode):
    """Uses none of the example's derivatives."""
    logits = np.tanh(episode.states @ theta[:64].reshape(4, 16) + theta[64:80]) @ theta[80:]
    return np.prod(1 / (1 + np.exp(np.where(episode.actions, -logits, logits))))


def test_estimators_match_finite_differences_of_the_exact_return():
    policy, h = Policy("CartPole-v1"), 1e-4
    theta, u = np.random.default_rng(1).normal(size=(2, PARAMETERS)) / 2
    episodes = list_episodes(policy)

    def compute_return(at):
        return sum(compute_probability(at, e) * e.returns[0] for e in episodes) / HORIZON

    def differentiate_return(at):
        shifts = h * np.eye(PARAMETERS)
        return np.array([compute_return(at + e) - compute_return(at - e) for e in shifts]) / (2 * h)

    gradient = product = 0
    for pair in itertools.product(episodes, repeat=2):  # the exact mean over rounds of two episodes
        p, rollout = np.prod([compute_probability(theta, e) for e in pair]), join_rollouts(pair)
        gradient += p * policy.estimate_gradient(theta, rollout, rollout.returns)
        product += p * policy.estimate_hessian_product(theta, rollout, rollout.returns, u)
    ahead, behind = differentiate_return(theta + h * u), differentiate_return(theta - h * u)
    for got, want in (gradient, differentiate_return(theta)), (product, (ahead - behind) / (2 * h)):
        assert np.linalg.norm(got - want) < 1e-5 * np.linalg.norm(want)


def test_gaussian_scores_match_finite_differences():
    pytest.importorskip("mujoco")
    policy, rng = Policy("InvertedPendulum-v5"), np.random.default_rng(1)
    theta, u = rng.normal(size=(2, PARAMETERS)) / 2
    rollout = policy.play_steps(theta, rng, 20)
    ahead, behind = (policy.score_actions(theta + h * u, rollout)[0] for h in (1e-6, -1e-6))
    slopes = policy.score_actions(theta, rollout)[1] @ u
    assert slopes == pytest.approx((ahead - behind) / 2e-6, abs=1e-5)


@pytest.mark.usefixtures("sim")  # which skips without the program weir
def test_afedpg_is_sooner_than_waiting_for_all():
    asynchronous, synchronous = (
        compare.measure_seconds(compare.METHODS[name], "CartPole-v1", seed=1)
        for name in ("afedpg", "nigt-all")
    )
    assert asynchronous < synchronous < np.inf


@pytest.mark.usefixtures("sim")
@pytest.mark.parametrize("name", ["nigt-half", "harpg-all", "vcpo"])
@pytest.mark.full
def test_method_learns(name, tmp_path, monkeypatch):
    monkeypatch.setattr(compare, "MAX_UPDATES", 96)
    record = compare.simulate_method(compare.METHODS[name], "CartPole-v1", 1, tmp_path / "run")
    reward = record.summary["metrics"]["reward"]
    assert reward["best"] > 3 * record.versions()["reward"][0]


@pytest.mark.warns
def test_ratios_come_from_the_staleness_of_the_run(sim):
    def simulate_ess(*changes):
        record = sim("gymnasium/vcpo.yaml", "stop.versions=8", *changes)
        return record.summary["metrics"]["ess"]["final"]

    assert simulate_ess("aggregate={kind: fedavg, combine: program}") == pytest.approx(1, abs=1e-12)
    assert simulate_ess() < 0.99


@pytest.mark.full
def test_long_episodes_arrive_staler(sim):
    record = sim("gymnasium/episodes.yaml", "stop.versions=100")
    updates = record.updates()
    assert updates["finished"] - updates["started"] == pytest.approx(updates["samples"] / 200)
    is_long = updates["samples"] > np.median(updates["samples"])
    assert updates["staleness"][is_long].mean() > updates["staleness"][~is_long].mean() + 1
    assert "Training by round duration" in (record.folder / "report.html").read_text()


def test_a_rule_is_not_told_to_lower_outer_lr(sim):
    record = sim("gymnasium/afedpg.yaml", "stop.versions=55", "local.lr=0.01")
    assert np.nanmean(record.versions()["outer_rate"]) > 2
    assert not record.summary.get("warnings")
