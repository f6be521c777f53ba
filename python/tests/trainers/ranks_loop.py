"""A script with its own loop, for any number of ranks. `problem.args.kind` is ddp or fsdp."""

import os
import time

import ranks_task as task
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

import weir

run = weir.join()
if "SLURM_PROCID" in os.environ and "RANK" not in os.environ:
    os.environ |= {"RANK": os.environ["SLURM_PROCID"], "WORLD_SIZE": os.environ["SLURM_NTASKS"]}
rank, ranks = int(os.environ.get("RANK", 0)), int(os.environ.get("WORLD_SIZE", 1))
is_sharded = ranks > 1 and run.args["kind"] == "fsdp"
model = task.make_model()
if ranks > 1:
    dist.init_process_group("gloo")
    if is_sharded:
        from torch.distributed.fsdp import fully_shard

        fully_shard(model[0])
        fully_shard(model)
    elif run.args["kind"] == "ddp":
        model = DistributedDataParallel(model)
optimizer, scheduler = task.make_optimizer(model.parameters())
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
if ranks > 1:
    dist.destroy_process_group()
