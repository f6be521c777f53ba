"""The sample by which weir names the machines that see other data."""

import random
from collections.abc import Callable
from typing import Any

import numpy as np
import pytest

torch = pytest.importorskip("torch")

from weir._prepare.data_sample import sample_data

TOLERANCE = 0.02  # that of problem.DataSample
IMAGES = np.random.default_rng(0).random((50, 3, 8, 8), dtype=np.float32)


class Data:
    def __init__(self, read: Callable[[int], Any]) -> None:
        self.read, self.readings = read, 0

    def __len__(self) -> int:
        return len(IMAGES)

    def __getitem__(self, index: int) -> Any:
        self.readings += 1
        return self.read(index)


def list_differing(first: Callable[[int], Any], second: Callable[[int], Any]) -> list[str]:
    a, b = sample_data(Data(first)), sample_data(Data(second))
    assert a and b
    return sorted(n for n in a.keys() & b.keys() if not np.allclose(a[n], b[n], 0, TOLERANCE))


def test_other_labels_and_another_order_differ() -> None:
    assert list_differing(lambda i: (IMAGES[i], i % 4), lambda i: (IMAGES[i], i % 3)) == ["[1]"]
    assert list_differing(lambda i: {"x": IMAGES[i]}, lambda i: {"x": IMAGES[-i]}) == ["['x']"]
    assert list_differing(lambda i: [1, 2, i], lambda i: [1, 2, i + 1]) == [""]
    assert list_differing(lambda i: f"text {i}", lambda i: f"text {-i}") == [""]


def test_augmentation_rounding_and_the_home_folder_do_not() -> None:
    def open_machine(home: str, error: float) -> Callable[[int], Any]:
        own = np.random.default_rng()
        return lambda i: (
            torch.tensor(IMAGES[i]) * (1 + error) + torch.randn(8) * random.random(),
            IMAGES[i][:, ::-1] if own.random() < 0.5 else IMAGES[i],
            f"{home}/data/{i}.png",
        )

    assert list_differing(open_machine("/home/ada", 0), open_machine("/users/bo", 1e-4)) == []


def test_sampling_changes_nothing() -> None:
    data, before = Data(lambda _: torch.randn(1)), torch.get_rng_state()
    assert sample_data(data) and not data.readings and torch.equal(before, torch.get_rng_state())
    assert sample_data(Data(lambda i: i / 0)) is None
