"""Keeps a module that is replicated or sharded over ranks in sync with rank 0's vector."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist

from weir._protocol.notices import UnsupportedError
from weir._torch.binding import Module
from weir._torch.parallel import PIPELINE, SUPPORTED, find_parts, is_sharded, reshard, to_local
from weir._torch.ranks import Group

_SAMPLE_SIZE = 64  # elements of a tensor that are compared between ranks
_MAX_DRIFT = 0.01  # of a round's change: unlike GPUs may differ in the last digits


class DistributedModule(Module):
    """A module of DDP or FSDP2. All ranks must call its methods in the same order.

    Only rank 0 has slots; the others pass empty lists. Tensors travel one by one through host
    memory, in their own type, and a rank gets only its own shard of a sharded tensor. Of a
    replicated tensor, such as a statistic of BatchNorm, rank 0's values count.
    """

    def __init__(self, ranks: Group, module: torch.nn.Module, *args: Any, **options: Any) -> None:
        """Lays out the parameter vector, and checks that all ranks agree on it.

        Args:
            ranks: The ranks of the job.
            module: The torch module.
            *args: Further arguments for `Module`.
            **options: Keyword arguments for `Module`.

        """
        self._ranks = ranks
        self._loaded_samples: dict[str, torch.Tensor] = {}
        super().__init__(module, *args, **options)
        for rank, tensors in enumerate(layouts := ranks.gather(self.layout.tensors)):
            if tensors != layouts[0]:
                raise UnsupportedError(f"ranks 0 and {rank} have different tensors: {PIPELINE}")

    def load(self, slot: list[torch.Tensor]) -> None:
        """Copies the model from rank 0's slot into the module on every rank.

        Args:
            slot: The model's tensors in one slot of shared memory.

        """
        self._save_initial_model()
        for i, bound in enumerate(self.travelling):
            local = to_local(bound.tensor)
            if is_sharded(bound.tensor):
                values = self._scatter(bound.tensor, slot[i] if slot else None)
            else:
                values = slot[i].to(local.dtype) if slot else _allocate(local)
                if values.numel():
                    dist.broadcast(_bytes(values), 0, self._ranks.group)
            local.copy_(values)
        self._loaded_samples = self._sample_replicas()

    def hold_final_model(self, slot: list[torch.Tensor]) -> Callable[[], None]:
        """Loads the model, and returns a function with which a rank does so again on its own.

        Args:
            slot: The model's tensors in one slot of shared memory.

        """
        self.load(slot)
        shards = [tensor.to("cpu", copy=True) for tensor in self.local_tensors()]

        def restore() -> None:
            reshard(self.index.model)
            for tensor, shard in zip(self.local_tensors(), shards, strict=True):
                tensor.copy_(shard)

        return restore

    def store(self, slot: list[torch.Tensor]) -> None:
        """Writes the trained model into rank 0's slot, which holds its starting point.

        Args:
            slot: The model's tensors in one slot of shared memory.

        """
        self._require_equal_replicas()
        self._collect(slot, self._store_tensor)
        self._await_copies()

    def follow(self, model: Any) -> None:
        """Rebinds the tensors by name if any object in the model has been replaced.

        Args:
            model: The torch module.

        """
        reshard(model)
        super().follow(model)

    def _find_shareable(self, dtype: str) -> list[bool]:
        return [False] * len(self.travelling)

    def _copy_model(self, slot: list[torch.Tensor]) -> None:
        self._collect(slot, lambda _, values, view: view.copy_(values))

    def _allocate_model(self) -> list[torch.Tensor]:
        return super()._allocate_model() if self._ranks.rank == 0 else []

    def _scatter(self, tensor: Any, whole: torch.Tensor | None) -> torch.Tensor:
        """Returns this rank's shard of the whole tensor, which only rank 0 has."""
        if whole is None:
            values = _allocate(to_local(tensor))
            if values.numel():
                dist.recv(_bytes(values), 0, self._ranks.group)
            return values
        parts = find_parts(tensor)
        for rank, part in parts.items():
            if rank != 0 and whole[part].numel():
                values = whole[part].to(tensor.dtype).contiguous()
                dist.send(_bytes(values), rank, self._ranks.group)
        return whole[parts[0]]

    def _collect(self, slot: list[torch.Tensor], write: Any) -> None:
        """Calls `write(bound, values, view)` on rank 0 for each shard, and each plain tensor."""
        for i, bound in enumerate(self.travelling):
            local = to_local(bound.tensor)
            parts = find_parts(bound.tensor) if is_sharded(bound.tensor) else {0: ()}
            collected = []
            for rank, part in sorted(parts.items()):
                if part in collected:  # a replica of a shard
                    continue
                collected.append(part)
                if not slot:
                    if rank == self._ranks.rank and local.numel():
                        dist.send(_bytes(local.cpu().contiguous()), 0, self._ranks.group)
                elif rank == 0:
                    write(bound, local, slot[i][part])
                elif (view := slot[i][part]).numel():
                    values = torch.empty(view.shape, dtype=local.dtype, device="cpu")
                    dist.recv(_bytes(values), rank, self._ranks.group)
                    write(bound, values, view)

    def _sample_replicas(self) -> dict[str, torch.Tensor]:
        """Returns some elements of each trained parameter that every rank has in full."""
        return {
            b.name: flat[:: flat.numel() // _SAMPLE_SIZE | 1].to("cpu", torch.float64, copy=True)
            for b in self._select("param")
            if not is_sharded(b.tensor) and (flat := b.tensor.detach().reshape(-1)).numel()
        }

    def _require_equal_replicas(self) -> None:
        """Refuses ranks that train on their own: the update would have only rank 0's work."""
        samples = self._sample_replicas()
        if not samples:
            return
        change = max(float((x - self._loaded_samples[n]).abs().max()) for n, x in samples.items())
        first, change = self._ranks.broadcast(({n: x.numpy() for n, x in samples.items()}, change))
        drifted = [
            name
            for name, x in samples.items()
            if (x - torch.from_numpy(first[name])).abs().max() > _MAX_DRIFT * change
        ]
        for rank, names in enumerate(self._ranks.gather(drifted[:1])):
            if names:
                raise UnsupportedError(
                    f"{names[0]} differs between ranks 0 and {rank} after a round. Unsynchronised "
                    f"ranks, tensor and pipeline parallelism are not supported: {SUPPORTED}"
                )


def _allocate(like: torch.Tensor) -> torch.Tensor:
    return torch.empty(like.shape, dtype=like.dtype, device="cpu")


def _bytes(tensor: torch.Tensor) -> torch.Tensor:
    """Returns a view of a contiguous tensor that gloo can send, whatever its type."""
    return tensor.view(-1).view(torch.uint8)
