"""The trainers of measure.py: a stub that does no arithmetic, and a language model."""

import sys

import numpy as np
from numpy.typing import NDArray

import weir

TEXT = "A weir holds a river back, and lets the water pass at an even pace. "

Arrays = dict[str, NDArray[np.float32]]


class Stub(weir.Trainer):
    """Changes every parameter, so that no update or version is sparse."""

    def setup(self, run: weir.Run) -> None:
        self.parameters = run.args["parameters"]
        self.pattern = np.random.default_rng(run.seed).standard_normal(1_000_003, np.float32)

    def start(self) -> Arrays:
        return {"x": np.resize(self.pattern, self.parameters)}

    def work(
        self, client: weir.Client, x: Arrays, round: weir.Round
    ) -> tuple[Arrays, weir.TrainResult]:
        step = np.roll(self.pattern, round.seed % len(self.pattern)) * np.float32(0.01)
        for at in range(0, self.parameters, len(step)):
            part = x["x"][at : at + len(step)]
            part -= step[: len(part)]
        return x, weir.TrainResult(loss=1.0, samples=1, steps=1)

    def evaluate(self, x: Arrays) -> dict[str, float]:
        return {"loss": 1.0}


class LanguageModel(weir.Trainer):
    """Trains all parameters of a causal language model on one sentence."""

    def setup(self, run: weir.Run) -> None:
        import torch
        import transformers

        self.model = transformers.AutoModelForCausalLM.from_pretrained(run.args["model"])
        tokenizer = transformers.AutoTokenizer.from_pretrained(run.args["model"])
        self.tokens = tokenizer(TEXT, return_tensors="pt").input_ids
        self.optimizer_class = getattr(torch.optim, run.args["optimizer"])

    def work(self, client: weir.Client, round: weir.Round) -> weir.TrainResult:
        optimizer = self.optimizer_class(self.model.parameters(), lr=round.local["lr"])
        loss = self.model(self.tokens, labels=self.tokens).loss
        loss.backward()
        optimizer.step()
        optimizer.zero_grad()
        return weir.TrainResult(loss=loss.item(), samples=1, steps=1)

    def evaluate(self) -> dict[str, float]:
        return {"loss": self.model(self.tokens, labels=self.tokens).loss.item()}


if __name__ == "__main__":
    weir.serve({"stub": Stub, "language": LanguageModel}[sys.argv[1]])
