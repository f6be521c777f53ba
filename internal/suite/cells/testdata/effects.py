"""Least squares through each of weir's Python APIs: python -m effects API.

The programs are ordinary ones: each reads some keys of `local`, and ignores the others.
"""

import sys
import tempfile

import numpy as np
import torch
from torch.utils.data import DataLoader

import weir

STEPS = 2  # of a script's round, unless the config has local.steps


def make_data(client):
    """Returns unequal amounts of data. Client 3 has the least, and by far the largest loss."""
    random = np.random.default_rng(client)
    x = random.normal(size=((90, 70, 50, 40, 60)[client], 40))  # the fifth arrives late
    noise = (0.1, 0.2, 0.3, 10, 0.2)[client] * random.normal(size=len(x))
    return x.astype("float32"), (x[:, client] + noise).astype("float32")


class Squares(weir.Trainer):
    def start(self):
        return {"w": np.full(40, 0.1, "float32")}

    def samples(self, client):
        return len(make_data(client)[1])

    def work(self, client, model, round):
        (x, y), w, errors = make_data(client.id), model["w"], []
        for batch in round.batches(len(y)):
            errors.append(x[batch] @ w - y[batch])
            w = w - round.local["lr"] * x[batch].T @ errors[-1] / len(batch)
        losses = np.concatenate(errors) ** 2
        return {"w": w}, weir.Report(losses.mean(), len(losses), len(errors), ess=len(losses) / 2)

    def evaluate(self, model):
        errors = np.concatenate([x @ model["w"] - y for x, y in map(make_data, range(4))])
        return {"loss": float(np.mean(errors**2))}


class Model(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.w = torch.nn.Parameter(torch.full((40,), 0.1))

    def forward(self, x, labels):
        return {"loss": ((x @ self.w - labels) ** 2).mean()}


def train_script(api):
    run = weir.join()
    data = [{"x": x, "labels": y} for x, y in zip(*make_data(run.client), strict=True)]
    model, options = Model(), {"every": None if run.local["steps"] else STEPS}
    optimizer = torch.optim.SGD(model.parameters(), lr=run.local["lr"])
    if api == "join":
        run.attach(model, optimizer, samples=len(data), **options)
        for batch in weir.Cycle(DataLoader(data, 20)):
            loss = model(**batch)["loss"]
            run.log(loss, len(batch["x"]))
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
            if run.over:
                break
    elif api == "lightning":
        train_with_lightning(run, model, optimizer, data, options)
    else:
        train_with_transformers(run, model, optimizer, data, options)


def train_with_lightning(run, model, optimizer, data, options):
    import lightning

    from weir.lightning import Callback

    class Module(lightning.LightningModule):
        def training_step(self, batch):
            return self.model(**batch)

        def configure_optimizers(self):
            return optimizer

    module = Module()
    module.model = model
    lightning.Trainer(
        max_epochs=-1,
        callbacks=[Callback(run, **options)],
        logger=False,
        enable_checkpointing=False,
        enable_progress_bar=False,
        enable_model_summary=False,
    ).fit(module, DataLoader(data, 20))


def train_with_transformers(run, model, optimizer, data, options):
    import transformers

    from weir.hf import Callback

    arguments = transformers.TrainingArguments(
        tempfile.gettempdir(),
        max_steps=10**6,
        per_device_train_batch_size=20,
        lr_scheduler_type="constant",
        save_strategy="no",
        report_to=[],
        disable_tqdm=True,
        use_cpu=True,
    )
    transformers.Trainer(
        model,
        arguments,
        train_dataset=data,
        optimizers=(optimizer, None),
        callbacks=[Callback(run, **options)],
    ).train()


if __name__ == "__main__":
    if sys.argv[1] == "trainer":
        weir.serve(Squares)
    else:
        train_script(sys.argv[1])
