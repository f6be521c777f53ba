from collections import Counter, OrderedDict, defaultdict

import numpy as np
import pytest

from weir._protocol import state_codec


def there_and_back(value):
    return state_codec.decode(bytearray(state_codec.encode(value)))


def test_arrays_keep_their_bits():
    values = {
        "float64": np.array([[1.5, np.nan], [np.inf, -0.0]]),
        "int8": np.arange(3, dtype=np.int8),
        "bool": np.array([True, False]),
        "big-endian": np.arange(3, dtype=">f4"),
        "strided": np.arange(12.0).reshape(3, 4)[:, ::2],
        "empty": np.zeros((0, 3)),
        "scalar": np.array(2.0),
    }
    for name, array in there_and_back(values).items():
        np.testing.assert_array_equal(array, values[name])
        assert array.shape == values[name].shape and array.flags.aligned
        array += 1 if array.dtype != bool else False  # a client goes on with its arrays


def test_nested_values():
    value = {
        "step": 3,
        0: {"betas": (0.9, 0.999), "name": "adam", "none": None, "on": True},
        "list": [1, [2.5]],
    }
    assert there_and_back(value) == value


def test_numpy_numbers_become_python_numbers():
    state = there_and_back({"loss": np.float32(0.5), "n": np.int64(3)})
    assert state == {"loss": 0.5, "n": 3}
    assert [type(value) for value in state.values()] == [float, int]


def test_other_objects_are_named():
    with pytest.raises(TypeError, match=r"client.state\['a'\]\[1\] is a set: a state holds arrays"):
        state_codec.encode({"a": [1, set()]})
    with pytest.raises(TypeError, match="keys are strings or integers"):
        state_codec.encode({(1, 2): 3})


def test_torch_optimiser():
    torch = pytest.importorskip("torch")
    model = torch.nn.Linear(3, 2).bfloat16()
    optimizer = torch.optim.AdamW(model.parameters())
    model(torch.ones(1, 3, dtype=torch.bfloat16)).sum().backward()
    optimizer.step()
    before = optimizer.state_dict()
    after = there_and_back(before)
    assert after["state"][0]["exp_avg"].dtype == torch.bfloat16
    torch.testing.assert_close(after, before, rtol=0, atol=0)
    optimizer.load_state_dict(after)


def test_keys_of_numpy():
    counts = dict(zip(*np.unique([3, 3, 5], return_counts=True), strict=True))
    assert there_and_back(counts) == {3: 2, 5: 1}


def test_sparse_momentum():
    torch = pytest.importorskip("torch")
    table = torch.nn.Embedding(9, 2, sparse=True)
    optimizer = torch.optim.SGD(table.parameters(), lr=0.1, momentum=0.9)
    table(torch.tensor([7, 1, 7])).sum().backward()
    optimizer.step()
    after = there_and_back(optimizer.state_dict())
    momentum = after["state"][0]["momentum_buffer"]
    assert momentum.is_sparse and momentum.to_dense()[:, 0].tolist() == [0, 1, 0, 0, 0, 0, 0, 2, 0]
    optimizer.load_state_dict(after)
    optimizer.step()
    rows = there_and_back(torch.eye(2).to_sparse_csr())
    assert rows.layout == torch.sparse_csr and rows.to_dense().equal(torch.eye(2))


def test_dicts_keep_their_types():
    state = [defaultdict(list, a=[1]), Counter("aab"), OrderedDict(b=1), {"c": defaultdict(int)}]
    assert repr(there_and_back(state)) == repr(state)


def test_a_factory_that_cannot_be_kept_is_named_when_it_is_missed():
    scores = there_and_back(there_and_back(defaultdict(lambda: 1.0, a=2.0)))
    assert scores == {"a": 2.0} and scores.get("b") is None
    with pytest.raises(KeyError, match=r"defaultdict.*use setdefault"):
        scores["b"]
