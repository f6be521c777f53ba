"""A regression in each form of `prepare`. With --describe it prints the facts of a finished run."""

import json
import os
import sys
from pathlib import Path
from typing import Any

import torch
import yaml

import weir

EPOCHS, BATCH, STEPS, RATE = 6, 8, 120, 0.05
NOISE = 0.25  # the loss of the true weights; an untrained model has about 4
generator = torch.Generator().manual_seed(0)
inputs = torch.randn(360, 16, generator=generator)
labels = inputs.sum(1, keepdim=True) / 2 + NOISE**0.5 * torch.randn(360, 1, generator=generator)
samples = [{"x": x, "labels": y} for x, y in zip(inputs, labels, strict=True)]
training, held_out = samples[:160], samples[160:]
FORM = os.environ["FORM"].removeprefix("prepared-")
seen: list[dict[str, float]] = []


class Model(torch.nn.Linear):
    def forward(self, x: Any, labels: Any) -> Any:
        return {"loss": (super().forward(x) - labels).square().mean()}


def measure(model: Any) -> float:
    return float(model(inputs[160:], labels[160:])["loss"].detach())


def validate(model: Any, optimizer: Any, step: int) -> float:
    loss = measure(model)
    if all(loss < row["loss"] for row in seen):
        torch.save(model.state_dict(), "best.pt")
    seen.append({"step": step, "rate": optimizer.param_groups[0]["lr"], "loss": loss})
    print(seen[-1])
    return loss


def build_optimizer(model: Any) -> tuple[Any, Any]:
    optimizer = torch.optim.SGD(model.parameters(), RATE)
    return optimizer, torch.optim.lr_scheduler.LambdaLR(optimizer, lambda step: 1 - step / STEPS)


def train_own_loop(model: Any) -> None:
    optimizer, scheduler = build_optimizer(model)
    plain = torch.utils.data.DataLoader(training, BATCH, shuffle=True)
    loader = weir.prepare(model, optimizer, plain, scheduler)

    def take_step(batch: Any) -> None:
        optimizer.zero_grad()
        model(**batch)["loss"].backward()
        optimizer.step()
        scheduler.step()

    if FORM == "epochs":
        for epoch in loader.epochs(EPOCHS):
            for batch in loader:
                take_step(batch)
            loader.report(val_loss=validate(model, optimizer, (epoch + 1) * STEPS // EPOCHS))
        return
    for step, batch in loader.steps(STEPS, every=30):
        take_step(batch)
        if (step + 1) % 30 == 0:
            loader.report(val_loss=validate(model, optimizer, step + 1))


def train_transformers(model: Any) -> None:
    import transformers

    import weir.hf

    class Validation(transformers.TrainerCallback):
        def on_evaluate(self, args: Any, state: Any, control: Any, **_: Any) -> None:
            validate(model, trainer.optimizer, state.global_step)

    arguments = transformers.TrainingArguments(
        "checkpoints",
        num_train_epochs=EPOCHS,
        per_device_train_batch_size=BATCH,
        per_device_eval_batch_size=len(held_out),
        max_grad_norm=100,
        eval_strategy="epoch",
        save_strategy="no",
        report_to=[],
        use_cpu=True,
        disable_tqdm=True,
    )
    trainer = transformers.Trainer(
        model,
        arguments,
        train_dataset=training,
        eval_dataset=held_out,
        optimizers=build_optimizer(model),
        callbacks=[Validation()],
    )
    weir.hf.prepare(trainer)
    trainer.train()


def train_lightning(model: Any) -> None:
    import lightning

    import weir.lightning

    class Module(lightning.LightningModule):
        def __init__(self) -> None:
            super().__init__()
            self.model = model

        def training_step(self, batch: Any) -> Any:
            return self.model(**batch)["loss"]

        def validation_step(self, batch: Any) -> None:
            loss = validate(self.model, trainer.optimizers[0], trainer.global_step)
            self.log("val_loss", loss, batch_size=len(held_out))

        def configure_optimizers(self) -> Any:
            optimizer, scheduler = build_optimizer(self)
            return [optimizer], [{"scheduler": scheduler, "interval": "step"}]

    trainer = lightning.Trainer(
        max_epochs=EPOCHS,
        accelerator="cpu",
        logger=False,
        enable_checkpointing=False,
        enable_progress_bar=False,
        num_sanity_val_steps=0,
    )
    weir.lightning.prepare(trainer)
    loader = torch.utils.data.DataLoader
    trainer.fit(Module(), loader(training, BATCH, shuffle=True), loader(held_out, len(held_out)))


def describe_run(model: Any, folder: str, sets: list[str]) -> None:
    record = weir.read(folder)
    output = Path(folder, "output") if os.environ["MACHINES"] == "ssh" else Path()
    rows = json.loads((output / "seen.json").read_text())
    print("validations:", [row["step"] for row in rows])
    print("rates:", [round(row["rate"], 6) for row in rows])
    print("loss-is-near-the-noise:", rows[-1]["loss"] < 1.5 * NOISE)
    whole = torch.nn.ModuleDict({"model": model}) if FORM == "lightning" else model
    best = min(row["loss"] for row in rows)
    for name, loss in (("final", rows[-1]["loss"]), ("best", best)):
        record.load_into(whole, name)
        print(f"{name}-model-was-validated:", abs(measure(model) - loss) < 1e-5)
    model.load_state_dict(torch.load(output / "best.pt"))
    print("own-checkpoint-is-the-best:", abs(measure(model) - best) < 1e-5)
    for key in (item.partition("=")[0] for item in sets):
        value = yaml.safe_load(Path(folder, "config.yaml").read_text())
        for part in key.split("."):
            value = value[part]
        print(f"{key}:", value)


torch.manual_seed(0)
regression = Model(16, 1)
if "--describe" in sys.argv:
    describe_run(regression, sys.argv[2], sys.argv[3:])
    sys.exit()
if FORM == "transformers":
    train_transformers(regression)
elif FORM == "lightning":
    train_lightning(regression)
else:
    train_own_loop(regression)
# A slow machine may miss validations, and simulated machines share the folder.
if len(seen) == (STEPS // 30 if FORM == "steps" else EPOCHS):
    Path("seen.json").write_text(json.dumps(seen))
