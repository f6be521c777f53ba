"""A trainer that fine-tunes the last layer of a BERT model, on the inputs from finetune.py."""

import torch
from torch import Tensor, nn
from torch.nn import functional

import weir

HEADS = 12
LORA_RANK = 8


class LastLayer(nn.Module):
    """A BERT layer and a classifier on its first token. Only that token's output is computed."""

    def __init__(self, weights: dict[str, Tensor], classes: int, uses_lora: bool) -> None:
        super().__init__()
        width = len(weights["output.dense.bias"])
        self.weights = nn.ParameterDict(
            {k.replace(".", "_"): nn.Parameter(v, not uses_lora) for k, v in weights.items()}
        )
        self.adapters = nn.ModuleDict()
        for name in ("attention_self_query", "attention_self_value") if uses_lora else ():
            up = nn.Linear(LORA_RANK, width, bias=False)
            nn.init.zeros_(up.weight)
            self.adapters[name] = nn.Sequential(nn.Linear(width, LORA_RANK, bias=False), up)
        self.head = nn.Linear(width, classes)

    def project(self, name: str, x: Tensor) -> Tensor:
        y = functional.linear(x, self.weights[f"{name}_weight"], self.weights[f"{name}_bias"])
        return y + self.adapters[name](x) if name in self.adapters else y

    def add_and_normalize(self, name: str, x: Tensor, residual: Tensor) -> Tensor:
        x = self.project(f"{name}_dense", x) + residual
        scale, shift = (self.weights[f"{name}_LayerNorm_{part}"] for part in ("weight", "bias"))
        return functional.layer_norm(x, x.shape[-1:], scale, shift, eps=1e-12)

    def embed(self, hidden: Tensor, mask: Tensor) -> Tensor:
        first = hidden[:, :1]
        query, key, value = (
            self.project(f"attention_self_{name}", x).unflatten(2, (HEADS, -1)).transpose(1, 2)
            for name, x in (("query", first), ("key", hidden), ("value", hidden))
        )
        mixed = functional.scaled_dot_product_attention(query, key, value, mask[:, None, None])
        x = self.add_and_normalize("attention_output", mixed.transpose(1, 2).flatten(2), first)
        expanded = functional.gelu(self.project("intermediate_dense", x))
        return self.add_and_normalize("output", expanded, x)[:, 0]

    def forward(self, hidden: Tensor, mask: Tensor) -> Tensor:
        logits: Tensor = self.head(self.embed(hidden, mask))
        return logits


class Site(weir.Trainer):
    metrics = {"test_accuracy": "up"}

    def setup(self, run: weir.Run) -> None:
        self.data = torch.load(run.args["inputs"], mmap=True)
        labels = self.data["train"][2]
        self.parts = weir.split(labels, run.clients, "dirichlet", alpha=1, seed=run.seed)
        self.model = LastLayer(self.data["weights"], int(labels.max()) + 1, run.args["lora"])

    def samples(self, client: int) -> int:
        return len(self.parts[client])

    def work(self, client: weir.Client, round: weir.Round) -> weir.Report:
        trained = [p for p in self.model.parameters() if p.requires_grad]
        optimizer = torch.optim.AdamW(trained, lr=round.local["lr"], fused=True)
        steps, batch_size, total = round.local["steps"], round.local["batch"], 0.0
        for _ in range(steps):
            batch = round.rng.choice(self.parts[client.id], batch_size)
            hidden, mask, labels = (column[batch] for column in self.data["train"])
            loss = functional.cross_entropy(self.model(hidden, mask), labels)
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
            total += loss.item()
        return weir.Report(total / steps, samples=steps * batch_size, steps=steps)

    def evaluate(self) -> dict[str, float]:
        hidden, mask, labels = self.data["test"]
        is_correct = self.model(hidden, mask).argmax(1) == labels
        return {"test_accuracy": is_correct.float().mean().item()}


if __name__ == "__main__":
    weir.serve(Site)
