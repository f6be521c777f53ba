"""Encodes a client's state: a JSON header, then the raw data of its arrays.

Nothing is pickled, so a state from elsewhere cannot run code.

    4 bytes  length n of the header, little-endian
    n bytes  JSON, padded with spaces
    arrays   little-endian, each at a multiple of 16 bytes

In the header an array is {"array": [dtype, shape, offset]}, a tensor {"tensor": ...}, a tuple
{"tuple": [...]}, and a dict {"dict": [[key, value], ...]}, since JSON has only strings as keys.
A sparse tensor is {"sparse": [layout, shape, indices, values]}, with the tensors of its COO form.
A subclass of dict is {"mapping": [type, pairs]}, with a type such as "defaultdict(int)".
"""

from __future__ import annotations

import json
import sys
from collections import Counter, OrderedDict, defaultdict
from collections.abc import Callable
from functools import partial
from typing import Any, NoReturn

import numpy as np

ALIGN = 16
_SPARSE = ("sparse_coo", "sparse_csr", "sparse_csc")


class _DictWithoutFactory(dict[Any, Any]):
    """A defaultdict whose factory is code, which a state cannot hold."""

    def __missing__(self, key: Any) -> NoReturn:
        raise KeyError(
            f"{key}: a state keeps a defaultdict's factory only if that is int, float, list or "
            "dict: use setdefault"
        )


_FACTORIES = (int, float, list, dict, bool, str, tuple, Counter)
_DICT_TYPES: dict[str, Callable[[Any], Any]] = {
    "Counter": Counter,
    "OrderedDict": OrderedDict,
    "defaultdict": _DictWithoutFactory,
    **{f"defaultdict({f.__name__})": partial(defaultdict, f) for f in _FACTORIES},
}


def _name_dict_type(value: Any) -> str | None:
    """Returns the key of a dict's type in _DICT_TYPES, if it has one."""
    if isinstance(value, defaultdict | _DictWithoutFactory):
        factory: Any = getattr(value, "default_factory", None)
        return f"defaultdict({factory.__name__})" if factory in _FACTORIES else "defaultdict"
    return type(value).__name__ if type(value) in (Counter, OrderedDict) else None


def encode(state: Any, name: str = "client.state") -> bytes:
    """Serialises a state to bytes.

    Args:
        state: The client's state.
        name: What error messages call the state.

    """
    chunks: list[Any] = []  # arrays as they are: they are copied once, at the end
    size = 0

    def array(data: np.ndarray[Any, Any]) -> int:
        nonlocal size
        at, pad = size, -data.nbytes % ALIGN
        chunks.extend([np.ascontiguousarray(data).reshape(-1).view(np.uint8), bytes(pad)])
        size += data.nbytes + pad
        return at

    def put(value: Any, where: str) -> Any:
        if value is None or isinstance(value, (bool, int, float, str)):
            return value
        if isinstance(value, dict):
            keys = [_plain_key(key, where) for key in value]
            pairs = zip(keys, value.values(), strict=True)
            entries = [[k, put(v, f"{where}[{k!r}]")] for k, v in pairs]
            kind = _name_dict_type(value)
            return {"mapping": [kind, entries]} if kind else {"dict": entries}
        if isinstance(value, (list, tuple)):
            items = [put(v, f"{where}[{i}]") for i, v in enumerate(value)]
            return items if isinstance(value, list) else {"tuple": items}
        if isinstance(value, np.generic) and value.dtype.kind in "biuf":
            return value.item()
        if isinstance(value, np.ndarray) and value.dtype.kind in "biufc":
            little = value.astype(value.dtype.newbyteorder("<"), copy=False)
            return {"array": [little.dtype.str, value.shape, array(little)]}
        if "torch" in sys.modules and isinstance(value, sys.modules["torch"].Tensor):
            torch = sys.modules["torch"]
            if value.layout != torch.strided:
                layout = str(value.layout).removeprefix("torch.")
                if layout not in _SPARSE:
                    raise TypeError(f"{where} has the layout {layout}: store its to_dense()")
                coo = value.detach().cpu().to_sparse_coo().coalesce()
                parts = [put(coo.indices(), where), put(coo.values(), where)]
                return {"sparse": [layout, value.shape, *parts]}
            flat = value.detach().cpu().resolve_conj().resolve_neg().contiguous().reshape(-1)
            raw = flat.view(torch.uint8).numpy()
            return {"tensor": [str(value.dtype).removeprefix("torch."), value.shape, array(raw)]}
        raise TypeError(
            f"{where} is a {type(value).__name__}: a state holds arrays, numbers and strings, "
            "and dicts and lists of them"
        )

    header = json.dumps(put(state, name), separators=(",", ":")).encode()
    header += b" " * (-(len(header) + 4) % ALIGN)
    return b"".join([len(header).to_bytes(4, "little"), header, *chunks])


def _plain_key(key: Any, where: str) -> str | int:
    """Returns a key that JSON can hold. numpy's integers equal Python's, also as keys."""
    plain = key.item() if isinstance(key, np.integer | np.bool_) else key
    if not isinstance(plain, str | int):
        raise TypeError(f"{where} has the key {key!r}: keys are strings or integers")
    return plain


def _sparse(layout: str, shape: list[int], indices: Any, values: Any) -> Any:
    import torch

    # Indices beyond the shape would make torch write outside its memory.
    coo = torch.sparse_coo_tensor(indices, values, shape, check_invariants=True).coalesce()
    return coo if layout == "sparse_coo" else coo.to_sparse(layout=getattr(torch, layout))


def decode(data: bytearray) -> Any:
    """Returns the state. Its arrays share the memory of `data`, and may be written to.

    Args:
        data: The output of `encode`.

    """
    begin = 4 + int.from_bytes(data[:4], "little")

    def get(value: Any) -> Any:
        if isinstance(value, list):
            return [get(v) for v in value]
        if not isinstance(value, dict):
            return value
        ((kind, content),) = value.items()
        if kind == "dict":
            return {k: get(v) for k, v in content}
        if kind == "mapping":
            return _DICT_TYPES[content[0]]({k: get(v) for k, v in content[1]})
        if kind == "tuple":
            return tuple(get(v) for v in content)
        if kind == "sparse":
            return _sparse(*get(content))
        dtype, shape, at = content
        count = int(np.prod(shape, dtype=np.int64))
        if kind == "array":
            return np.frombuffer(data, dtype, count, begin + at).reshape(shape)
        import torch

        if count == 0:  # which frombuffer refuses
            return torch.empty(shape, dtype=getattr(torch, dtype))
        return torch.frombuffer(
            data, dtype=getattr(torch, dtype), count=count, offset=begin + at
        ).reshape(shape)

    return get(json.loads(data[4:begin]))
