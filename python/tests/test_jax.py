import numpy as np
import pytest

jax = pytest.importorskip("jax")

import jax.numpy as jnp
from regression import Sine

import weir
from weir.testing import assert_pure


def test_names_of_a_pytree(serve):
    names = [t["name"] for t in serve(Sine()).model["tensors"]]
    assert names == ["layers.0.b", "layers.0.w", "layers.1.b", "layers.1.w"]


def test_pure():
    assert_pure(Sine)


def test_low_precision(serve):
    class Half(Sine):
        def start(self):
            return jnp.zeros(100, jnp.bfloat16)

        def work(self, client, x, round):
            assert x.dtype == jnp.bfloat16
            return x.at[:50].add(1), weir.Report(1, samples=1)

    host = serve(Half())
    before = np.linspace(0.1, 0.2, 100, dtype=np.float32)  # not numbers of bfloat16
    host.slots[0][:] = before
    host.work(client=0)
    host.receive("done")
    change = host.slots[0] - before
    assert np.all(change[50:] == 0)
    np.testing.assert_allclose(change[:50], 1, atol=2**-8)


def test_another_structure_is_refused(serve):
    class Other(Sine):
        def work(self, client, x, round):
            return x["layers"], weir.Report(1, samples=1)

    host = serve(Other())
    host.work(client=0)
    with pytest.raises(AssertionError, match="work returned a pytree"):
        host.receive("done")


def test_batch_statistics_keep_their_place_in_the_pytree(serve):
    class Normalised(Sine):
        statistics = ("batch_stats.*",)

        def start(self):
            return {"batch_stats": {"var": jnp.ones(2)}, "params": {"w": jnp.full(2, 5.0)}}

        def work(self, client, x, round):
            x["batch_stats"]["var"] /= 2
            return x, weir.Report(1, samples=1)

    host = serve(Normalised())
    roles = [(t["name"], t["role"]) for t in host.model["tensors"]]
    assert roles == [("params.w", "param"), ("batch_stats.var", "mean")]
    host.send(op="start", slot=0)
    host.receive("started")
    host.work(client=0)
    host.receive("done")
    assert host.slots[0].tolist() == [5, 5] + [0] * 14 + [0.5, 0.5]
