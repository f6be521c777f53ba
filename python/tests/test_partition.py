import numpy as np
import pytest

import weir
from weir.running import binary


@pytest.fixture(autouse=True)
def program():
    try:
        binary()
    except FileNotFoundError as error:
        pytest.skip(str(error))


def test_everyone_gets_samples():
    labels = np.arange(1000) % 10
    parts = weir.split(labels, 20, "dirichlet", alpha=0.1, seed=2**64 - 1)
    assert sorted(np.concatenate(parts)) == list(range(1000))
    assert len(parts) == 20 and all(len(part) for part in parts)


def test_options_of_the_kind():
    parts = weir.split(np.arange(100) // 10, 10, "shards", shards=1)
    assert sorted(part.min() for part in parts) == list(range(0, 100, 10))


def test_wrong_options():
    with pytest.raises(ValueError, match="alpha"):
        weir.split([0, 1], 2, "dirichlet", alpha=-1)


@pytest.mark.parametrize("whole", [False, True])
def test_measured_targets(whole):
    prices = np.random.default_rng(1).lognormal(13, size=300)
    prices = prices.astype(int) if whole else prices
    parts = weir.split(prices, 30, "sorted")
    assert np.array_equal(prices[np.concatenate(parts)], np.sort(prices))
    skewed = weir.split(prices, 5, "dirichlet", alpha=0.05)
    assert sorted(np.concatenate(skewed)) == list(range(300))
