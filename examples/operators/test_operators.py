from collections.abc import Callable

import numpy as np
import pytest

import weir

from auction import Auction

Sim = Callable[..., weir.Record]
ONE = "problem.processes=1"


def test_kmeans_makes_the_steps_of_the_pooled_data(sim: Sim) -> None:
    versions = sim("operators/kmeans.yaml", ONE).versions()
    assert versions["from_pooled"].max() < 1e-12
    assert versions["inertia"][-1] < 0.7 * versions["inertia"][0]


def test_distillation_contracts_by_its_factor(sim: Sim) -> None:
    versions = sim("operators/distill.yaml", ONE).versions()
    residual = versions["residual"]
    assert (residual[1:] <= 0.8 * residual[:-1]).all()
    assert versions["error"][-1] < versions["error_alone"][-1] / 3


@pytest.mark.parametrize("seed", [1, 2])
def test_auction_finds_the_best_assignment(sim: Sim, seed: int) -> None:
    optimize = pytest.importorskip("scipy.optimize")
    auction = Auction()
    auction.setup(weir.Run(clients=5, seed=seed, args={"people": 30}, local={}))
    best = auction.benefit[optimize.linear_sum_assignment(auction.benefit, maximize=True)].sum()
    summary = sim("operators/auction.yaml", ONE, f"seed={seed}").summary
    assert summary["staleness"]["max"] > 5
    assert summary["metrics"]["benefit"]["final"] == best


@pytest.mark.parametrize(
    ("loss", "answer"),
    [("martingale", (1, 0)), pytest.param("td", (1, -1.75), marks=pytest.mark.warns)],
)
def test_only_the_martingale_loss_finds_the_value(
    sim: Sim, loss: str, answer: tuple[float, float]
) -> None:
    found = sim("operators/martingale.yaml", ONE, f"problem.args.loss={loss}").model()["ab"]
    assert np.abs(found - answer).max() < 0.05


def test_hopfield_retrieves_in_one_version(sim: Sim) -> None:
    before, after = sim("operators/hopfield.yaml", ONE).versions()["error"]
    assert before == pytest.approx(2) and after < 1e-5


@pytest.mark.parametrize("name", ["kmeans", "distill", "auction", "martingale", "hopfield"])
@pytest.mark.warns
def test_a_cluster_makes_the_same_model(sim: Sim, name: str) -> None:
    short = f"operators/{name}.yaml", ONE, "stop.versions=10"
    assert sim(*short, by="up").summary["model_digest"] == sim(*short).summary["model_digest"]
