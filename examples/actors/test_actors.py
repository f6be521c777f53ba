def test_either_half_of_vcpo_makes_old_policies_harmless(sim):
    def reward(kind, baseline):
        sets = f"staleness.kind={kind}", f"problem.args.baseline={baseline}", "stop.versions=300"
        return sim("actors/actors.yaml", *sets).summary["metrics"]["reward"]["final"]

    assert reward("ess", "mean") > 0.95 > reward("constant", "mean")
    assert reward("constant", "optimal") > 0.95
    assert reward("ess", "optimal") > 0.95
