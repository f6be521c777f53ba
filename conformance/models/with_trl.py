"""A tiny language model with TRL's trainers, and the texts of its sites."""

from __future__ import annotations

import random
from typing import Any

import datasets
import tokenizers
import torch
import transformers
import trl

WORDS = ["<pad>", "<eos>", *"abcdefgh"]


def make_tokenizer() -> Any:
    """Returns a tokenizer with one token for each of the `WORDS`."""
    vocabulary = {word: i for i, word in enumerate(WORDS)}
    inner = tokenizers.Tokenizer(tokenizers.models.WordLevel(vocabulary, unk_token="<pad>"))
    inner.pre_tokenizer = tokenizers.pre_tokenizers.WhitespaceSplit()
    return transformers.PreTrainedTokenizerFast(
        tokenizer_object=inner, pad_token="<pad>", eos_token="<eos>"
    )


def make_language_model() -> Any:
    """Returns the same Llama in every process."""
    torch.manual_seed(0)
    config = transformers.LlamaConfig(
        vocab_size=len(WORDS),
        hidden_size=16,
        intermediate_size=32,
        num_hidden_layers=1,
        num_attention_heads=2,
        pad_token_id=0,
        bos_token_id=None,
        eos_token_id=1,
    )
    return transformers.LlamaForCausalLM(config)


def make_examples(kind: str, seed: int, count: int) -> Any:
    """Returns prompts whose right completion continues the alphabet."""
    rng, letters, rows = random.Random(seed), WORDS[2:] * 2, []
    for start in (rng.randrange(8) for _ in range(count)):
        prompt, rest = " ".join(letters[start : start + 2]), letters[start + 2 : start + 5]
        right, wrong = (f" {' '.join(words)} " for words in (rest, rest[::-1]))
        pair = {"prompt": prompt, "chosen": right, "rejected": wrong}
        rows.append(pair if kind == "dpo" else {"text": prompt + right})
    return datasets.Dataset.from_list(rows)


def make_trl_trainer(kind: str, site: int, arguments: dict[str, Any], **more: Any) -> Any:
    """Returns a site's `SFTTrainer` or `DPOTrainer`. All sites evaluate on the same examples."""
    datasets.disable_progress_bars()
    config_type, trainer_type = trl.SFTConfig, trl.SFTTrainer
    if kind == "dpo":
        config_type, trainer_type = trl.DPOConfig, trl.DPOTrainer
        more["ref_model"] = make_language_model()
    return trainer_type(
        model=make_language_model(),
        args=config_type(bf16=False, gradient_checkpointing=False, **arguments),
        train_dataset=make_examples(kind, site, 20),
        eval_dataset=make_examples(kind, -1, 8),
        processing_class=make_tokenizer(),
        **more,
    )
