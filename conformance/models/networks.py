"""The torch modules. Each returns its loss as transformers' models do, and has a layer `stem`."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor, nn
from torch.ao import quantization
from torch.nn import functional

from conformance.data import CLASSES, FEATURES

WIDTH = 16


def _layers(**layers: nn.Module) -> nn.Sequential:
    return nn.Sequential(OrderedDict(layers))


class Network(nn.Module):
    """A classifier, and the base of the other models."""

    def __init__(self, net: nn.Module, lr: float = 0.3) -> None:
        super().__init__()
        self.net = net
        self.lr = lr

    def forward(self, x: Tensor, y: Tensor) -> dict[str, Tensor]:
        return {"loss": self.loss(x.to(next(self.parameters()).dtype), y)}

    def loss(self, x: Tensor, y: Tensor) -> Tensor:
        return functional.cross_entropy(self.net(x).float(), y)

    def parameter_groups(self) -> list[list[nn.Parameter]]:
        """Returns the parameters of each optimiser, frozen ones included."""
        return [list(self.parameters())]

    def tie_weights(self) -> None:
        """Ties weights, which `load_state_dict(assign=True)` separates."""


def _convolution(inputs: int) -> nn.Module:
    return _layers(
        conv=nn.Conv2d(inputs, 4, 3, padding=1, bias=False), norm=nn.BatchNorm2d(4, momentum=0.3)
    )


def _image_classifier(body: nn.Module) -> Network:
    net = _layers(
        image=nn.Unflatten(1, (1, 4, 4)),
        stem=_convolution(1),
        act=nn.Tanh(),
        body=body,
        flat=nn.Flatten(),
        head=nn.Linear(4 * FEATURES, CLASSES),
    )
    return Network(net, lr=0.1)


class Residual(nn.Module):
    """The basic block of a ResNet."""

    def __init__(self) -> None:
        super().__init__()
        self.first, self.second = _convolution(4), _convolution(4)

    def forward(self, x: Tensor) -> Tensor:
        return functional.silu(x + self.second(functional.silu(self.first(x))))


def _mlp(middle: nn.Module) -> nn.Module:
    return _layers(
        stem=nn.Linear(FEATURES, WIDTH),
        middle=middle,
        act=nn.Tanh(),
        head=nn.Linear(WIDTH, CLASSES),
    )


class Decoder(nn.Module):
    """One block of a GPT, with a saved causal mask that has infinities."""

    def __init__(self, tokens: int, length: int) -> None:
        super().__init__()
        self.embedding = nn.Embedding(tokens, WIDTH)
        nn.init.normal_(self.embedding.weight, std=0.2)
        self.attention = nn.MultiheadAttention(WIDTH, 2, batch_first=True)
        self.stem = nn.Linear(WIDTH, WIDTH)
        self.norm = nn.LayerNorm(WIDTH)
        self.head = nn.Linear(WIDTH, tokens, bias=False)
        self.register_buffer("mask", torch.full((length, length), -torch.inf).triu(1))

    def forward(self, tokens: Tensor) -> Tensor:
        h = self.embedding(tokens)
        h = h + self.attention(h, h, h, attn_mask=self.mask, need_weights=False)[0]
        return self.head(self.norm(h + functional.gelu(self.stem(h))))


class LanguageModel(Network):
    """Continues a count. The output layer shares its weight with the embedding."""

    def __init__(self) -> None:
        super().__init__(Decoder(tokens=2 * CLASSES, length=4), lr=0.05)
        self.tie_weights()

    def tie_weights(self) -> None:
        self.net.head.weight = self.net.embedding.weight

    def loss(self, x: Tensor, y: Tensor) -> Tensor:
        text = (2 * y[:, None] + torch.arange(5)) % (2 * CLASSES)
        return functional.cross_entropy(self.net(text[:, :-1]).transpose(1, 2), text[:, 1:])


def _lora() -> Network:
    import peft  # seconds, so only for the cells that need it

    config = peft.LoraConfig(r=4, lora_alpha=8, target_modules=["stem", "head"])
    return Network(peft.get_peft_model(_mlp(nn.Identity()), config))


class Tokens(nn.Module):
    """Turns each feature into one of two tokens."""

    def forward(self, x: Tensor) -> Tensor:
        return 2 * torch.arange(FEATURES) + (x > 0.2)


def _sparse() -> Network:
    # Half of the rows never get a gradient.
    table = nn.EmbeddingBag(4 * FEATURES, WIDTH, sparse=True)
    return Network(_layers(tokens=Tokens(), stem=table, head=nn.Linear(WIDTH, CLASSES)), lr=1.0)


class RunningScale(nn.Module):
    """Standardises by moving averages, which it assigns anew in every step."""

    mean: Tensor
    var: Tensor

    def __init__(self) -> None:
        super().__init__()
        self.register_buffer("mean", torch.zeros(WIDTH))
        self.register_buffer("var", torch.ones(WIDTH))

    def forward(self, x: Tensor) -> Tensor:
        if self.training:
            self.mean = 0.7 * self.mean + 0.3 * x.detach().mean(0)
            self.var = 0.7 * self.var + 0.3 * x.detach().var(0)
        return (x - self.mean) / (self.var + 1e-5).sqrt()


def _spectral() -> Network:
    return Network(_mlp(nn.utils.parametrizations.spectral_norm(nn.Linear(WIDTH, WIDTH))))


def _observers() -> Network:
    # Quantisation-aware training: the observed range begins as (inf, -inf).
    return Network(_mlp(quantization.FakeQuantize(averaging_constant=0.3)))


class Gan(Network):
    """A conditional GAN with a reconstruction loss, as pix2pix has, and two optimisers."""

    def __init__(self) -> None:
        generator = _layers(
            stem=nn.Embedding(CLASSES, WIDTH), act=nn.Tanh(), head=nn.Linear(WIDTH, FEATURES)
        )
        super().__init__(generator, lr=0.1)
        self.critic = nn.Sequential(nn.Linear(FEATURES, 8), nn.Tanh(), nn.Linear(8, 1))

    def parameter_groups(self) -> list[list[nn.Parameter]]:
        return [list(self.critic.parameters()), list(self.net.parameters())]

    def loss(self, x: Tensor, y: Tensor) -> Tensor:
        return self._generator_loss(self.net(y), x)

    def _generator_loss(self, fake: Tensor, real: Tensor) -> Tensor:
        fooled = functional.softplus(-self.critic(fake)).mean()
        return 4 * functional.mse_loss(fake, real) + 0.1 * fooled

    def train_step(
        self, x: Tensor, y: Tensor, optimizers: list[Any], backward: Callable[[Tensor], None]
    ) -> Tensor:
        """Steps the critic, then the generator, whose graph is from before the critic's step."""
        critic, generator = optimizers
        fake = self.net(y)
        real = x.to(fake.dtype)
        critic.zero_grad()
        scores = torch.cat([-self.critic(real), self.critic(fake.detach())])
        backward(functional.softplus(scores).mean())
        critic.step()
        generator.zero_grad()
        loss = self._generator_loss(fake, real)
        backward(loss)
        generator.step()
        return loss


NETWORKS: dict[str, Callable[[], Network]] = {
    "cnn": lambda: _image_classifier(nn.Identity()),
    "resnet": lambda: _image_classifier(Residual()),
    "transformer": LanguageModel,
    "lora": _lora,
    "sparse": _sparse,
    "ema": lambda: Network(_mlp(RunningScale()), lr=0.1),
    "spectral": _spectral,
    "observers": _observers,
    "gan": Gan,
    "bf16": lambda: Network(_mlp(nn.BatchNorm1d(WIDTH, momentum=0.3)), lr=0.1).bfloat16(),
    "fp16": lambda: Network(_mlp(nn.Identity())),
}
