"""A trainer whose step comes from the module loader, which sweep.sh writes."""

import numpy as np
from loader import find_step

import weir


class Trainer(weir.Trainer):
    metrics = {"x": "up"}

    def setup(self, run):
        self.seed = run.seed

    def samples(self, client):
        return 10

    def start(self):
        return {"x": np.zeros(4, np.float32)}

    def work(self, client, model, round):
        return {"x": model["x"] + find_step(self.seed)}, weir.Report(loss=1.0, samples=10)

    def evaluate(self, model):
        return {"x": float(model["x"][0])}


if __name__ == "__main__":
    weir.serve(Trainer)
