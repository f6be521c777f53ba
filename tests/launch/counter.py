"""The trainer of contract.py. It notes each round in a file of its own."""

import os
import time
from typing import Any

import numpy as np

import weir

CODE = "original"


class Counter(weir.Trainer):
    metrics = {"x": "up"}

    def start(self) -> dict[str, Any]:
        return {"x": np.zeros(2, np.float32)}

    def evaluate(self, model: dict[str, Any]) -> dict[str, float]:
        return {"x": float(model["x"][0])}

    def work(self, client: Any, model: dict[str, Any], round: Any) -> Any:
        time.sleep(0.4)
        if CODE != "corrected" and os.path.exists("bad-input"):
            raise ValueError("bad input")
        rounds = client.state["rounds"] = client.state.get("rounds", 0) + 1
        origin = f"{CODE}/{os.environ.get('NOTE')}/{len(os.environ.get('HUB_TOKEN', ''))}"
        rate = f"{round.version} {round.local['lr']}"
        with open(f"rounds-{client.id}.txt", "a") as journal:
            journal.write(f"{time.time()} {client.id} {rounds} {rate} {origin}\n")
        return {"x": model["x"] + 1}, weir.TrainResult(1.0, samples=1)


weir.serve(Counter)
