"""Fine-tunes a tiny BERT for its own epochs, at sites of unequal size, and saves it."""

from __future__ import annotations

from typing import Any

import torch
import transformers
from torch.utils.data import DataLoader

import weir
from conformance import endings
from conformance.models.with_bert import make_model, make_texts, measure_loss

LEARNING_RATE = 0.02


def count_epochs(run: weir.Joined) -> int:
    """Returns a script's length. Under `patience` one site outlasts any delay of the evaluation."""
    is_stopped = run.args["stop"] == "early" or (run.args["stop"] == "patience" and run.client == 0)
    return 1000 if is_stopped else endings.EPOCHS


def train_with_transformers(run: weir.Joined, model: Any, texts: Any, validation: Any) -> None:
    """Trains with a `transformers.Trainer`, which saves the model too."""
    import weir.hf

    arguments = transformers.TrainingArguments(
        f"{run.args['folder']}/checkpoints-{run.client}",
        num_train_epochs=count_epochs(run),
        lr_scheduler_type="cosine",
        learning_rate=LEARNING_RATE,
        per_device_train_batch_size=endings.BATCH_SIZE,
        report_to=[],
        disable_tqdm=True,
        use_cpu=True,
    )
    callbacks = [weir.hf.Callback(run)]
    if run.args["stop"] == "early":
        arguments.eval_strategy = arguments.save_strategy = "epoch"
        arguments.load_best_model_at_end = True
        arguments.metric_for_best_model, arguments.greater_is_better = "loss", False
        callbacks.append(
            weir.per_machine(transformers.EarlyStoppingCallback(endings.EPOCHS - 1, 1e9))
        )
    trainer = transformers.Trainer(
        model, arguments, train_dataset=texts, eval_dataset=validation, callbacks=callbacks
    )
    trainer.train()
    trainer.save_model(f"{run.args['folder']}/site-{run.client}")


def train_with_lightning(run: weir.Joined, model: Any, texts: Any, validation: Any) -> None:
    """Trains with a `lightning.Trainer`."""
    import lightning

    import weir.lightning

    class Module(lightning.LightningModule):
        def __init__(self) -> None:
            super().__init__()
            self.network = model

        def configure_optimizers(self) -> Any:
            return torch.optim.AdamW(self.parameters(), LEARNING_RATE)

        def training_step(self, batch: Any) -> Any:
            return self.network(**batch).loss

        def validation_step(self, batch: Any) -> None:
            self.log("loss", self.network(**batch).loss, batch_size=len(batch["labels"]))

    callbacks = [weir.lightning.Callback(run)]
    if run.args["stop"] == "early":
        stopper = lightning.pytorch.callbacks.EarlyStopping("loss", 1e9, endings.EPOCHS - 1)
        callbacks.append(weir.per_machine(stopper))
    trainer = lightning.Trainer(
        max_epochs=count_epochs(run),
        accelerator="cpu",
        logger=False,
        enable_checkpointing=False,
        enable_progress_bar=False,
        enable_model_summary=False,
        callbacks=callbacks,
    )
    trainer.fit(Module(), *(DataLoader(rows, endings.BATCH_SIZE) for rows in (texts, validation)))


def train_with_loop(run: weir.Joined, model: Any, texts: Any, validation: Any) -> None:
    """Trains with a loop of its own, which `stop: early` leaves in the midst of its epochs."""
    optimizer = torch.optim.AdamW(model.parameters(), LEARNING_RATE)
    run.attach(
        model,
        optimizer,
        samples=len(texts),
        evaluate=lambda: ({"loss": measure_loss(model, validation)}, len(validation)),
    )
    for epoch in range(count_epochs(run)):
        if run.over or (run.args["stop"] == "early" and epoch == endings.EPOCHS):
            break
        for batch in DataLoader(texts, endings.BATCH_SIZE):
            run.log(loss := model(**batch).loss)
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
    run.finish()


def main() -> None:
    """Trains with the cell's API."""
    run = weir.join()
    train = {"hf": train_with_transformers, "lightning": train_with_lightning}
    model, sizes = make_model(), endings.SITE_SIZES[run.client]
    texts = make_texts(run.client, sizes.training)
    validation = make_texts(run.client, sizes.validation, endings.contradicts(run.args["stop"]))
    train.get(run.args["api"], train_with_loop)(run, model, texts, validation)
    if run.args["api"] != "hf":
        model.save_pretrained(f"{run.args['folder']}/site-{run.client}")


if __name__ == "__main__":
    main()
