"""The scripts that gain.py measures: python -m gain_script TASKS NAME SEED SHARE MACHINES RESULT.

A script takes a share of its usual steps. With several machines it stands for DDP without any cost:
its batch is that many times as large, and its rate higher by their root.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import torch
from tasks import Task, follow_cosine
from torch.utils.data import BatchSampler, DataLoader, RandomSampler


class Script(NamedTuple):
    task: str
    steps: int
    batch: int
    lr: float
    epochs: int = 4
    rows: int | None = None  # of the training data


SCRIPTS = {
    "SGD, BatchNorm": Script("cnn", 1200, 16, 0.02),
    "pretrained": Script("minilm", 1200, 8, 0.003),
    "Lightning": Script("images", 1200, 16, 0.003),
    "large batch": Script("transformer", 300, 64, 0.005),
    "short": Script("text", 200, 32, 0.005),
    "overfits": Script("images", 1200, 16, 0.003, epochs=10, rows=1000),
    "SGD, high rate": Script("cnn", 1200, 16, 0.2),
}


def measure_loss(model: Any, rows: torch.Tensor) -> float:
    model.eval()
    with torch.no_grad():
        loss = float(model(rows))
    model.train()
    return loss


def train_with_lightning(model: Any, parts: tuple[Any, ...], epochs: int, validate: Any) -> None:
    import lightning

    import weir.lightning

    optimizer, loader, scheduler = parts

    class Module(lightning.LightningModule):
        def __init__(self) -> None:
            super().__init__()
            self.model = model

        def configure_optimizers(self) -> Any:
            return [optimizer], [{"scheduler": scheduler, "interval": "step"}]

        def training_step(self, rows: Any) -> Any:
            return self.model(rows)

        def on_train_epoch_end(self) -> None:
            validate()

    quiet = dict.fromkeys(("logger", "enable_checkpointing", "enable_progress_bar"), False)
    weir.lightning.prepare(lightning.Trainer(max_epochs=epochs, **quiet)).fit(Module(), loader)


def train_with_loop(
    model: Any, parts: tuple[Any, ...], epochs: int, validate: Callable[[], float]
) -> None:
    import weir

    optimizer, _, scheduler = parts
    loader = weir.prepare(model, *parts)
    for _ in loader.epochs(epochs):
        for rows in loader:
            optimizer.zero_grad()
            model(rows).backward()
            optimizer.step()
            scheduler.step()
        loader.report(val_loss=validate())


def main() -> None:
    tasks, name, seed, share, machines, result = sys.argv[1:]
    script, size = SCRIPTS[name], float(machines)
    task: Task = torch.load(Path(tasks, f"{script.task}.pt"), weights_only=False, mmap=True)
    torch.manual_seed(int(seed))
    model, rows, lr = task.model, task.training[: script.rows], script.lr * size**0.5
    weights = [p for p in model.parameters() if p.requires_grad]
    optimizer: Any = torch.optim.AdamW(weights, lr, fused=True)
    if script.task == "cnn":
        optimizer = torch.optim.SGD(weights, lr, 0.9, fused=True)
    batches, batch = round(script.steps * float(share) / script.epochs), round(script.batch * size)
    steps = batches * script.epochs
    scheduler = torch.optim.lr_scheduler.LambdaLR(
        optimizer, lambda step: follow_cosine((step + 0.5) / steps)
    )
    sampler = BatchSampler(RandomSampler(rows, True, batches * batch), batch, drop_last=True)
    losses = []

    def validate() -> float:
        losses.append((measure_loss(model, task.validation[:2000]), measure_loss(model, task.test)))
        return losses[-1][0]

    train = train_with_lightning if name == "Lightning" else train_with_loop
    loader = DataLoader(rows, None, sampler=sampler)
    train(model, (optimizer, loader, scheduler), script.epochs, validate)
    Path(result).write_text(str((min(losses) if script.rows else losses[-1])[1]))


if __name__ == "__main__":
    main()
