"""One problem through each API, in the words of the oldest libraries. Client i pulls x to i."""

import functools

import torch

import weir

run = weir.join()
RATE = 0.1
TRAINING = [{"labels": torch.full((2,), float(run.client))}] * 400
VALIDATION = [{"labels": torch.full((2,), 0.5)}] * 4


class Model(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.x = torch.nn.Parameter(torch.full((2,), -1.0))

    def forward(self, labels):
        return {"loss": (self.x - labels).square().sum(-1).mean()}


def train_in_loop():
    model = Model()
    optimizer = torch.optim.SGD(model.parameters(), RATE)
    scheduler = torch.optim.lr_scheduler.LambdaLR(optimizer, lambda _: 1)
    labels = VALIDATION[0]["labels"]
    trace = functools.cache(lambda: torch.jit.trace(model, labels, strict=False))
    run.attach(model, optimizer, evaluate=lambda: trace()(labels), keep=[scheduler])
    while not run.over:
        optimizer.zero_grad()
        model(**TRAINING[0])["loss"].backward()
        optimizer.step()
        scheduler.step()
        run.step()
    torch.save(model.state_dict(), f"own-{run.client}.pt")


def train_with_transformers():
    import transformers

    import weir.hf

    model = Model()
    arguments = transformers.TrainingArguments(
        f"output-{run.client}",
        lr_scheduler_type="constant",
        max_grad_norm=0,
        save_steps=8,
        report_to=[],
        no_cuda=True,
    )
    transformers.Trainer(
        model,
        arguments,
        train_dataset=TRAINING,
        eval_dataset=VALIDATION,
        optimizers=(torch.optim.SGD(model.parameters(), RATE), None),
        callbacks=[weir.hf.Callback(run)],
    ).train()
    torch.save(model.state_dict(), f"own-{run.client}.pt")


def train_with_lightning():
    import pytorch_lightning as lightning

    import weir.lightning

    class Module(Model, lightning.LightningModule):
        def training_step(self, batch, _):
            return self(**batch)["loss"]

        def validation_step(self, batch, _):
            self.log("loss", self(**batch)["loss"])

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), RATE)

    model = Module()
    trainer = lightning.Trainer(
        max_epochs=1,
        accelerator="cpu",
        logger=False,
        default_root_dir=f"output-{run.client}",
        callbacks=[weir.lightning.Callback(run)],
    )
    trainer.fit(model, *(torch.utils.data.DataLoader(data, 4) for data in (TRAINING, VALIDATION)))
    torch.save(model.state_dict(), f"own-{run.client}.pt")


APIS = {"loop": train_in_loop, "hf": train_with_transformers, "lightning": train_with_lightning}
APIS[run.args["api"]]()
