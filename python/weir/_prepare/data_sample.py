"""Summarises a few samples of a data set, so that weir can refuse machines whose data differs.

A *field* is a part of a sample, such as its image or its label. Each gives one number for each
sample. Equal data gives nearly equal numbers, also after another processor's rounding.
"""

from __future__ import annotations

import itertools
import os
import time
import zlib
from collections.abc import Iterator, Mapping, Sequence, Sized
from typing import Any

import numpy as np
import torch

from weir._protocol.checks import check, run_in_child
from weir._protocol.seeds import seed_everything
from weir.cycle import _get_global_state, _set_global_state

_SAMPLES = 16
_READINGS = 3  # of each sample, to find the fields that a generator of the script's own changes
_MAX_FIELDS = 8
_MAX_VALUES = 1 << 16  # of a field
_MAX_SECONDS = 3.0


@check
def sample_data(dataset: Any) -> dict[str, list[float]] | None:
    """Returns the numbers of each field that is the same at every reading."""

    def read_in_child() -> dict[str, list[float]]:
        torch.set_num_threads(1)  # a forked process lacks its parent's threads
        return _read_fields(dataset)

    fields = run_in_child(read_in_child)
    # A forked process cannot read a GPU. A stream may have only one pass, which the script needs.
    if fields is None and torch.cuda.is_initialized() and _has_indices(dataset):
        state = _get_global_state()
        with torch.random.fork_rng(range(torch.cuda.device_count())):
            try:
                fields = _read_fields(dataset)
            finally:
                _set_global_state(state)
    return fields or None


def _read_fields(dataset: Any) -> dict[str, list[float]]:
    deadline = time.monotonic() + _MAX_SECONDS
    fields: dict[str, list[float]] = {}
    random_fields: set[str] = set()
    for count, (first, *others) in enumerate(_read_samples(dataset)):
        fields = fields if count else {name: [] for name in first}
        for name, numbers in fields.items():
            numbers.append(first.get(name, 0.0))
            if any(other.get(name) != first.get(name) for other in others):
                random_fields.add(name)
        if time.monotonic() > deadline:
            break
    return {name: numbers for name, numbers in fields.items() if name not in random_fields}


def _has_indices(dataset: Any) -> bool:
    return isinstance(dataset, Sized) and not isinstance(dataset, torch.utils.data.IterableDataset)


def _read_samples(dataset: Any) -> Iterator[Sequence[dict[str, float]]]:
    """Yields all readings of each sample. Of a stream, it takes the first samples."""
    if _has_indices(dataset):
        for seed, index in enumerate(_choose_indices(dataset)):
            yield [_read_sample(dataset, index, seed) for _ in range(_READINGS)]
        return
    readings = []
    for _ in range(_READINGS):
        seed_everything(0)
        readings.append([_summarise_sample(x) for x in itertools.islice(dataset, _SAMPLES)])
    yield from zip(*readings, strict=False)


def _choose_indices(dataset: Any) -> list[int]:
    count = len(dataset)
    chosen = np.random.RandomState(0).randint(count, size=_SAMPLES)
    if isinstance(dataset, torch.utils.data.Subset):  # the order of its indices does not matter
        chosen = np.argsort(np.asarray(dataset.indices))[chosen]
    return [int(index) for index in chosen]


def _read_sample(dataset: Any, index: int, seed: int) -> dict[str, float]:
    seed_everything(seed)
    return _summarise_sample(dataset[index])


def _summarise_sample(sample: Any) -> dict[str, float]:
    fields = itertools.islice(_list_fields(sample, ""), _MAX_FIELDS)
    return {name[:40]: round(_summarise(value), 3) for name, value in fields}


def _list_fields(value: Any, name: str) -> Iterator[tuple[str, Any]]:
    if isinstance(value, Mapping):
        for key in sorted(value, key=str):
            yield from _list_fields(value[key], f"{name}[{key!r}]")
    elif isinstance(value, tuple) or (isinstance(value, list) and not _has_only_numbers(value)):
        for i, part in enumerate(value):
            yield from _list_fields(part, f"{name}[{i}]")
    elif isinstance(value, torch.Tensor):
        if value.layout == torch.strided and not value.is_complex():
            value = value.detach().cpu()
            yield name, (value.float() if value.is_floating_point() else value).numpy()
    elif isinstance(value, str):  # the folder of a file may differ between machines
        yield name, os.path.basename(value) if os.path.isabs(value) else value
    elif isinstance(value, list | int | float | np.generic) or hasattr(
        value, "__array_interface__"
    ):
        if (array := np.asarray(value)).dtype.kind in "biuf":
            yield name, array


def _has_only_numbers(values: list[Any]) -> bool:
    return all(isinstance(value, int | float) for value in values)


def _summarise(value: Any) -> float:
    if isinstance(value, str):
        return _hash(value.encode(errors="replace"))
    flat = value.reshape(-1)[:: 1 + value.size // _MAX_VALUES]
    is_image = value.dtype == np.uint8 and value.ndim > 1  # decoders round differently
    if value.dtype.kind != "f" and not is_image:
        return _hash(flat.astype("<i8").tobytes())
    flat = np.nan_to_num(flat.astype(np.float64), posinf=0, neginf=0)
    norm = float(np.sqrt(np.square(flat).sum()))
    projection = float((flat * np.random.RandomState(0).standard_normal(flat.size)).sum())
    return projection / (norm + 1e-3) + float(np.log1p(norm))


def _hash(data: bytes) -> float:
    return float(zlib.crc32(data) % 100_000)
