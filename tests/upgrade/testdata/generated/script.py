"""A script with its own loop, which exits and continues as the environment says."""

import json
import os
import signal
import sys
from pathlib import Path

import torch

import weir

EXIT, RESUME, EVALUATION = (os.environ.get(name) for name in ("EXIT", "RESUME", "EVALUATION"))
STEPS = int(os.environ["STEPS"])


class Position:
    step = 0

    def state_dict(self):
        return {"step": self.step}

    def load_state_dict(self, state):
        self.step = state["step"]


def leave():
    if EXIT == "status":
        sys.exit(75)
    elif EXIT == "exception":
        raise RuntimeError("the process has served its time")
    elif EXIT == "out-of-memory":
        raise MemoryError
    elif EXIT == "wrapper":
        try:
            raise RuntimeError("the process has served its time")
        except RuntimeError:
            sys.exit(1)
    elif EXIT == "killed":
        os.kill(os.getpid(), signal.SIGKILL)
    elif EXIT == "signal-handler":
        signal.signal(signal.SIGTERM, lambda *_: sys.exit())
        signal.raise_signal(signal.SIGTERM)


def measure_loss(module):
    return (module(torch.ones(4)) - 3).square().sum()


def evaluate():
    is_traced = EVALUATION == "traced"
    return {
        "loss": float(measure_loss(torch.jit.trace(model, torch.ones(4)) if is_traced else model))
    }


run = weir.join()
torch.manual_seed(0)
model = torch.nn.Linear(4, 1)
optimizer = torch.optim.SGD(
    model.parameters(), 0.01, momentum=0 if RESUME == "own-counter" else 0.5
)
position = Position()
if RESUME == "own-checkpoint" and os.path.exists("own.pt"):
    checkpoint = torch.load("own.pt")
    optimizer.load_state_dict(checkpoint["optimizer"])
    position.step = checkpoint["step"]
elif RESUME == "own-counter" and os.path.exists("step"):
    position.step = int(Path("step").read_text())
run.attach(model, optimizer, evaluate=evaluate, keep=[position] if RESUME == "keep" else None)

while position.step < STEPS and (EXIT == "returns" or not run.over):
    optimizer.zero_grad()
    measure_loss(model).backward()
    optimizer.step()
    position.step += 1
    run.step()
    # With keep, a round is repeated, and must then succeed.
    marker = Path(f"left-at-{position.step}")
    if position.step % 5 == 0 and not (RESUME == "keep" and marker.exists()):
        marker.touch()
        torch.save({"step": position.step, "optimizer": optimizer.state_dict()}, "own.pt")
        Path("step").write_text(str(position.step))
        leave()
if EXIT != "returns":
    run.finish()
Path("own-model.json").write_text(json.dumps(model.weight.tolist()))
