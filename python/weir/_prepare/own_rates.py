"""Tells whether a script computes its learning rate from weir's numbers, or from its own count."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import Any

import torch

from weir._protocol.notices import UnsupportedError

_REFUSAL = (
    "weir.prepare: the script changes its learning rate within an epoch, by its own count of "
    "steps, and a machine takes only some of them: compute the rate from loader.step or "
    "loader.batch, or pass all schedulers to prepare. With a library's trainer, use a scheduler"
)


class OwnRates:
    """The rates that a script sets without a scheduler.

    Such a rate is right only if it follows from the step's number alone. To see that, weir repeats
    one iteration without effect, with the same numbers and from another rate.
    """

    def __init__(self, optimizers: Sequence[Any]) -> None:
        self.is_told = False
        """Whether the script has got the number of its step from weir."""
        self.is_epoch_start = False
        """Whether the iteration is the first of its epoch, whose number may set the rate."""
        self._optimizers = optimizers
        self._accepted = self._read()  # as weir or a scheduler has left them
        self._changed: set[int] = set()  # the groups that the last iteration has set
        self._is_verified = False

    @property
    def needs_trial(self) -> bool:
        """Whether the last iteration has set a rate, and should be repeated."""
        return bool(self._changed) and not self._is_verified

    @property
    def is_in_use(self) -> bool:
        """Whether the script has been seen to set a rate from weir's numbers."""
        return self._is_verified

    def accept(self) -> None:
        """Notes that the script has not set the present rates within an iteration."""
        self._accepted, self._changed = self._read(), set()

    def undo_change(self) -> None:
        """Returns to the accepted rates."""
        for group, rate in zip(self._list_groups(), self._accepted, strict=False):
            if isinstance(group.get("lr"), float):
                group["lr"] = float(rate)

    def have_changed(self) -> bool:
        """Returns whether the script has set a rate since `accept`."""
        return self._read() != self._accepted

    def check(self) -> None:
        """Runs within an iteration. It refuses a new rate that cannot come from weir's numbers."""
        # A comparison may wait for the device.
        if self._is_verified if self.is_told else self.is_epoch_start:
            self.accept()
            return
        rates = self._read()
        if rates == self._accepted:
            return
        if not self.is_told:
            raise UnsupportedError(_REFUSAL)
        before, self._accepted = dict(enumerate(self._accepted)), rates
        self._changed |= {i for i, rate in enumerate(rates) if rate != before.get(i)}

    @contextlib.contextmanager
    def run_trial(self) -> Iterator[None]:
        """Encloses the repeated iteration, and refuses a script that then sets other rates."""
        groups, expected = self._list_groups(), self._read()
        rates = {i: groups[i]["lr"] for i in self._changed}
        for i, rate in rates.items():
            groups[i]["lr"] = rate / 2 + 2**-30  # a tensor stays a tensor
        yield
        is_same, self._is_verified = self._is_verified or self._read() == expected, True
        for i, rate in rates.items():
            groups[i]["lr"] = rate
        self.accept()
        if not is_same:
            raise UnsupportedError(_REFUSAL)

    def skip_trial(self) -> None:
        """Notes that the repeated iteration has taken other batches, and so shows nothing."""
        self._is_verified = True

    def _list_groups(self) -> list[dict[str, Any]]:
        return [group for optimizer in self._optimizers for group in optimizer.param_groups]

    def _read(self) -> list[float | _DeviceRate]:
        rates = (group.get("lr") for group in self._list_groups())
        return [_DeviceRate(r) if _is_on_device(r) else float(r or 0) for r in rates]


def _is_on_device(rate: Any) -> bool:
    return isinstance(rate, torch.Tensor) and not rate.is_cpu


class _DeviceRate:
    """A rate on a device. It is read only if something has written to it, since reading waits."""

    def __init__(self, rate: Any) -> None:
        self._tensor, self._version, self._value = rate, rate._version, rate.detach().clone()

    def __float__(self) -> float:
        return float(self._value)

    def __eq__(self, other: Any) -> bool:
        is_same = isinstance(other, _DeviceRate) and other._tensor is self._tensor
        if is_same and other._version == self._version:
            return True
        return other is not None and float(self) == float(other)
