"""Saves Hugging Face models, so that `from_pretrained` loads them."""

from __future__ import annotations

import inspect
import json
import sys
import traceback
from collections.abc import Iterable
from typing import Any

from weir._protocol.notices import warn
from weir._torch.parallel import is_sharded

_MAX_CONFIG_BYTES = 256 << 10  # the limit of the trainer protocol


def describe_config(model: Any, synchronised: Iterable[Any]) -> str:
    """Returns the text of the model's `config.json`, or "" if the saved model would not load alone.

    That is so for any model but a `transformers.PreTrainedModel`, and if a parameter is frozen:
    `from_pretrained` would give it random values.

    Args:
        model: The torch module.
        synchronised: The tensors that weir saves.

    """
    library = sys.modules.get("transformers.modeling_utils")  # importing it would take seconds
    if library is None or not isinstance(model, library.PreTrainedModel):
        return ""
    saved = {id(tensor) for tensor in synchronised}
    if any(id(parameter) not in saved for parameter in model.parameters()):
        return ""
    try:
        config = json.loads(model.config.to_json_string())
        # `save_pretrained` sets these two. FSDP2 derives a class, and prefixes its name.
        config["architectures"] = [type(model).__name__.removeprefix("FSDP")]
        dtype_key = "torch_dtype" if "torch_dtype" in config else "dtype"
        config[dtype_key] = str(model.dtype).removeprefix("torch.")
        config.pop("_name_or_path", None)  # a path on this machine
        text = json.dumps(config, sort_keys=True, allow_nan=False)
        if len(text) > _MAX_CONFIG_BYTES:
            raise ValueError(f"it has more than {_MAX_CONFIG_BYTES} bytes")
    except (TypeError, ValueError) as error:  # a config must not end a run that can train
        warn("config_not_saved", f"the model's config is not saved with the model: {error}")
        return ""
    return text


def find_exportable(model: Any) -> Any:
    """Returns the outermost module that has `save_pretrained` and all trained parameters, or None.

    Args:
        model: The torch module.

    """
    trained = {id(p) for p in model.parameters() if p.requires_grad}
    for module in model.modules():
        if callable(getattr(module, "save_pretrained", None)):
            return module if trained <= {id(p) for p in module.parameters()} else None
    return None


def export_model(model: Any, tokenizer: Any, folder: str, rank: int = 0) -> None:
    """Has a model's library save it. All ranks call this function, and rank 0 writes.

    Args:
        model: A module with `save_pretrained`.
        tokenizer: Its tokenizer or processor, or None.
        folder: Where the files go.
        rank: The rank of this process.

    """
    options: dict[str, Any] = {}
    if any(map(is_sharded, model.parameters())):
        from torch.distributed.checkpoint.state_dict import StateDictOptions, get_model_state_dict

        whole = StateDictOptions(full_state_dict=True, cpu_offload=True)
        options["state_dict"] = get_model_state_dict(model, options=whole)
    if "create_model_card" in inspect.signature(model.save_pretrained).parameters:
        options["create_model_card"] = False  # sentence-transformers would quote the site's data
    if rank != 0:
        return
    try:
        model.save_pretrained(folder, **options)
        if callable(getattr(tokenizer, "save_pretrained", None)) and tokenizer is not model:
            tokenizer.save_pretrained(folder)
    except Exception as error:  # the script must still get to its own end
        traceback.print_exception(error)
        warn(
            "export_failed",
            f"export: save_pretrained has failed, so {folder} is incomplete: {error!r}",
        )
