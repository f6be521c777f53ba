"""A script whose length is in the file `lengths`. With the argument `failure`, step 7 fails."""

import sys
import traceback
from pathlib import Path

import torch

import weir


def main(failure):
    model = torch.nn.Linear(4, 1)
    optimizer = torch.optim.AdamW(model.parameters(), 0.1)
    scheduler = torch.optim.lr_scheduler.StepLR(optimizer, 5)
    run.attach(model, optimizer, keep=None if failure else [scheduler])
    while scheduler.last_epoch < int(Path("lengths").read_text().split()[run.client]):
        if failure and scheduler.last_epoch == 7:
            raise MemoryError("batch 7")
        optimizer.zero_grad()
        (model(torch.ones(2, 4)) - 1).square().mean().backward()
        optimizer.step()
        scheduler.step()
        run.step()
    run.finish()
    torch.save(model.state_dict(), run.folder / "model.pt")


run = weir.join()
failure = run.args.get("failure")
try:
    main(failure)
except MemoryError:
    if failure == "raises":
        raise
    traceback.print_exc()
    if failure == "wrapper":  # as Hydra's
        sys.exit(1)
    raise SystemExit(1) from None
