"""One item moves a private step's sum by at most the clipping norm, whatever the model.

The oracle is plain autograd on each item, with no padding and no collate function.
"""

import pytest

pytest.importorskip("torch")

import torch
from test_private import Process
from torch import nn
from torch.nn import functional
from torch.nn.utils.rnn import pad_sequence

import weir

CODES, WIDTH, CLIP = 12, 8, 0.05


class Model(nn.Module):
    """Maps padded codes to scores by a function of its own layers."""

    def __init__(self, function, **layers):
        super().__init__()
        self.function, self.layers = function, nn.ModuleDict(layers)

    def forward(self, codes):
        return self.function(codes, **self.layers)


def pooled(layer, apply=lambda layer, x: layer(x), **embedding):
    """Returns a model that embeds the codes, applies a layer, and averages over the positions."""
    return Model(
        lambda codes, embed, layer: apply(layer, embed(codes)).mean(1),
        embed=nn.Embedding(CODES, WIDTH, **embedding),
        layer=layer,
    )


def recurrent(layer):
    return pooled(layer, lambda layer, x: layer(x)[0])


def along_positions(*layers):
    return pooled(nn.Sequential(*layers), lambda layer, x: layer(x.mT).mT)


def with_hugging_face(name, lora=False, **config):
    transformers = pytest.importorskip("transformers")
    sizes = {"vocab_size": CODES, "hidden_size": WIDTH, "num_hidden_layers": 1}
    config = transformers.AutoConfig.for_model(name, num_attention_heads=2, **sizes, **config)
    body = transformers.AutoModel.from_config(config)
    if lora:
        peft = pytest.importorskip("peft")
        adapters = peft.LoraConfig(r=2, target_modules=["query", "value"], init_lora_weights=False)
        body = peft.get_peft_model(body, adapters)
    return Model(
        lambda codes, body: body(codes, attention_mask=codes > 0).last_hidden_state.mean(1),
        body=body,
    )


def linear():
    return nn.Linear(WIDTH, WIDTH)


def add_in_place(layer, x):
    y = layer(x)
    y += x
    return y


def tied_layers():
    model = pooled(nn.Linear(WIDTH, CODES))
    model.layers["layer"].weight = model.layers["embed"].weight
    return model


def attention():
    return nn.MultiheadAttention(WIDTH, 2, batch_first=True)


def encoder():
    return nn.TransformerEncoderLayer(WIDTH, 2, 16, batch_first=True)


MODELS = {
    "linear": lambda: pooled(linear()),
    "padding row": lambda: pooled(linear(), padding_idx=0),
    "sparse gradient": lambda: pooled(linear(), sparse=True),
    "scaled by frequency": lambda: pooled(linear(), scale_grad_by_freq=True),
    "embedding bag": lambda: nn.EmbeddingBag(CODES, WIDTH, padding_idx=0),
    "rnn": lambda: recurrent(nn.RNN(WIDTH, WIDTH, batch_first=True)),
    "gru": lambda: recurrent(nn.GRU(WIDTH, WIDTH, batch_first=True)),
    "lstm": lambda: recurrent(nn.LSTM(WIDTH, WIDTH, batch_first=True)),
    "bidirectional": lambda: recurrent(nn.LSTM(WIDTH, 4, 2, batch_first=True, bidirectional=True)),
    "positions first": lambda: pooled(
        nn.GRU(WIDTH, WIDTH), lambda layer, x: layer(x.transpose(0, 1))[0].transpose(0, 1)
    ),
    "attention": lambda: pooled(attention(), lambda layer, x: layer(x, x, x)[0]),
    "encoder layer": lambda: pooled(encoder()),
    "tied by function": lambda: Model(
        lambda codes, embed: functional.linear(embed(codes).mean(1), embed.weight),
        embed=nn.Embedding(CODES, WIDTH),
    ),
    "tied layers": tied_layers,
    "layer used twice": lambda: pooled(linear(), lambda layer, x: layer(layer(x).tanh())),
    "unused layer": lambda: pooled(linear(), lambda _, x: x),
    "in-place relu": lambda: pooled(nn.Sequential(linear(), nn.ReLU(inplace=True), linear())),
    "in-place sum": lambda: pooled(linear(), add_in_place),
    "flattened positions": lambda: pooled(
        linear(), lambda layer, x: layer(x.flatten(0, 1)).view_as(x)
    ),
    "layer norm": lambda: pooled(nn.LayerNorm(WIDTH)),
    "rms norm": lambda: pooled(nn.RMSNorm(WIDTH)),
    "prelu": lambda: pooled(nn.PReLU()),
    "bilinear": lambda: pooled(nn.Bilinear(WIDTH, WIDTH, WIDTH), lambda layer, x: layer(x, x)),
    "weight norm": lambda: pooled(nn.utils.parametrizations.weight_norm(linear())),
    "convolution": lambda: along_positions(nn.Conv1d(WIDTH, WIDTH, 3, padding=1)),
    "group norm": lambda: along_positions(nn.Conv1d(WIDTH, WIDTH, 1), nn.GroupNorm(2, WIDTH)),
    "mean of the batch": lambda: pooled(linear(), lambda layer, x: layer(x + x.mean(0))),
    "bert": lambda: with_hugging_face("bert", intermediate_size=16),
    "bert with lora": lambda: with_hugging_face("bert", lora=True, intermediate_size=16),
    "gpt2": lambda: with_hugging_face("gpt2", bos_token_id=1, eos_token_id=1),
}


def collate(items):
    codes, labels = zip(*items, strict=True)
    return pad_sequence(codes, batch_first=True), torch.tensor(labels)


class Site(weir.Trainer):
    def __init__(self, name):
        self.name = name

    def setup(self, run):
        self.model = MODELS[self.name]()

    def losses(self, batch):
        self.model.eval()  # dropout would differ from the oracle's
        return functional.cross_entropy(self.model(batch[0]), batch[1], reduction="none")

    def work(self, client, round):
        trained = [p for p in self.model.parameters() if p.requires_grad]
        optimizer = torch.optim.SGD(trained, lr=len(self.items))  # the update is the sum
        return weir.train_private(
            self.model, optimizer, self.items, round, self.losses, collate=collate
        )


def sum_by_hand(site):
    trained, total = [p for p in site.model.parameters() if p.requires_grad], 0
    for codes, label in site.items:
        loss = site.losses((codes[None], torch.tensor([label]))).sum()
        gradients = torch.autograd.grad(loss, trained, materialize_grads=True)
        flat = torch.cat([g.to_dense().reshape(-1) for g in gradients])
        total = total + flat * min(1, CLIP / flat.norm())
    return total


@pytest.mark.parametrize("name", MODELS)
def test_one_item_moves_the_sum_by_at_most_the_clip(name):
    torch.manual_seed(0)
    items = [(torch.randint(1, CODES, (n,)), n % 3) for n in (40, 2, 3, 5, 2, 7, 4, 3)]
    process = Process(Site(name))
    site = process.trainer
    site.items = items
    with_all = process.update(clip=CLIP)
    site.items = items[1:]
    without_longest = process.update(clip=CLIP)
    assert 0 < (with_all - without_longest).norm() <= CLIP * 1.001

    process.worker.model.start(process.slot)
    expected = sum_by_hand(site)
    assert without_longest[: len(expected)] == pytest.approx(expected, abs=2e-6)
