"""Fine-tunes all parameters of a pretrained language model to sort Reuters news by topic."""

import csv
import os
from pathlib import Path

import torch
from torch.nn.functional import cross_entropy
from transformers import AutoModelForSequenceClassification, AutoTokenizer

import weir

CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"))
NEWS = CACHE / "weir/orangecontrib/text/datasets"
TOPICS = ["acq", "crude", "earn", "grain", "interest", "money-fx", "ship", "trade"]
VALIDATION_ARTICLES = 600
HEAD_RATE_FACTOR = 50  # the classifier starts untrained


def read_articles(split: str) -> tuple[list[str], torch.Tensor]:
    """Returns the texts and the topics of the split train, validation or test."""
    with open(NEWS / f"reuters-r8-{'test' if split == 'test' else 'train'}.tab") as file:
        rows = list(csv.reader(file, delimiter="\t"))[4:]
    if split != "test":
        rows = rows[:-VALIDATION_ARTICLES] if split == "train" else rows[-VALIDATION_ARTICLES:]
    return [text for _, text in rows], torch.tensor([TOPICS.index(topic) for topic, _ in rows])


class News(weir.Trainer):
    metrics = {"validation_accuracy": "up", "loss": "down"}

    def setup(self, run: weir.Run) -> None:
        torch.manual_seed(run.seed)
        name = run.args["model"]
        self.tokenizer = AutoTokenizer.from_pretrained(name, model_max_length=run.args["tokens"])
        self.model = AutoModelForSequenceClassification.from_pretrained(
            name, id2label=dict(enumerate(TOPICS))
        )
        self.texts, self.topics = read_articles("train")
        self.parts = weir.split(self.topics, run.clients, "dirichlet", alpha=1, seed=run.seed)

    def compute_logits(self, texts: list[str]) -> torch.Tensor:
        tokens = self.tokenizer(texts, truncation=True, padding=True, return_tensors="pt")
        return self.model(**tokens).logits

    def samples(self, client: int) -> int:
        return len(self.parts[client])

    def work(self, client: weir.Client, round: weir.Round) -> weir.Report:
        print(f"site {client} begins round {round.number}", flush=True)
        lr = round.local["lr"]
        body = {"params": self.model.base_model.parameters()}
        head = {"params": self.model.classifier.parameters(), "lr": HEAD_RATE_FACTOR * lr}
        optimizer = torch.optim.Adam([body, head], lr, fused=True)
        batches, total = list(round.batches(self.parts[client])), 0.0
        for batch in batches:
            logits = self.compute_logits([self.texts[i] for i in batch])
            loss = cross_entropy(logits, self.topics[batch])
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
            total += loss.item()
        return weir.TrainResult(total / len(batches), sum(map(len, batches)), len(batches))

    def evaluate(self) -> dict[str, float]:
        texts, topics = read_articles("validation")
        logits = torch.cat(
            [self.compute_logits(texts[i : i + 50]) for i in range(0, len(texts), 50)]
        )
        accuracy = (logits.argmax(1) == topics).float().mean().item()
        return {"validation_accuracy": accuracy, "loss": cross_entropy(logits, topics).item()}


if __name__ == "__main__":
    weir.serve(News)
