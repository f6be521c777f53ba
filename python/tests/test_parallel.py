"""Which distributed models are accepted. This process plays rank 0 of four."""

import pytest

torch = pytest.importorskip("torch")

import torch.distributed as dist
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import FullyShardedDataParallel, fully_shard
from torch.distributed.tensor.parallel import ColwiseParallel, parallelize_module
from torch.testing._internal.distributed import fake_pg  # noqa: F401 (registers the backend)

from weir._protocol.notices import UnsupportedError
from weir._torch import ranks
from weir._torch.binding import Module
from weir._torch.parallel import find_parts, require_data_parallelism


@pytest.fixture
def mesh():
    dist.init_process_group("fake", store=dist.HashStore(), rank=0, world_size=4)
    yield init_device_mesh("cpu", (2, 2), mesh_dim_names=("outer", "inner"))
    dist.destroy_process_group()


def make_model():
    return torch.nn.Sequential(torch.nn.Linear(4, 6))


def test_hybrid_sharding_is_accepted(mesh):
    model = torch.nn.Linear(4, 5)
    require_data_parallelism(fully_shard(model, mesh=mesh), 4)
    whole = torch.arange(20).reshape(5, 4)
    for rank, part in find_parts(model.weight).items():
        assert torch.equal(whole[part], whole.chunk(2)[rank % 2])


@pytest.mark.parametrize("with_fsdp", [False, True])
def test_tensor_parallelism_is_refused(mesh, with_fsdp):
    model = parallelize_module(make_model(), mesh["inner"], {"0": ColwiseParallel()})
    if with_fsdp:
        fully_shard(model, mesh=mesh["outer"])
    with pytest.raises(UnsupportedError, match=r"tensor parallelism is not supported \(0.weight"):
        require_data_parallelism(model, 4)


def test_a_pipeline_stage_is_refused(mesh):
    with pytest.raises(UnsupportedError, match=r"spans 2 of 4 ranks.*pipeline parallelism"):
        require_data_parallelism(fully_shard(make_model(), mesh=mesh["inner"]), 4)


def test_fsdp1_and_deepspeed_are_refused(mesh):
    """DeepSpeed is no dependency of the tests, so a class of its name stands for its engine."""
    with pytest.raises(UnsupportedError, match="FSDP1"):
        require_data_parallelism(FullyShardedDataParallel(make_model(), device_id="cpu"), 4)
    for keeps_parameters in False, True:  # Lightning hands over the module within the wrapper
        FullyShardedDataParallel(
            inner := make_model(), device_id="cpu", use_orig_params=keeps_parameters
        )
        with pytest.raises(UnsupportedError, match="FSDP1"):
            require_data_parallelism(inner, 4)
    engine = type("DeepSpeedEngine", (torch.nn.Module,), {"__module__": "deepspeed.runtime.engine"})
    with pytest.raises(UnsupportedError, match="DeepSpeed"):
        require_data_parallelism(engine(), 4)


def test_all_ranks_must_attach(mesh, monkeypatch):
    monkeypatch.setattr(ranks, "_ATTACH_TIMEOUT", 0)
    with pytest.raises(UnsupportedError, match="only 1 of 4 ranks have called attach"):
        ranks.Group()


def test_ranks_count_by_their_samples(monkeypatch):
    job = ranks.Ranks()
    monkeypatch.setattr(job, "gather", lambda mine: [mine, (4.0, 1), (None, 0), (torch.nan, 9)])
    assert job.average_loss(0.0, 3) == (1, 4)
    monkeypatch.setattr(job, "gather", lambda mine: [mine, ({"a": 4.0, "b": None}, 1)])
    assert job.average_metrics({"a": 0.0, "b": 0.1}, 3) == ({"a": 1, "b": 0.1}, 4)


def test_ranks_must_attach_with_the_same_options(monkeypatch):
    job = ranks.Ranks()
    monkeypatch.setattr(job, "gather", lambda mine: [mine, {"every": 2, "evaluate": False}])
    job.require_equal(every=2, evaluate=False)
    with pytest.raises(UnsupportedError, match="evaluate differs between ranks 0 and 1"):
        job.require_equal(every=2, evaluate=True)


def test_a_rank_repeats_an_evaluation_that_another_rank_needs():
    """Its own counters have not changed, but an evaluation has collective operations."""
    loads = []
    counters = Module(make_model(), "mean", "float32").unsaved
    assert counters.measure(lambda: loads.append(1), lambda: {"a": 1}, lambda _: True) == {"a": 1}
    assert len(loads) == 3


def test_a_large_model_has_no_copy_of_its_initial_values():
    model = torch.nn.Linear(2100, 2100)
    module, slot = Module(model, "mean", "float32"), [torch.zeros(2100, 2100), torch.zeros(2100)]
    module.start(slot)
    assert torch.equal(slot[0], model.weight)
    module.load(slot)
    with pytest.raises(RuntimeError, match="the initial model is gone"):
        module.start(slot)
