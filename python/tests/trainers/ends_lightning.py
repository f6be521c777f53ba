"""A Lightning script that trains in two stages, and has its own validation."""

import lightning
import torch
from torch.utils.data import DataLoader

VALIDATION = torch.randn(10, 3, generator=torch.Generator().manual_seed(9))


class Regression(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        torch.manual_seed(0)
        self.layer = torch.nn.Linear(3, 1)

    def compute_errors(self, x):
        return self.layer(x)[:, 0] - x.sum(1)

    def training_step(self, x):
        return self.compute_errors(x).square().mean()

    def validation_step(self, x):
        self.log("val/mae", self.compute_errors(x).abs().mean())

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.1)


if __name__ == "__main__":
    import weir.lightning

    run = weir.join()
    trainer = lightning.Trainer(
        max_epochs=1,
        accelerator="cpu",
        logger=False,
        callbacks=[
            lightning.pytorch.callbacks.ModelCheckpoint(f"site-{run.client}", "last"),
            weir.lightning.Callback(run),
        ],
    )
    data = torch.randn(10 + 8 * run.client, 3)
    model = Regression()
    trainer.fit(model, DataLoader(data, 2), DataLoader(VALIDATION, 4))
    trainer.fit_loop.max_epochs = 2
    trainer.fit(model, DataLoader(data, 2), DataLoader(VALIDATION, 4))
