"""Decides what happens when a program changes a frozen tensor, or adds a tensor to its model.

The saved model has neither. That is harmless for a target network, a teacher or a proximal anchor,
which a round derives from the model or from the client's state. It loses training if the tensor
has gradients, or if the metrics depend on it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import torch

from weir._protocol.notices import UnsupportedError, warn
from weir._torch.change_detection import Constants, is_in_state
from weir._torch.fresh_evaluation import UnsavedState, explain_addition
from weir._torch.frozen_sample import sample_frozen
from weir._torch.roles import is_quantised
from weir._torch.tensors import Bound, Index, Place

# The initial values of any frozen tensors are copied up to this size. A pretrained base model must
# not be held twice, so beyond it only the tensors that are likely to change are.
_MAX_SPECULATIVE_COPY_BYTES = 64 << 20


class FrozenTensors:
    """The tensors of a model that are neither synchronised nor reset from the start."""

    def __init__(self, constants: Constants, unsaved: UnsavedState, trained: list[Bound]) -> None:
        """Starts without copies: see `copy_initial_values`.

        Args:
            constants: Detects changes to the frozen tensors.
            unsaved: Checks whether evaluations depend on a change.
            trained: The synchronised tensors.

        """
        self._constants, self._unsaved, self._trained = constants, unsaved, trained
        self._copies: dict[Bound, torch.Tensor] = {}
        self._expects_changes = False
        self._uncopied: list[Bound] = []  # changed, and kept in client.state
        self._warned = False
        self.changed: dict[Bound, torch.Tensor] = {}
        """The initial values of the tensors that have changed."""
        self.warns_of_changes = True
        """Whether a harmless change is lost, and so deserves a warning."""
        self.shared_parameters: list[Bound] = []
        """The frozen parameters that are no copies of trained ones."""
        self.sample: dict[str, list[float]] = {}
        """Summarises the frozen parameters, which all clients must share."""
        self.personal: set[str] = set()
        """The names of changed or added tensors that the trainer keeps in `client.state`."""

    def copy_initial_values(self, index: Index) -> None:
        """Copies the tensors that can be restored. It must precede the first round.

        Args:
            index: The index of the model's tensors.

        """
        places = {b: b.locate(index)[0] for b in self._constants.watched}
        # A saved buffer is frozen only because it cannot be averaged, so its changes are training.
        candidates = [b for b, p in places.items() if p.is_parameter or not p.is_saved]
        duplicates = self._constants.find_duplicates([b.own for b in self._trained])
        shared = [b for b, p in places.items() if p.is_parameter and b not in duplicates]
        self.shared_parameters, self.sample = shared, sample_frozen(shared)
        spare = _MAX_SPECULATIVE_COPY_BYTES
        for bound in sorted(candidates, key=lambda b: b.own.nbytes):
            if bound in duplicates or getattr(places[bound].owner, "max_norm", None) is not None:
                # Zero biases and unit gains are duplicates by accident.
                self._expects_changes |= bound.own.ndim > 1 and bool(bound.own.any())
            elif (spare := spare - bound.own.nbytes) < 0:
                continue
            self._copies[bound] = bound.own.to("cpu", copy=True)

    def verify(self, index: Index, state: Any, *, sample: bool) -> None:
        """Accepts the harmless changes since the last call, and ends the run for any other.

        Args:
            index: The index of the model's tensors.
            state: The client's state. If None, the module must equal its saved file plus `setup`.
            sample: Whether to compare sampled values. If False, a write through `.data` may be
                detected only by a later call.

        """
        changed = self._constants.find_changed(sample=sample or self._expects_changes)
        for bound in changed:
            self._accept_change(bound, index, state)
        if changed:
            self._constants.release(changed)
        for bound in self._uncopied if state is None else ():
            if not self._constants.has_initial_values(bound):
                raise UnsupportedError(_explain_change(bound, index))
        for bound in self.changed:
            if bound.name not in self.personal and _is_trained(bound.tensor):
                raise UnsupportedError(_explain_change(bound, index))
        if self.changed:
            self._separate_from_trained()
        self._verify_additions(self._unsaved.added, state)

    def forget(self, bound: Bound) -> None:
        """Stops watching a tensor.

        Args:
            bound: The tensor.

        """
        self._constants.release([bound])
        self._unsaved.forget(bound)
        self.changed.pop(bound, None)

    def _accept_change(self, bound: Bound, index: Index, state: Any) -> None:
        is_personal, initial = is_in_state(bound.tensor, state), self._copies.pop(bound, None)
        if not is_personal and (initial is None or _is_trained(bound.tensor)):
            raise UnsupportedError(_explain_change(bound, index))
        if is_personal:
            self.personal.add(bound.name)
        elif self.warns_of_changes:
            self._warn_once(
                "frozen_tensor_changed",
                f"{bound.name} is frozen, but has changed. It is neither synchronised nor saved, "
                "so evaluations and a Trainer's rounds start from its initial values. To average "
                "it, name it in `statistics`",
            )
        if initial is None:
            self._uncopied.append(bound)
        else:
            self.changed[bound] = initial
            self._unsaved.watch(bound, initial, _explain_change(bound, index))

    def _verify_additions(self, added: Mapping[str, Place], state: Any) -> None:
        for name, place in added.items():
            if name in self.personal:
                continue
            if is_in_state(place.tensor, state):
                self.personal.add(name)
            elif _is_trained(place.tensor):
                raise UnsupportedError(explain_addition(name))
            else:
                self._warn_once(
                    "tensor_added",
                    f"{name} was added to the model during the run. It is neither synchronised nor "
                    "saved, so every round must set it anew",
                )

    def _separate_from_trained(self) -> None:
        """Undoes `target.data = online.data`, after which restoring one would overwrite both."""
        trained = {b.tensor.data_ptr() for b in self._trained}
        for bound in self.changed:
            if bound.tensor.data_ptr() in trained:
                bound.tensor.data = bound.tensor.data.clone()

    def _warn_once(self, kind: str, text: str) -> None:
        if not self._warned:
            self._warned = True
            warn(kind, text)


def _is_trained(tensor: torch.Tensor) -> bool:
    """Returns whether a tensor takes gradients and was written to. A fresh deep copy was not."""
    return bool(tensor.is_leaf and tensor.requires_grad and tensor._version > 0)


def _explain_change(bound: Bound, index: Index) -> str:
    what = f"{bound.name} has changed, but is not synchronised and would not be saved"
    if isinstance(bound.tensor, torch.nn.Parameter):
        return (
            f"{what}: it was frozen at first. To train it later, leave requires_grad on until "
            "the first round. To average it, name it in `statistics`. Otherwise keep it "
            "outside the model"
        )
    if any(is_quantised(place.owner) for place in bound.locate(index)):
        return f"{what}: its layer is quantised. To average it, name it in `statistics`"
    return (
        f"{what}: it had infinities at first. Give it finite values before the first round, "
        "for example by passing one batch through the model"
    )
