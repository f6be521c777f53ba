"""The scripts of conformance/scripts.py. A wrapper catches their exceptions, as Hydra's does."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import sys
import traceback
from pathlib import Path
from typing import Any

import safetensors.torch
import torch
import transformers
from torch.optim.optimizer import register_optimizer_step_post_hook
from torch.optim.swa_utils import AveragedModel, get_ema_multi_avg_fn
from torch.utils.data import DataLoader

import weir
from conformance import scripts
from conformance.models.with_bert import make_model, make_texts, measure_loss
from conformance.scripts import LEARNING_RATE, OWN_STEPS

BATCH_SIZE = 4


class Steps:
    """Counts a site's steps, notes the rate of each, and causes the cell's faults."""

    def __init__(self, run: weir.Joined) -> None:
        self._run, self._notes, self.count = run, Path(run.args["notes"]), 0
        register_optimizer_step_post_hook(self._note_step)

    def _note_step(self, optimizer: Any, *_: Any) -> None:
        if type(optimizer) is not torch.optim.AdamW:
            return
        note = {"step": self.count, "lr": optimizer.param_groups[0]["lr"]}
        with (self._notes / f"steps-{self._run.client}").open("a") as file:
            file.write(json.dumps(note | {"progress": self._progress}) + "\n")
        self.count += 1

    def begin(self) -> None:
        """Runs before each step."""
        self._progress = self._run.progress
        if not self._run.args["faults"]:
            return
        if self._run.args["kind"] == "ema" and self._is_due(scripts.ERROR_STEP, "error"):
            raise ValueError(scripts.ERROR_TEXT)
        if self._is_due(scripts.KILL_STEP, "killed"):
            os.kill(os.getpid(), signal.SIGKILL)
        if self._is_due(scripts.INTERRUPT_STEP, scripts.INTERRUPT_FILE):
            signal.pause()

    def _is_due(self, step: int, marker: str) -> bool:
        if (self._run.client, self.count) != (1, step) or (self._notes / marker).exists():
            return False
        (self._notes / marker).touch()
        return True

    def state_dict(self) -> dict[str, int]:
        return {"count": self.count}

    def load_state_dict(self, state: dict[str, int]) -> None:
        self.count = state["count"]


def find_checkpoint(folder: Path) -> str | None:
    """Returns the newest checkpoint that no kill has cut short."""
    steps = []
    for path in folder.glob("checkpoint-*/trainer_state.json"):
        with contextlib.suppress(ValueError):
            steps.append(json.loads(path.read_text())["global_step"])
    return str(folder / f"checkpoint-{max(steps)}") if steps else None


def train_with_transformers(run: weir.Joined, steps: Steps) -> None:
    """Trains with TRL's trainers, or with the plain one."""
    import weir.hf

    kind, model = run.args["kind"], make_model()
    if kind == "ema":  # resume_from_checkpoint replaces the round's seed
        for module in model.modules():
            if isinstance(module, torch.nn.Dropout):
                module.p = 0.0
    ema = AveragedModel(model, multi_avg_fn=get_ema_multi_avg_fn(0.8))

    class Hooks(transformers.TrainerCallback):
        def on_step_begin(self, *_: Any, **__: Any) -> None:
            steps.begin()

        def on_optimizer_step(self, *_: Any, **__: Any) -> None:
            ema.update_parameters(model)

    follows = kind == "budget-hf"
    callbacks = [Hooks(), weir.hf.Callback(run, keep=[steps, ema], follow_budget=follows)]
    arguments: dict[str, Any] = {
        "output_dir": run.folder,
        # The epochs are the harder case of a budget: an epoch has four steps.
        **({"num_train_epochs": OWN_STEPS // 4} if follows else {"max_steps": OWN_STEPS}),
        "learning_rate": LEARNING_RATE,
        "lr_scheduler_type": "cosine",
        "warmup_steps": scripts.WARM_UP_STEPS,
        "per_device_train_batch_size": BATCH_SIZE,
        "save_steps": 2 if kind == "ema" else 1000,
        "save_total_limit": 2,
        "report_to": [],
        "disable_tqdm": True,
        "use_cpu": True,
    }
    if kind in ("sft", "dpo"):
        from conformance.models.with_trl import make_trl_trainer

        trainer = make_trl_trainer(kind, run.client, arguments, callbacks=callbacks)
    else:
        trainer = transformers.Trainer(
            model,
            transformers.TrainingArguments(**arguments),
            train_dataset=make_texts(run.client, 4 * BATCH_SIZE),
            eval_dataset=make_texts(9, 8),
            callbacks=callbacks,
        )
    trainer.train(resume_from_checkpoint=find_checkpoint(run.folder) if kind == "ema" else None)
    safetensors.torch.save_model(ema, str(run.folder / "ema.safetensors"))
    trainer.save_model()


def train_with_lightning(run: weir.Joined, steps: Steps) -> None:
    """Trains with a `lightning.Trainer`."""
    import lightning

    import weir.lightning

    class Module(lightning.LightningModule):
        def __init__(self) -> None:
            super().__init__()
            self.network = make_model()

        def configure_optimizers(self) -> Any:
            optimizer = torch.optim.AdamW(self.parameters(), LEARNING_RATE)
            scheduler = torch.optim.lr_scheduler.LambdaLR(optimizer, scripts.scale_rate)
            return [optimizer], [{"scheduler": scheduler, "interval": "step"}]

        def training_step(self, batch: Any) -> Any:
            steps.begin()
            return self.network(**batch).loss

        def validation_step(self, batch: Any) -> None:
            self.log("loss", self.network(**batch).loss, batch_size=len(batch["labels"]))

    trainer = lightning.Trainer(
        max_epochs=OWN_STEPS // 4,
        accelerator="cpu",
        logger=False,
        enable_checkpointing=False,
        enable_progress_bar=False,
        enable_model_summary=False,
        callbacks=[weir.lightning.Callback(run, keep=[steps], follow_budget=True)],
    )
    module, texts = Module(), (make_texts(run.client, 4 * BATCH_SIZE), make_texts(9, 8))
    trainer.fit(module, *(DataLoader(rows, BATCH_SIZE) for rows in texts))
    module.network.save_pretrained(run.folder)


def train_with_loop(run: weir.Joined, steps: Steps) -> None:
    """Trains with a loop of its own."""
    model = make_model()
    optimizer = torch.optim.AdamW(model.parameters(), LEARNING_RATE)
    scheduler = torch.optim.lr_scheduler.LambdaLR(optimizer, scripts.scale_rate)
    batches = weir.Cycle(DataLoader(make_texts(run.client, 4 * BATCH_SIZE), BATCH_SIZE))
    run.attach(
        model,
        optimizer,
        evaluate=lambda: {"loss": measure_loss(model, make_texts(9, 8))},
        keep=[steps, scheduler, batches],
        follow_budget={scheduler: OWN_STEPS},
    )
    while not run.over:
        steps.begin()
        run.log(loss := model(**next(batches)).loss, BATCH_SIZE)
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        scheduler.step()
        run.step()
    model.save_pretrained(run.folder)


def main() -> None:
    """Trains with the cell's script."""
    run = weir.join()
    train = {"budget-join": train_with_loop, "budget-lightning": train_with_lightning}
    try:
        train.get(run.args["kind"], train_with_transformers)(run, Steps(run))
    except Exception:
        traceback.print_exc()
        sys.exit(1)


if __name__ == "__main__":
    main()
