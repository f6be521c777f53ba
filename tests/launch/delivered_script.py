"""The script of delivery.py: an ordinary loop, in which the faults of a plan happen."""

import json
import os
import resource
import signal
import sys
import time
from pathlib import Path

import torch
from torch.utils.data import DataLoader

import weir

LAB, MACHINE = Path(sys.argv[1]), os.environ["MACHINE"]
PLAN = json.loads((LAB / "plan.json").read_text())
MARKS = LAB / "marks"
MAX_WAIT_SECONDS = 20


def wait_for(mark: Path) -> None:
    deadline = time.monotonic() + MAX_WAIT_SECONDS
    while not mark.exists() and time.monotonic() < deadline:
        time.sleep(0.05)


def reach(point: str) -> None:
    """Lets the faults happen that the plan has for this machine at this point."""
    for i, fault in enumerate(PLAN["faults"]):
        if fault["host"] != MACHINE:
            continue
        action, mark = fault["action"], MARKS / f"fault-{i}"
        if mark.exists():
            if action == "fail" and point != "loading":
                raise RuntimeError("this machine is broken")
            if fault["is_late"] and point == "loading":
                wait_for(MARKS / "loop-ended")
        elif fault["point"] == point:
            mark.touch()
            act(action, MARKS / f"done-{i}")


def act(action: str, done: Path) -> None:
    if action == "kill":
        os.kill(os.getpid(), signal.SIGKILL)
    elif action == "fail":
        raise RuntimeError("this machine is broken")
    elif action == "delay":
        time.sleep(2)
    elif action == "fill_disk":  # a write then fails after its first bytes
        resource.setrlimit(resource.RLIMIT_FSIZE, (3000, 3000))
    else:  # delivery.py does the rest
        wait_for(done)


def save(path: str, loss: float, point: str) -> None:
    with open(path, "wb") as file:
        reach(point)  # the old file is gone, and the new one is not there yet
        torch.save({"model": model.state_dict(), "loss": loss, "pad": torch.zeros(9000)}, file)


reach("loading")
torch.manual_seed(0)
model = torch.nn.Linear(1, 1, bias=False)
torch.nn.init.zeros_(model.weight)
if PLAN["is_large"]:
    model.unused = torch.nn.Parameter(torch.zeros(300_000))
optimizer = torch.optim.SGD(model.parameters(), 0.01 / 3)
best: float = float("inf")
history: list[int] = []
keep = ["best", "history"] if PLAN["keeps"] else []
loader = weir.prepare(model, optimizer, DataLoader(torch.ones(36, 1), shuffle=True), keep=keep)
for epoch in loader.epochs(PLAN["epochs"]):
    for inputs in loader:
        reach(f"step {epoch}")
        optimizer.zero_grad()
        (-model(inputs).sum()).backward()
        optimizer.step()
    reach(f"validation {epoch}")
    (MARKS / f"validated {epoch} {model.weight.item()}").touch()
    loss = abs(model.weight.item() - PLAN["best_weight"])  # the weight grows with every step
    loader.report(val_loss=loss)
    history = [*history, epoch]
    if loss < best:
        best = loss
        save("best.pt", loss, f"saving {epoch}")
(MARKS / "loop-ended").touch()
reach("after the loop")
os.makedirs("../results", exist_ok=True)
save("../results/final.pt", loss, "final save")
Path("latest.pt").unlink(missing_ok=True)
Path("latest.pt").symlink_to(os.path.abspath("../results/final.pt"))
reach("exit")
if history == list(range(PLAN["epochs"])):
    (MARKS / "whole").touch()
