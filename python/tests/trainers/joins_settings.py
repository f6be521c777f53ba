"""Joins a run with the trainer and the setting that `problem.args` names. Every loss is 8."""

import torch

import weir

RATE = 1e-12  # too small to change a loss; with 0, the run would fail as untrained

run = weir.join()
setting = run.args["setting"]
data = torch.full((900 if run.client == 0 else 100, 2), 2.0)


class Distance(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.x = torch.nn.Parameter(torch.zeros(2))

    def forward(self, target):
        if setting == "hf finds its batch size" and len(target) == 4:
            raise RuntimeError("CUDA out of memory.")
        return {"loss": (self.x - target).square().sum(1).mean()}


def train_with_transformers():
    import transformers

    import weir.hf

    class Own(transformers.Trainer):
        def compute_loss(self, model, inputs, *args, **kwargs):
            return model(**inputs)["loss"]

    arguments = transformers.TrainingArguments(
        max_steps=1000,
        learning_rate=RATE,
        per_device_train_batch_size=4,
        auto_find_batch_size=setting == "hf finds its batch size",
        save_strategy="no",
        report_to=[],
        use_cpu=True,
        gradient_accumulation_steps=4 if setting == "hf accumulates" else 1,
        logging_steps=1 if setting == "hf logs every step" else 500,
    )
    (Own if setting == "hf own loss" else transformers.Trainer)(
        Distance(),
        arguments,
        train_dataset=[{"target": row} for row in data],
        callbacks=[weir.hf.Callback(run)],
    ).train()


def train_with_lightning():
    import lightning
    from lightning.pytorch.plugins import MixedPrecision

    import weir.lightning

    class Model(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.inner = Distance()
            self.automatic_optimization = setting != "lightning by hand"

        def training_step(self, batch, _):
            loss = self.inner(batch)["loss"]
            if not self.automatic_optimization:
                self.optimizers().zero_grad()
                self.manual_backward(loss)
                self.optimizers().step()
            return loss

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), lr=RATE)

    class Pair(lightning.LightningModule):
        """Makes the second optimiser's graph before the first one's step, as a GAN does."""

        def __init__(self):
            super().__init__()
            self.a, self.b = (torch.nn.Parameter(torch.zeros(())) for _ in range(2))
            self.automatic_optimization = False

        def training_step(self, batch, _):
            losses = [8 * (self.a + 1).square(), 8 * (self.b + 1).square()]
            for optimizer, loss in zip(self.optimizers(), losses, strict=True):
                self.manual_backward(loss)
                optimizer.step()

        def configure_optimizers(self):
            return [torch.optim.SGD([p], lr=RATE) for p in (self.a, self.b)]

    model = Pair() if setting == "lightning with two optimisers" else Model()
    mixed = MixedPrecision("16-mixed", "cpu", torch.amp.GradScaler("cpu"))
    lightning.Trainer(
        max_steps=1000,
        accelerator="cpu",
        logger=False,
        enable_checkpointing=False,
        enable_progress_bar=False,
        accumulate_grad_batches=4 if setting == "lightning accumulates" else 1,
        plugins=[mixed] if setting == "lightning in mixed precision" else [],
        callbacks=[weir.lightning.Callback(run)],
    ).fit(model, torch.utils.data.DataLoader(data, 4))


train_with_transformers() if setting.startswith("hf") else train_with_lightning()
