"""The task of the pretrained MiniLM: to tell from which eighth of the plays a passage is."""

import gzip
from pathlib import Path

import torch
from tasks import Classifier, Task
from torch import Tensor, nn
from torch.nn import functional

MODEL = "sentence-transformers/all-MiniLM-L6-v2"
TOKENS, CLASSES, LORA_RANK = 16, 8, 8
SPLITS = 12_000, 2000, 2000  # passages for training, validation and the test


def read_passages(data: str) -> Tensor:
    """Returns rows of token ids and a class. No two passages overlap."""
    from transformers import AutoTokenizer  # slow, and a loaded task does not need it

    tokenizer = AutoTokenizer.from_pretrained(MODEL)
    plays = gzip.decompress(Path(data, "shakespeare/input.txt.gz").read_bytes()).decode()
    ids = torch.tensor(tokenizer(plays, add_special_tokens=False, verbose=False)["input_ids"])
    passages = ids.unfold(0, TOKENS - 1, TOKENS - 1)
    passages = functional.pad(passages, (1, 0), value=tokenizer.cls_token_id)
    classes = torch.arange(len(passages)) * CLASSES // len(passages)
    order = torch.randperm(len(passages), generator=torch.Generator().manual_seed(0))
    return torch.cat([passages, classes[:, None]], 1)[order[: sum(SPLITS)]]


class LoRA(nn.Module):
    def __init__(self, frozen: nn.Linear) -> None:
        super().__init__()
        self.frozen = frozen
        self.down = nn.Linear(frozen.in_features, LORA_RANK, bias=False)
        self.up = nn.Linear(LORA_RANK, frozen.out_features, bias=False)
        nn.init.zeros_(self.up.weight)

    def forward(self, x: Tensor) -> Tensor:
        return self.frozen(x) + self.up(self.down(x))


class AdaptedFeedForward(nn.Module):
    """The feed-forward block of a frozen BERT layer, with LoRA on both of its matrices."""

    def __init__(self, layer: nn.Module) -> None:
        super().__init__()
        self.expand, self.contract = LoRA(layer.intermediate.dense), LoRA(layer.output.dense)
        self.norm = layer.output.LayerNorm

    def forward(self, x: Tensor) -> Tensor:
        return self.norm(x + self.contract(functional.gelu(self.expand(x))))


def make_minilm_task(data: str) -> Task:
    """Trains the last block and a new head. The block's input at the first token is cached."""
    from transformers import AutoModel

    encoder, passages = AutoModel.from_pretrained(MODEL).requires_grad_(False), read_passages(data)
    last, inputs = encoder.encoder.layer[-1], []
    last.intermediate.register_forward_pre_hook(lambda _, x: inputs.append(x[0][:, 0].clone()))
    for part in passages.split(50):
        encoder(part[:, :-1])
    rows = torch.cat([torch.cat(inputs), passages[:, -1:]], 1)
    model = Classifier(AdaptedFeedForward(last), nn.Linear(encoder.config.hidden_size, CLASSES))
    training, validation, test = rows.split(SPLITS)
    return Task(model, training, validation, test, 8)
