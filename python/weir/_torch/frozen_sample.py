"""Summarises frozen parameters, so that weir can refuse processes whose models differ.

Equal weights give nearly equal numbers, also in bfloat16 or after another processor's rounding.
"""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
import torch
from numpy.typing import NDArray

from weir._torch.tensors import Bound
from weir.machines import _is_declared

_MAX_GROUPS, _NUMBERS = 8, 16  # the limits of problem.DataSample
_VALUES = 4096  # of each tensor


def sample_frozen(tensors: Sequence[Bound]) -> dict[str, list[float]]:
    """Returns the numbers of each group of tensors, by a name that says which ones it has."""
    shared = [b for b in tensors if _is_readable(b.own) and not _is_declared(b.tensor)]
    size, sample = len(shared) // _MAX_GROUPS + 1, {}
    for group in (shared[i : i + size] for i in range(0, len(shared), size)):
        name = group[0].name + (f" or the next {len(group) - 1} tensors" if group[1:] else "")
        numbers = np.sum([_summarise(bound.own) for bound in group], 0) / np.sqrt(len(group))
        sample[name] = numbers.round(3).tolist()
    return sample


def _is_readable(tensor: torch.Tensor) -> bool:
    """Returns False for a tensor that is sharded, sparse or quantised."""
    is_plain = type(tensor) is torch.Tensor and tensor.layout == torch.strided
    is_precise = tensor.is_floating_point() and tensor.element_size() > 1
    return is_plain and is_precise and not tensor.is_meta and tensor.numel() > 0


def _summarise(tensor: torch.Tensor) -> NDArray[np.float64]:
    """Returns a random projection, and the size, of each of several parts from all over it."""
    flat = tensor.detach().reshape(-1)
    values = flat[:: flat.numel() // _VALUES | 1].cpu().double().nan_to_num(0, 0, 0).numpy()
    parts = np.resize(values, (-(-len(values) // _NUMBERS), _NUMBERS))
    norms = np.linalg.norm(parts, axis=0)
    projections = (parts * np.random.RandomState(0).choice((-1, 1), parts.shape)).sum(0)
    return np.asarray(projections / (norms + 1e-3) + np.log1p(norms))
