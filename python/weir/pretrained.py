"""Describes a Hugging Face model, so that `from_pretrained` loads the run's folder."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterable
from typing import Any

from weir.notices import warn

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
        warn(f"the model's config is not saved with the model: {error}")
        return ""
    return text
