"""The model and the texts of the cells about endings."""

from __future__ import annotations

from typing import Any

import torch
from transformers import BertConfig, BertForSequenceClassification


def make_model() -> Any:
    """Returns a tiny BERT, the same in every process."""
    torch.manual_seed(0)
    config = BertConfig(
        vocab_size=20,
        hidden_size=16,
        intermediate_size=16,
        num_hidden_layers=1,
        num_attention_heads=2,
        max_position_embeddings=8,
        initializer_range=0.2,
    )
    return BertForSequenceClassification(config)


def make_texts(site: int, count: int, has_wrong_labels: bool = False) -> list[dict[str, Any]]:
    """Returns texts whose tokens tell their labels."""
    generator = torch.Generator().manual_seed(1000 * site + count)
    labels = torch.arange(count) % 2
    tokens = torch.randint(1, 10, (count, 8), generator=generator) + 10 * labels[:, None]
    labels = 1 - labels if has_wrong_labels else labels
    return [{"input_ids": x, "labels": y} for x, y in zip(tokens, labels, strict=True)]


def measure_loss(model: Any, texts: list[dict[str, Any]]) -> float:
    """Returns the mean loss of a model in eval mode."""
    with torch.no_grad():
        return float(model(**torch.utils.data.default_collate(texts)).loss)
