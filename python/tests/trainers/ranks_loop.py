"""A script with its own loop, for any number of ranks. `problem.args.kind` is ddp, fsdp or zero."""

import os
import time

import ranks_task as task
import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

import weir

run = weir.join()
if "SLURM_PROCID" in os.environ and "RANK" not in os.environ:
    os.environ |= {"RANK": os.environ["SLURM_PROCID"], "WORLD_SIZE": os.environ["SLURM_NTASKS"]}
rank, ranks = int(os.environ.get("RANK", 0)), int(os.environ.get("WORLD_SIZE", 1))
is_sharded = ranks > 1 and run.args["kind"] == "fsdp"
device, backend = "cpu", "gloo"
if run.args.get("second_device"):
    import second_device

    device, backend = second_device.NAME, second_device.BACKEND
model = task.make_model().to(device)
if ranks > 1:
    dist.init_process_group(backend)
    if is_sharded:
        from torch.distributed.fsdp import fully_shard

        mesh = dist.init_device_mesh(device, (ranks,))
        fully_shard(model[0], mesh=mesh)
        fully_shard(model, mesh=mesh)
    elif run.args["kind"] in ("ddp", "zero"):
        model = DistributedDataParallel(model)
optimizer, scheduler = task.make_optimizer(model.parameters(), run.args["kind"] == "zero")
batches = weir.Cycle(task.make_loader(run.client, rank, ranks))
run.attach(model, optimizer, evaluate=lambda: task.evaluate(model), keep=[scheduler, batches])
while not run.over:
    if run.args["kind"] == "ddp":
        task.require_equal_ranks(model)
    batch = next(batches)
    task.record_step(run, scheduler.last_epoch, batch)
    if (rank, scheduler.last_epoch) == (1, run.args.get("raise")):
        raise KeyError("no luck")
    time.sleep(run.args.get("pause", 0))
    loss = task.compute_loss(model, batch)
    run.log(loss, len(batch["x"]))
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()
    scheduler.step()
    run.step()
    if scheduler.last_epoch == run.args.get("length"):
        run.finish()
shards = [(x.to_local() if is_sharded else x).cpu() for x in model.state_dict().values()]
torch.save((is_sharded, shards), f"saved-{run.client}-{rank}")
if ranks > 1:
    dist.destroy_process_group()
