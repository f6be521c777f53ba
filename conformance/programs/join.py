"""A script with its own loop."""

from __future__ import annotations

import itertools

import torch

import weir
from conformance import data
from conformance.models.networks import Gan
from conformance.models.with_torch import StepCounter, TorchLearner


def main() -> None:
    """Trains until the run is over, and saves the model."""
    run = weir.join()
    learner = TorchLearner(run.args["model"], run.args["habit"])
    samples = learner.client_data(run.client)
    optimizers, scaler = learner.make_optimizers(), learner.make_scaler()
    steps = StepCounter(optimizers[-1])
    run.attach(
        learner.model,
        optimizers[0],
        samples=data.SIZES[run.client],
        evaluate=lambda: {"loss": learner.measure()},
    )
    for position in itertools.count():
        if run.over:
            break
        if steps.count % data.STEPS == 0:
            learner.apply_habit(steps.round, optimizers)
        batch = data.batch_at(samples, position)
        if isinstance(learner.model, Gan):
            x, y = map(torch.from_numpy, batch)
            run.log(learner.model.train_step(x, y, optimizers, torch.Tensor.backward), len(y))
        else:
            run.log(learner.backward(batch, optimizers[0], scaler), data.BATCH_SIZE)
            scaler.step(optimizers[0])
            scaler.update()
    torch.save(learner.model.state_dict(), f"site-{run.client}.pt")


if __name__ == "__main__":
    main()
