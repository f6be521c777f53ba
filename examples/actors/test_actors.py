import pytest


@pytest.mark.full
def test_either_half_of_vcpo_makes_stale_policies_harmless(sim):
    def simulate_reward(scale, baseline, *changes):
        args = f"problem.args={{lr: 10, scale: {scale}, baseline: {baseline}}}"
        record = sim("actors/actors.yaml", args, "stop.versions=200", "seed=2", *changes)
        return record.summary["metrics"]["reward"]["final"]

    assert simulate_reward("ess", "mean") > 0.95 > simulate_reward("constant", "mean")
    assert simulate_reward("constant", "optimal") > 0.95
    # The harm comes from the run's staleness, which one actor at a time does not have.
    assert simulate_reward("constant", "mean", "clients.concurrency=1") > 0.95


@pytest.mark.parametrize("key, value", [("problem.args.lag", 1), ("staleness.kind", "constant")])
def test_settings_without_an_effect_are_refused(sim, key, value):
    with pytest.raises(AssertionError, match=f"{key} has no effect"):
        sim("actors/actors.yaml", f"{key}={value}")
