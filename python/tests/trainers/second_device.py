"""A torch device in host memory that is as strict as a GPU, with a process group as strict as NCCL.

It refuses `numpy()`, operations that mix devices, and collectives on CPU tensors. Its tensors have
real addresses, so views and `.data` behave as on a GPU. It has no streams and no generator.
"""

import contextlib
import functools

import torch
import torch.distributed as dist
from torch.utils._pytree import tree_leaves, tree_map
from torch.utils.backend_registration import _setup_privateuseone_for_python_backend

NAME, BACKEND = "second", "strict"
aten = torch.ops.aten
CPU = torch._C.DispatchKeySet(torch._C.DispatchKey.CPU)


def ignore(*_, **__):
    pass


def answer(value):
    return lambda *_, **__: value


class Stream:
    stream_id = device_index = device_type = 0
    __init__ = wait_stream = wait_event = synchronize = record = wait = ignore
    query = answer(True)

    def record_event(self, *_):
        return self


class Runtime:
    Stream = Event = Stream
    is_available = is_initialized = answer(True)
    _is_in_bad_fork = answer(False)
    device_count, current_device = answer(1), answer(0)
    set_device = synchronize = manual_seed_all = set_rng_state = empty_cache = ignore
    get_rng_state = answer(torch.zeros(16, dtype=torch.uint8))
    current_stream = answer(Stream())
    stream = device = answer(contextlib.nullcontext())
    get_amp_supported_dtype = answer([torch.float16, torch.bfloat16])


_setup_privateuseone_for_python_backend(NAME, Runtime())
DEVICE = torch.device(NAME, 0)
torch.autograd.set_multithreading_enabled(False)
torch.accelerator.empty_cache = ignore


def wrap_storage(host):
    storage = torch._C._construct_storage_from_data_pointer(host.data_ptr(), DEVICE, host.nbytes())
    storage.host = host
    return storage


def set_storage(tensor, storage, like):
    layout = like.storage_offset(), like.shape, like.stride()
    aten.set_.source_Storage_storage_offset.redispatch(CPU, tensor, storage, *layout)
    return tensor


def is_on_device(x):
    return isinstance(x, torch.Tensor) and x.device.type == NAME


def view_on_host(x):
    if not is_on_device(x):
        return x
    return set_storage(torch.empty(0, dtype=x.dtype, device="cpu"), x.untyped_storage().host, x)


def run_on_host(op, *args, **kwargs):
    tensors = [x for x in tree_leaves((args, kwargs)) if isinstance(x, torch.Tensor)]
    may_mix = any(word in op.name() for word in ("copy_", "::index", "_index_put"))
    if not may_mix and any(x.is_cpu and x.ndim and x.numel() for x in tensors):
        raise RuntimeError(f"{op.name()}: expected all tensors on one device")
    originals = {}

    def lower(x):
        if not isinstance(x, torch.Tensor):
            return torch.device("cpu") if isinstance(x, torch.device) else x
        host = view_on_host(x)
        originals[id(host)] = host, x
        return host

    def lift(x):
        if id(x) in originals:
            return originals[id(x)][1]
        if not isinstance(x, torch.Tensor):
            return x
        empty = torch._C._acc.create_empty_tensor((0,), x.dtype)
        return set_storage(empty, wrap_storage(x.untyped_storage()), x)

    result = op(*tree_map(lower, args), **tree_map(lower, kwargs))
    for host, x in originals.values():  # an output may have been resized
        if host.data_ptr() != x.data_ptr():
            set_storage(x, wrap_storage(host.untyped_storage()), host)
        elif host.shape != x.shape:
            set_storage(x, x.untyped_storage(), host)
    return tree_map(lift, result)


fallback, kernels = torch.library.Library("_", "IMPL"), torch.library.Library("aten", "IMPL")
fallback.fallback(run_on_host, "PrivateUse1")
for view in (
    *(aten.as_strided.default, aten.view.default, aten._reshape_alias.default, aten.unfold.default),
    *(aten.set_.source_Storage_storage_offset, aten.set_.source_Storage, aten.set_.source_Tensor),
):
    kernels.impl(view, functools.partial(view.redispatch, CPU), "PrivateUse1")
kernels.impl(aten.copy_.default, functools.partial(run_on_host, aten.copy_.default), "PrivateUse1")
kernels.impl("record_stream", ignore, "PrivateUse1")
kernels.impl("_has_compatible_shallow_copy_type", answer(True), "PrivateUse1")

# torch.load puts a tensor on the device from which it was saved.
copy_storage, resize_storage = torch.UntypedStorage.cpu, torch.UntypedStorage.resize_
torch.UntypedStorage.cpu = lambda s: s.host if hasattr(s, "host") else copy_storage(s)
torch.serialization.register_package(
    1,
    lambda s: str(DEVICE) if s.device.type == NAME else None,
    lambda s, place: wrap_storage(s) if place.startswith(NAME) else None,
)
# FSDP2 frees parameters by resizing their storage. Here they keep their memory.
torch.UntypedStorage.resize_ = lambda s, n: s if hasattr(s, "host") else resize_storage(s, n)


class StrictGroup(dist.ProcessGroup):
    def __init__(self, store, rank, size, timeout):
        super().__init__(rank, size)
        self.gloo = dist.ProcessGroupGloo(store, rank, size, timeout)

    def run_collective(self, name, *args, **kwargs):
        if any(isinstance(x, torch.Tensor) and not is_on_device(x) for x in tree_leaves(args)):
            raise RuntimeError(f"{name}: no backend for tensors on the CPU")
        getattr(self.gloo, name)(*tree_map(view_on_host, args), **kwargs).wait()
        future = torch.futures.Future()
        future.set_result(args[0] if args and name != "barrier" else [])
        return torch._C._distributed_c10d._create_work_from_future(future)


StrictGroup.getBackendName = answer(BACKEND)
StrictGroup.getGroupName = lambda group: group.given_name
StrictGroup.setGroupName = lambda group, name: setattr(group, "given_name", name)
for name in (
    *("allreduce", "broadcast", "allgather", "barrier", "send", "recv", "_allgather_base"),
    *("_reduce_scatter_base", "all_gather_single", "reduce_scatter_single"),
):
    setattr(StrictGroup, name, functools.partialmethod(StrictGroup.run_collective, name))
dist.Backend.register_backend(BACKEND, StrictGroup, devices=[NAME])
