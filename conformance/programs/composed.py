"""The scripts of conformance/composed.py: python -m conformance.programs.composed CELL NOTES.

Each also runs alone. It writes what it does into NOTES, a line for each step and validation.
"""

from __future__ import annotations

import contextlib
import json
import os
import random
import signal
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import torch
from torch.optim import lr_scheduler as lr
from torch.utils.data import DataLoader, DistributedSampler

import weir
from conformance.composed import (
    BATCH_SIZE,
    EPOCH_BATCHES,
    EPOCHS,
    SAMPLES,
    STOP_EPOCH,
    VALIDATION_STEPS,
    ComposedCell,
)
from conformance.scripts import INTERRUPT_FILE

RATE, WARM_UP_STEPS = 0.02, 5
_FIRST_SCALE = 2.0**126  # the first gradients overflow, so GradScaler skips steps


class Network(torch.nn.Module):
    """A small regression whose batches name their samples."""

    def __init__(self) -> None:
        super().__init__()
        self.layers = torch.nn.Sequential(
            torch.nn.Linear(4, 8), torch.nn.Tanh(), torch.nn.Linear(8, 1)
        )

    def forward(self, x: Any, labels: Any, ids: Any) -> dict[str, Any]:
        predicted = self.layers(x.to(self.layers[0].weight.dtype))[:, 0].float()
        return {"loss": (predicted - labels).square().mean()}


class WarmUpThen(lr.LRScheduler):
    """A script's own scheduler, which steps an inner one."""

    def __init__(self, optimizer: Any, after: Any) -> None:
        self.after = after
        super().__init__(optimizer)

    def get_lr(self) -> list[Any]:
        return [RATE * (self.last_epoch + 1) / WARM_UP_STEPS]

    def step(self, *_: Any) -> None:
        if self.last_epoch + 1 < WARM_UP_STEPS:
            super().step()
        else:
            self.last_epoch += 1
            self.after.step()

    def state_dict(self) -> dict[str, Any]:
        return {**super().state_dict(), "after": self.after.state_dict()}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        self.after.load_state_dict(state["after"])
        super().load_state_dict(state | {"after": self.after})


class OwnRandomSampler:
    """Shuffles with a generator that weir cannot know."""

    def __init__(self) -> None:
        self._random = random.Random(0)

    def __iter__(self) -> Iterator[int]:
        return iter(self._random.sample(range(SAMPLES), SAMPLES))

    def __len__(self) -> int:
        return SAMPLES


class Script:
    """The parts of a cell's script, its notes and its faults. It is kept across restarts."""

    def __init__(self, cell: ComposedCell, notes: Path) -> None:
        self.cell, self._notes, self.steps = cell, notes, 0
        folder = os.environ.get("WEIR_FOLDER")
        self._site = Path(folder).name.partition(".")[0] if folder else "alone"
        self._ids: list[int] = []
        self.read_epoch: Any = lambda: None
        self.read_progress: Any = lambda: None
        self.device = torch.device("cpu")
        if cell.device == "second":
            sys.path.append(str(Path(__file__).parents[2] / "python/tests/trainers"))
            self.device = __import__("second_device").DEVICE
        torch.manual_seed(0)
        x = torch.randn(SAMPLES + 16, 4)
        rows = [{"x": row, "labels": row[0] - row[1], "ids": i} for i, row in enumerate(x)]
        self.rows, self.held_out = rows[:SAMPLES], rows[SAMPLES:]
        self.model = Network().to(self.device, torch.bfloat16 if cell.device == "second" else None)
        self.model.register_forward_pre_hook(self._note_batch, with_kwargs=True)
        self.optimizer = torch.optim.AdamW(self.model.parameters(), RATE)
        self.optimizer.register_step_post_hook(self._note_step)
        self.scaler = torch.amp.GradScaler(
            "cpu", _FIRST_SCALE, backoff_factor=2.0**-40, enabled=cell.device == "scaler"
        )
        self.length = EPOCHS * cell.epoch_steps
        self.by_step, self.by_epoch = self._make_schedulers()

    def _make_schedulers(self) -> tuple[list[Any], list[Any]]:
        optimizer, kind = self.optimizer, self.cell.schedule
        if kind == "one-cycle":
            return [lr.OneCycleLR(optimizer, RATE, self.length)], []
        if kind == "wrapped":
            return [WarmUpThen(optimizer, lr.CosineAnnealingLR(optimizer, self.length))], []
        warm_up = lr.LinearLR(optimizer, 0.01, total_iters=WARM_UP_STEPS)
        if kind == "by-epoch":
            return [warm_up], [lr.CosineAnnealingLR(optimizer, EPOCHS)]
        if kind == "plateau":  # no loss is good enough, so each validation after the first counts
            plateau = lr.ReduceLROnPlateau(optimizer, factor=0.5, patience=0, threshold=0.9999)
            return [warm_up], [plateau]
        pair = [warm_up, lr.CosineAnnealingLR(optimizer, self.length)]
        return pair[::-1] if kind == "reversed" else pair, []

    def make_loader(self) -> Any:
        """Returns the training data."""
        options: dict[str, Any] = {
            "shuffle": {"shuffle": True},
            "generator": {"shuffle": True, "generator": torch.Generator().manual_seed(1)},
            "sampler": {"sampler": DistributedSampler(self.rows, 1, 0)},
            "persistent": {"shuffle": True, "num_workers": 1, "persistent_workers": True},
            "own-random": {"sampler": OwnRandomSampler()},
        }[self.cell.loader]
        return DataLoader(self.rows, BATCH_SIZE, **options)

    def compute_loss(self, batch: Any) -> Any:
        """Returns the loss of a batch that may be on the CPU."""
        return self.model(**{name: x.to(self.device) for name, x in batch.items()})["loss"]

    def take_step(self) -> None:
        """Ends an iteration of a plain loop."""
        self.scaler.step(self.optimizer)
        self.scaler.update()
        self.optimizer.zero_grad()
        for scheduler in self.by_step:
            scheduler.step()

    def validate(self, epoch: int) -> float:
        """Notes the model that the script validates, and returns its loss."""
        with torch.no_grad():
            loss = float(self.compute_loss(torch.utils.data.default_collate(self.held_out)))
        self.note(validated=epoch, weights=self.list_weights(), loss=loss)
        if epoch == 1 and self._is_due("kill-validation"):
            os.kill(os.getpid(), signal.SIGKILL)
        return loss

    def list_weights(self) -> list[float]:
        """Returns the model's values."""
        return [x for p in self.model.parameters() for x in p.detach().cpu().flatten().tolist()]

    def note(self, **fields: Any) -> None:
        """Adds a line to the site's notes."""
        with (self._notes / f"notes-{self._site}").open("a") as file:
            file.write(json.dumps(fields) + "\n")

    def _note_batch(self, _: Any, __: Any, batch: Any) -> None:
        if not torch.is_grad_enabled():
            return
        self._ids += batch["ids"].cpu().tolist()
        self._progress = self.read_progress()
        if self.cell.schedule == "by-hand":
            self.optimizer.param_groups[0]["lr"] = RATE / (self.steps + 2)
        # In the second epoch of a site that takes all steps, and later in a slower one.
        if self.steps == self.cell.epoch_steps + 3 if self.cell.sites == "one" else self.steps == 5:
            if self._is_due("kill") or self._is_due("overlap"):
                os.kill(os.getpid(), signal.SIGKILL)
            if self._is_due("pause", INTERRUPT_FILE):
                signal.pause()

    def _note_step(self, *_: Any) -> None:
        group, ids, self._ids = self.optimizer.param_groups[0], self._ids, []
        if not group["params"]:  # weir has taken this step's effect away
            return
        counter = next((s.last_epoch for s in self.by_step), None)
        self.note(
            step=self.steps,
            lr=group["lr"],
            ids=ids,
            counter=counter,
            epoch=self.read_epoch(),
            progress=self._progress,
        )
        self.steps += 1

    def _is_due(self, fault: str, marker: str = "fault") -> bool:
        is_faulty_site = self._site == str(min(1, self.cell.site_count - 1))
        if self.cell.fault != fault or not is_faulty_site or (self._notes / marker).exists():
            return False
        (self._notes / marker).touch()
        return True

    def state_dict(self) -> dict[str, int]:
        return {"steps": self.steps}

    def load_state_dict(self, state: dict[str, int]) -> None:
        self.steps, self._ids = state["steps"], []


def join_with_loop(script: Script) -> None:
    """Follows the budget with a loop of its own."""
    run, batches = weir.join(standalone=True), weir.Cycle(script.make_loader())
    script.read_progress, accumulated = lambda: run.progress, int(script.cell.accumulation)
    lengths = dict.fromkeys(script.by_step, script.length) | dict.fromkeys(script.by_epoch, EPOCHS)
    keep = [script, batches, script.scaler]
    run.attach(script.model, script.optimizer, keep=keep, follow_budget=lengths)
    while not run.over:
        loss = script.compute_loss(next(batches))
        script.scaler.scale(loss / accumulated).backward()
        if batches.position % accumulated == 0 or batches.position == EPOCH_BATCHES:
            script.take_step()
            for scheduler in script.by_epoch if batches.position == EPOCH_BATCHES else ():
                scheduler.step()
            run.step()


def prepare_with_loop(script: Script) -> None:
    """Keeps its epochs, or counts steps."""
    plain, accumulated = script.make_loader(), int(script.cell.accumulation)
    schedulers = *script.by_step, *script.by_epoch
    keep = [script, script.scaler, "validations"]
    loader = weir.prepare(script.model, script.optimizer, plain, *schedulers, keep=keep)
    validations = 0

    def validate(epoch: int) -> bool:
        """Returns whether to stop."""
        loader.report(val_loss=(loss := script.validate(epoch)))
        for scheduler in script.by_epoch:
            scheduler.step(*[loss] * (script.cell.schedule == "plateau"))
        return script.cell.fault == "early-stop" and epoch == STOP_EPOCH

    if script.cell.api == "steps":
        for step, batch in loader.steps(script.length, every=VALIDATION_STEPS):
            script.read_epoch = lambda step=step: step // VALIDATION_STEPS
            script.scaler.scale(script.compute_loss(batch)).backward()
            script.take_step()
            if (step + 1) % VALIDATION_STEPS == 0:
                validations += 1
                if validate(step // VALIDATION_STEPS):
                    break
    for epoch in loader.epochs(EPOCHS) if script.cell.api == "loop" else ():
        script.read_epoch, batches = lambda epoch=epoch: epoch, 0
        if script.cell.loader == "sampler":
            loader.sampler.set_epoch(epoch)
        for batches, batch in enumerate(loader, 1):
            script.scaler.scale(script.compute_loss(batch) / accumulated).backward()
            if batches % accumulated == 0 or batches == len(loader):
                script.take_step()
        assert batches == len(loader), f"{batches} batches, but the length is {len(loader)}"
        validations += 1
        if validate(epoch):
            break
    script.note(validations=validations)


def train_with_transformers(script: Script) -> None:
    """Trains with a `transformers.Trainer`."""
    if script.cell.device == "second":
        os.environ["ACCELERATE_TORCH_DEVICE"] = str(script.device)
    import transformers

    import weir.hf

    cell, is_stopped = script.cell, script.cell.fault == "early-stop"

    class Hooks(transformers.TrainerCallback):
        def on_evaluate(self, _: Any, state: Any, *__: Any, **___: Any) -> None:
            script.validate(round(state.epoch) - 1)

    if cell.device == "second":  # the original also sets up other fields
        find_device = transformers.TrainingArguments.device.fget
        transformers.TrainingArguments.device = property(lambda a: find_device(a) and script.device)
    scheduler = (script.by_epoch or script.by_step)[0]
    if len(script.by_step) > 1:
        scheduler = lr.ChainedScheduler(script.by_step)
    if cell.schedule == "plateau":  # the trainer's only scheduler
        script.by_step, script.optimizer.param_groups[0]["lr"] = [], RATE
    arguments = transformers.TrainingArguments(
        "output",
        num_train_epochs=EPOCHS,
        per_device_train_batch_size=BATCH_SIZE,
        gradient_accumulation_steps=int(cell.accumulation),
        eval_strategy="epoch" if cell.is_prepared else "no",
        save_strategy="epoch" if is_stopped else "no",
        load_best_model_at_end=is_stopped,
        metric_for_best_model="loss",
        greater_is_better=is_stopped or None,  # the first model is then the best
        max_grad_norm=0,
        data_seed=1,
        dataloader_num_workers=int(cell.loader == "persistent"),
        dataloader_persistent_workers=cell.loader == "persistent",
        dataloader_pin_memory=False,
        remove_unused_columns=False,
        report_to=[],
        disable_tqdm=True,
    )
    callbacks: list[Any] = [Hooks(), *[transformers.EarlyStoppingCallback(STOP_EPOCH)] * is_stopped]
    if not cell.is_prepared:
        run = weir.join(standalone=True)
        script.read_progress = lambda: run.progress
        callbacks.append(weir.hf.Callback(run, keep=[script], follow_budget=True))
    trainer = transformers.Trainer(
        script.model,
        arguments,
        train_dataset=script.rows,
        eval_dataset=script.held_out if cell.is_prepared else None,
        optimizers=(script.optimizer, scheduler),
        callbacks=callbacks,
    )
    if cell.device == "scaler":
        trainer.accelerator.scaler = script.scaler
    if cell.is_prepared:
        weir.hf.prepare(trainer, keep=[script])
        script.read_epoch = lambda: trainer.state.global_step // cell.epoch_steps
    trainer.train()


def train_with_lightning(script: Script) -> None:
    """Trains with a `lightning.Trainer`."""
    import lightning.pytorch as pl

    import weir.lightning

    cell, is_stopped = script.cell, script.cell.fault == "early-stop"

    class Module(pl.LightningModule):
        def __init__(self) -> None:
            super().__init__()
            self.network = script.model

        def configure_optimizers(self) -> Any:
            by_step = [{"scheduler": s, "interval": "step"} for s in script.by_step]
            by_epoch = [{"scheduler": s, "monitor": "val_loss"} for s in script.by_epoch]
            return [script.optimizer], by_epoch + by_step

        def training_step(self, batch: Any) -> Any:
            limits = self.trainer.max_epochs, self.trainer.estimated_stepping_batches
            assert limits == (EPOCHS, script.length), f"the module reads the limits {limits}"
            return script.compute_loss(batch)

        def validation_step(self, _: Any) -> None:
            self.log("val_loss", script.validate(self.current_epoch), batch_size=1)

    class Accelerator(pl.accelerators.CPUAccelerator):
        def setup_device(self, _: Any) -> None:
            pass

    callbacks: list[Any] = []
    if is_stopped:  # the first model is the best
        callbacks += [pl.callbacks.EarlyStopping("val_loss", patience=STOP_EPOCH, mode="max")]
        callbacks += [pl.callbacks.ModelCheckpoint(monitor="val_loss", mode="max")]
    if not cell.is_prepared:
        run = weir.join(standalone=True)
        script.read_progress = lambda: run.progress
        callbacks.append(weir.lightning.Callback(run, keep=[script], follow_budget=True))
    scaling = pl.plugins.MixedPrecision("16-mixed", "cpu", script.scaler)
    scaling.forward_context = contextlib.nullcontext  # only its scaler is wanted
    trainer = pl.Trainer(
        max_epochs=EPOCHS,
        accumulate_grad_batches=int(cell.accumulation),
        strategy=pl.strategies.SingleDeviceStrategy(script.device, Accelerator()),
        plugins=[scaling] * (cell.device == "scaler"),
        logger=False,
        enable_checkpointing=is_stopped,
        enable_progress_bar=False,
        enable_model_summary=False,
        num_sanity_val_steps=0,
        callbacks=callbacks,
    )
    if cell.is_prepared:
        weir.lightning.prepare(trainer, keep=[script])
        script.read_epoch = lambda: trainer.current_epoch
    module = Module()
    trainer.fit(module, script.make_loader(), DataLoader([0]) if cell.is_prepared else None)
    if is_stopped:
        best = torch.load(trainer.checkpoint_callback.best_model_path, weights_only=False)
        module.load_state_dict(best["state_dict"])


def main() -> None:
    """Trains with the cell's script."""
    cell = ComposedCell.parse(sys.argv[1])
    assert cell is not None
    script = Script(cell, Path(sys.argv[2]))
    with_loop = prepare_with_loop if cell.is_prepared else join_with_loop
    {"hf": train_with_transformers, "lightning": train_with_lightning}.get(cell.api, with_loop)(
        script
    )
    script.note(ended=script.list_weights())


if __name__ == "__main__":
    main()
