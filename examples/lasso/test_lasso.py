import numpy as np
import pytest

from lasso import LAMBDA, make_data, solve_centrally


def test_reference_solution_meets_the_optimality_conditions():
    A, b = make_data(seed=1, clients=8)
    x = solve_centrally(A, b)
    slope = np.vstack(A).T @ np.hstack(A @ x - b) / 8
    assert 0 < np.count_nonzero(x) < len(x)
    assert abs(slope + LAMBDA * np.sign(x))[x != 0].max() < 1e-12
    assert abs(slope)[x == 0].max() <= LAMBDA


@pytest.mark.warns
def test_pdhg_finds_the_solution_only_if_every_update_counts(sim):
    def simulate_distance(*changes):
        record = sim("lasso/pdhg.yaml", "stop.versions=45", *changes)
        return record.summary["metrics"]["distance"]["final"]

    assert simulate_distance() < 1e-8
    assert simulate_distance("aggregate.quorum=0.75") > 1e-2


def test_sliding_is_ahead_of_subgradient_descent(sim):
    def simulate_gap(*changes):
        return sim("lasso/sliding.yaml", *changes).summary["metrics"]["gap"]["final"]

    assert 0 < simulate_gap() < 2.5e-3 < simulate_gap("problem.args={subgradient_step: 1}")
