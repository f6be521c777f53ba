"""Keeps a torch module in sync with weir's parameter vector, even if the module is modified."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from typing import Any, Literal

import torch
from numpy.typing import NDArray

from weir._protocol import semantics
from weir._protocol.layout import Layout
from weir._protocol.notices import UnsupportedError
from weir._torch.change_detection import Constants
from weir._torch.fresh_evaluation import UnsavedState
from weir._torch.frozen_tensors import FrozenTensors
from weir._torch.parallel import to_local
from weir._torch.pretrained import describe_config
from weir._torch.roles import Role, assign_roles
from weir._torch.rounding import add_rounded_change
from weir._torch.tensors import Bound, Index, Place, saved_names
from weir._torch.transfers import await_copies, pin_vector, start_addition, start_copy
from weir._torch.unsent_tensors import describe_unsaved
from weir._torch.warm_start import Stored, load_start

Values = Mapping[str, torch.Tensor]

# weir asks for the initial model only before it sends another, so a large one needs no copy. Other
# hosts, such as tests, may ask at any time.
_MAX_INITIAL_COPY_BYTES = 16 << 20


class Module:
    """A torch module whose trained parameters and floating-point buffers are synchronised.

    After user code has run, `follow` looks the tensors up again by name, and `verify` rejects
    changes that the saved model would miss.
    """

    def __init__(
        self,
        module: torch.nn.Module,
        buffers: Literal["mean", "local"],
        dtype: str,
        *,
        statistics: Any = (),
        rules: int = semantics.NEWEST,
        resets: bool = True,
        stored: Stored | None = None,
    ) -> None:
        """Assigns each tensor its role, and lays out the parameter vector.

        Args:
            module: The torch module.
            buffers: Whether floating-point buffers are averaged (`mean`) or stay `local`.
            dtype: Precision of the model vector: `float32` or `float64`.
            statistics: Names or glob patterns of frozen tensors to average.
            rules: The run's semantics version.
            resets: Whether every round starts with the module's current devices and dtypes.
            stored: Locations of the tensors in `problem.start`, if it is set.

        """
        self.index = Index(module)
        self._resets = resets
        self._roles: dict[Bound, Role] = {
            Bound(name, self.index.paths[id(tensor)], tensor, tensor.data): role
            for name, tensor, role in assign_roles(self.index, buffers, statistics, rules)
        }
        self.travelling = self._select("param") + self._select("mean")
        staying = [b.tensor for b in self._select("local", "reset", "constant")]
        self.start_use = load_start(module, staying, stored)
        """Which tensors were loaded from `problem.start`, as fields of the `describe` message."""
        self.layout = self._lay_out(dtype)
        self._uses_shared_memory = self._find_shareable(dtype)
        self._dtype = getattr(torch, dtype)
        self._is_initial = True  # whether the module still holds the initial model
        self._initial_copy: list[torch.Tensor] | None = None
        self._initial_buffers = {b: b.own.clone() for b in self._select("local", "reset")}
        self.local = self._select("local")
        """Buffers that stay with their client instead of being averaged."""
        reset = self._select("reset")
        self._generators = [b for b in reset if b.name.endswith("/seed_generator_state")]
        self.unsaved = UnsavedState([b for b in reset if self._is_counter(b)])
        self.frozen = FrozenTensors(
            Constants(self._select("constant"), resets=resets), self.unsaved, self.travelling
        )
        self.frozen.copy_initial_values(self.index)

    def describe(self, *, has_average: bool = False) -> dict[str, Any]:
        """Returns the fields of the `describe` message that concern the unsynchronised tensors."""
        # A buffer of several integers may be a random permutation. A single one is a counter.
        tables = [b for b in self._select("reset") if self._is_counter(b) and b.own.numel() > 1]
        unsaved = describe_unsaved(
            self.index.model, self.frozen.shared_parameters + tables, has_average=has_average
        )
        sample = self.frozen.sample
        return self.start_use | unsaved | ({"frozen_sample": sample} if sample else {})

    def slot(self, vector: NDArray[Any]) -> list[torch.Tensor]:
        """Returns the model's tensors as views of a vector in shared memory.

        Args:
            vector: The flat parameter vector.

        """
        pin_vector(vector, self.local_tensors())
        return [torch.from_numpy(v) for v in self.layout.views(vector)]

    def start(self, slot: list[torch.Tensor]) -> None:
        """Writes the initial model.

        Args:
            slot: The model's tensors in one slot of shared memory.

        """
        if self._is_initial:
            self._copy_model(slot)
            return
        if self._initial_copy is None:
            raise RuntimeError(
                "the initial model is gone: ask for it before rounds and evaluations"
            )
        for view, tensor in zip(slot, self._initial_copy, strict=True):
            view.copy_(tensor)

    def load(self, slot: list[torch.Tensor]) -> None:
        """Copies the model from the slot into the module.

        Args:
            slot: The model's tensors in one slot of shared memory.

        """
        self._save_initial_model()
        for bound, view in zip(self.travelling, slot, strict=True):
            self._write(bound, view)
        self._await_copies()

    @property
    def is_stored_exactly(self) -> bool:
        """Whether `store` writes the module's own values, as it does for the vector's own type."""
        return all(b.tensor.dtype == b.own.dtype == self._dtype for b in self.travelling)

    def add_change(self, change: list[torch.Tensor], slot: list[torch.Tensor]) -> None:
        """Moves the module to a new version, and keeps its steps since the last `store`.

        Statistics get the version's values, because a sum could make a variance negative.

        Args:
            change: The version minus the stored model, in one slot of shared memory.
            slot: The version, in another slot.

        """
        for bound, difference, view in zip(self.travelling, change, slot, strict=True):
            if self._roles[bound] == "param":
                start_addition(bound.tensor.data, difference)
            else:
                self._write(bound, view)
        self._await_copies()

    def hold_final_model(self, slot: list[torch.Tensor]) -> Callable[[], None]:
        """Loads the model from a slot that stays as it is, and returns a function to do so again.

        Args:
            slot: The model's tensors in one slot of shared memory.

        """
        self.load(slot)
        return lambda: self.load(slot)

    def move(self, slot: list[torch.Tensor]) -> None:
        """Makes the module train directly in the slot's memory, until the next `load` or `move`.

        Tensors on other devices, or of another precision, are copied.

        Args:
            slot: The model's tensors in one slot of shared memory.

        """
        self._save_initial_model()
        for bound, lent, view in zip(self.travelling, self._uses_shared_memory, slot, strict=True):
            if lent:
                bound.tensor.data = view
            else:
                self._write(bound, view)
        self._await_copies()

    def store(self, slot: list[torch.Tensor]) -> None:
        """Writes the trained model into the slot that holds its starting point.

        Args:
            slot: The model's tensors in one slot of shared memory.

        """
        for bound, view in zip(self.travelling, slot, strict=True):
            if bound.tensor.data_ptr() != view.data_ptr() or not view.numel():
                self._store_tensor(bound, bound.tensor.detach(), view)
        self._await_copies()

    def local_tensors(self) -> list[torch.Tensor]:
        """Returns the synchronised tensors without a copy: of a sharded one, this rank's shard."""
        return [to_local(bound.tensor) for bound in self.travelling]

    def unsynchronised_state(self) -> dict[str, torch.Tensor]:
        """Returns by name the buffers that are in the state dict but not sent, such as counters."""
        return {b.name: b.tensor.detach() for b in self._select("reset") if self._was_saved(b)}

    def list_changed_unsent(self) -> list[torch.Tensor]:
        """Returns the frozen tensors and the unsent buffers that training has changed."""
        buffers = [
            b
            for b, initial in self._initial_buffers.items()
            if self._was_saved(b) and not b.tensor.equal(initial.to(b.tensor))
        ]
        return [bound.tensor for bound in (*buffers, *self.frozen.changed)]

    def restore(self, values: Values) -> None:
        """Sets the buffers that are not synchronised, and the frozen tensors that have changed.

        Args:
            values: Values by name. Buffers that are not listed get their initial values.

        """
        for bound, initial in self._initial_buffers.items():
            self._write(bound, values.get(bound.name, initial))
        await_copies(b.tensor for b in self._initial_buffers)
        for bound, initial in self.frozen.changed.items():
            bound.reset()
            bound.own.copy_(initial)

    def seed(self, seed: int) -> None:
        """Seeds the generators that Keras keeps in a model, so that Dropout differs by round.

        Args:
            seed: The random seed.

        """
        for bound in self._generators:
            bound.tensor.detach()[0].add_(seed % 2**30)

    def follow(self, model: Any) -> None:
        """Rebinds the tensors by name if any object in the model has been replaced.

        Args:
            model: The torch module.

        """
        if self.index.is_current(model):
            return
        if not isinstance(model, torch.nn.Module):
            raise UnsupportedError(
                f"self.model has become a {type(model).__name__}: it must stay a torch module"
            )
        index = Index(model)
        found = {bound: bound.locate(index) for bound in self._roles}
        replaced = [
            b for b, at in found.items() if not at or any(p.tensor is not b.tensor for p in at)
        ]
        for bound in replaced:
            self._replace(bound, found[bound])
        self.index = Index(model) if replaced else index
        known = {id(b.tensor) for b in self._roles}
        self.unsaved.added = {
            path: p
            for path, p in self.index.places.items()
            if id(p.tensor) not in known and p.is_saved
        }

    def continue_in(self, model: torch.nn.Module) -> None:
        """Switches to another model of the same structure, and copies the weights into it.

        Args:
            model: The torch module.

        """
        self.follow(self.index.model)
        before = [bound.tensor.detach() for bound in self.travelling]
        self.follow(model)
        for bound, values in zip(self.travelling, before, strict=True):
            if bound.tensor.data_ptr() != values.data_ptr():
                bound.own = bound.tensor.data
                bound.own.copy_(values)

    def verify(self, state: Any = None, *, sample: bool = True) -> None:
        """Ends the run if the program has trained a tensor that would not be saved.

        Args:
            state: The client's state. If None, the module must equal its saved file plus `setup`.
            sample: Whether to compare sampled values. If False, a write through `.data` may be
                detected only by a later call.

        """
        self.frozen.verify(self.index, state, sample=sample)

    def _select(self, *roles: Role) -> list[Bound]:
        return [bound for bound, role in self._roles.items() if role in roles]

    def _await_copies(self) -> None:
        await_copies(bound.tensor for bound in self.travelling)

    def _copy_model(self, slot: list[torch.Tensor]) -> None:
        for view, bound in zip(slot, self.travelling, strict=True):
            view.copy_(bound.own)

    def _allocate_model(self) -> list[torch.Tensor]:
        return [torch.empty(t.shape, dtype=self._dtype, device="cpu") for t in self.layout.tensors]

    def _save_initial_model(self) -> None:
        """Runs before the module gets another model."""
        if self._is_initial and self.layout.dim * self._dtype.itemsize <= _MAX_INITIAL_COPY_BYTES:
            self._initial_copy = self._allocate_model()
            self._copy_model(self._initial_copy)
        self._is_initial = False

    def _store_tensor(self, bound: Bound, tensor: torch.Tensor, view: torch.Tensor) -> None:
        """Writes a trained tensor, or a shard of it, over its starting point."""
        _check_shape(bound.name, tensor.shape, view.shape)
        low = min(tensor.dtype, bound.own.dtype, key=lambda dtype: dtype.itemsize)
        if low.itemsize >= view.dtype.itemsize:
            start_copy(view, tensor)
            return
        # Training started from rounded weights. The rounding error must not enter the update.
        if self._roles[bound] == "mean":  # a variance stays positive
            trained, rounded = tensor.to(view), view.to(low).to(view.dtype)
            view.copy_(torch.where(trained == rounded, view, trained))
        else:
            add_rounded_change(view, tensor, low)

    def _lay_out(self, dtype: str) -> Layout:
        for bound in self.travelling:
            if bound.tensor.is_complex():
                raise TypeError(
                    f"{bound.name} is complex: keep its real and imaginary parts as two parameters"
                )
            if bound.tensor.dtype == torch.float64 and dtype == "float32":
                raise TypeError(
                    f'{bound.name} is float64: set dtype = "float64" in the trainer, '
                    "or call self.model.float()"
                )
        names = saved_names(self.index.model)
        saved = {b.name: names.get(id(b.tensor), [b.name]) for b in self.travelling}
        return Layout(
            [(b.name, tuple(b.tensor.shape), self._roles[b]) for b in self.travelling],
            dtype,
            {name: others for name, others in saved.items() if others != [name]},
            describe_config(self.index.model, (b.tensor for b in self.travelling)),
        )

    def _find_shareable(self, dtype: str) -> list[bool]:
        """Returns for each synchronised tensor whether it can be trained in shared memory."""
        # Tensors that share storage would stop sharing it if they moved to shared memory.
        storages = Counter(b.own.untyped_storage().data_ptr() for b in self.travelling)
        return [
            b.own.device.type == "cpu"
            and b.own.is_contiguous()
            and b.own.numel() > 0
            and str(b.own.dtype) == f"torch.{dtype}"
            and storages[b.own.untyped_storage().data_ptr()] == 1
            for b in self.travelling
        ]

    def _is_counter(self, bound: Bound) -> bool:
        """Returns whether a buffer is a saved integer that may matter. BatchNorm's never does."""
        return (
            self._was_saved(bound)
            and bound not in self._generators
            and not bound.name.endswith("num_batches_tracked")
        )

    def _write(self, bound: Bound, values: torch.Tensor) -> None:
        if self._resets:
            bound.reset()
        else:
            bound.own = bound.tensor.data
        start_copy(bound.tensor.data, values)  # unseen by a backward pass that is pending

    def _replace(self, bound: Bound, places: list[Place]) -> None:
        """Binds a name to the tensor that the model has under it now."""
        role, old = self._roles[bound], bound.tensor
        unsaved = role in ("reset", "constant") and not self._was_saved(bound)
        if unsaved and (not places or places[0].tensor.shape != bound.own.shape):
            self._untrack(bound)  # a cache that the module manages itself
            return
        if not places:
            raise UnsupportedError(
                f"{bound.name} is no longer in the model: keep the tensors that it had at first, "
                "and change the structure of a copy"
            )
        new = places[0].tensor
        _check_shape(bound.name, new.shape, bound.own.shape)
        if role == "constant":
            bound.tensor = new
            return
        if any(p.tensor is not new and not torch.equal(p.tensor, new) for p in places):
            raise UnsupportedError(
                f"{' and '.join(bound.paths[:2])} are no longer one tensor: "
                "tie them again after replacing the model's parameters"
            )
        if not places[0].is_parameter:  # it may be another tensor's memory, or have a graph
            new = new.detach().clone()
        for place in places:
            place.put(new)
        if old is not new:
            if old.data_ptr() != bound.own.data_ptr():  # the program must not keep shared memory
                old.data = old.data.clone()
            bound.tensor, bound.own = new, torch.empty_like(bound.own)

    def _was_saved(self, bound: Bound) -> bool:
        return any(place.is_saved for place in bound.locate(self.index))

    def _untrack(self, bound: Bound) -> None:
        del self._roles[bound]
        self._initial_buffers.pop(bound, None)
        self.frozen.forget(bound)


def _check_shape(name: str, now: torch.Size, before: torch.Size) -> None:
    if now != before:
        raise UnsupportedError(
            f"{name} has changed its shape from {tuple(before)} to {tuple(now)}: give it its final "
            "shape before the first round, for example by passing one batch through the model"
        )
