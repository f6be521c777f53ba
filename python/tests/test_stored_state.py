"""The kept states of earlier releases open in today's package."""

import io
from unittest.mock import MagicMock

import pytest

torch = pytest.importorskip("torch")

from weir._prepare.boundaries import Boundaries
from weir._prepare.data import SiteBatches
from weir._prepare.epoch_placement import EpochPlacement
from weir._prepare.schedulers import TimelineSchedulers
from weir._prepare.state080 import convert_states
from weir._round import training_state


def test_the_state_of_080_fits_todays_loop():
    optimizer = torch.optim.SGD([torch.zeros(1, requires_grad=True)], 0.1)
    schedulers, batches = TimelineSchedulers(optimizer, []), SiteBatches(range(10), 0)
    schedulers.adopt_later_scheduler()
    schedulers.release()
    placement, own = EpochPlacement(schedulers, lambda: 10, Boundaries(30, 10)), MagicMock()
    objects = [schedulers, batches, placement, own]
    saved = [
        ("TimelineSchedulers", {"pattern": [], "position": 14, "epochs": 1}),
        ("Cycle", {"epoch": 0, "position": 7, "random": None}),
        ("_LastSteps", {"epoch": 1}),
        ("MagicMock", {"best": 0.5}),
    ]
    converted = convert_states(saved, objects)
    for item, (name, state) in zip(objects, converted, strict=True):
        assert name == type(item).__name__
        item.load_state_dict(state)
    assert (schedulers.state_dict()["position"], next(batches)) == (14, 7)
    own.load_state_dict.assert_called_once_with({"best": 0.5})
    assert convert_states(converted, objects) == converted


@pytest.mark.parametrize("module", ["weir.kept", "weir._script.training_state"])
def test_a_shard_opens_under_each_name_of_its_module(module):
    stored = io.BytesIO(f"c{module}\n_Shard\n.".encode())  # a pickle of the class
    assert training_state._Unpickler(stored).load() is training_state._Shard
