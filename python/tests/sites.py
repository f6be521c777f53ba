"""Runs of sites with several ranks, and their oracle: one process of plain PyTorch."""

import json
import os
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
import ranks_task as task
import torch

import weir
from weir.running import binary

SCRIPTS = Path(__file__).parent / "trainers"
STEPS = 3  # of a round; an epoch has five
DEADLINE = 900
PYTHON = shlex.quote(sys.executable)
TORCHRUN = f"{PYTHON} -m torch.distributed.run"
LOCAL_TORCHRUN = f"{TORCHRUN} --standalone --local-addr 127.0.0.1 --nproc-per-node 2"
LOOPBACK = {"GLOO_SOCKET_IFNAME": "lo0" if sys.platform == "darwin" else "lo"}


def weir_binary():
    try:
        return binary()
    except FileNotFoundError as error:
        pytest.skip(str(error))


def script(kind):
    return shlex.quote(
        str(SCRIPTS / f"ranks_{'loop' if kind in ('ddp', 'fsdp', 'zero') else kind}.py")
    )


def write_config(folder, commands, versions=4, retries=3, **args):
    """Writes a config of synchronous rounds, in which each site has its own shell command."""
    cases = "".join(f"*/{i}.kept) exec {command};; " for i, command in enumerate(commands))
    config = {
        "problem": {
            "kind": "program",
            "command": ["sh", "-c", f"case $WEIR_KEEP in {cases}esac"],
            "isolate": True,
            "retries": retries,
            "args": args,
        },
        "clients": dict.fromkeys(("count", "concurrency"), len(commands)),
        # These rounds wait for every site. Those of fedavg go on without a worker that is away.
        "aggregate": {"kind": "fedbuff", "size": len(commands)},
        "local": {"steps": STEPS},
        "evaluate": {"every": 1},
        "stop": {"versions": versions},
    }
    folder.mkdir(exist_ok=True)
    (folder / "sites.yaml").write_text(json.dumps(config))


def run_weir(folder, *arguments, prefix=()):
    return subprocess.run(
        [*prefix, weir_binary(), *arguments],
        cwd=folder,
        env=os.environ | LOOPBACK,
        capture_output=True,
        text=True,
        timeout=DEADLINE,
    )


def batch_indices(step):
    epoch, position = divmod(step, task.SAMPLES // task.BATCH)
    order = torch.randperm(task.SAMPLES, generator=torch.Generator().manual_seed(epoch))
    return order[position * task.BATCH :][: task.BATCH].tolist()


def train_alone(clients, versions):
    """Returns the model, and the training loss of each client's last round."""
    models = [task.make_model() for _ in range(clients)]
    optimizers = [task.make_optimizer(model.parameters()) for model in models]
    for version in range(versions):
        losses = [0.0] * clients
        for client, (optimizer, scheduler) in enumerate(optimizers):
            data = task.make_data(client)
            for step in range(version * STEPS, (version + 1) * STEPS):
                batch = torch.utils.data.default_collate([data[i] for i in batch_indices(step)])
                loss = task.compute_loss(models[client], batch)
                losses[client] += loss.item() / STEPS
                optimizer.zero_grad()
                loss.backward()
                optimizer.step()
                scheduler.step()
        states = [model.state_dict() for model in models]
        mean = {name: sum(state[name] for state in states) / clients for name in states[0]}
        for model in models:
            model.load_state_dict(mean)
    return models[0], losses


def check_run(folder, ranks, versions=4, record="run"):
    """Compares a run with the oracle, and returns its digest. `ranks` has each site's number."""
    run = weir.read(folder / record)
    model, losses = train_alone(len(ranks), versions)
    found = {name.removeprefix("layers."): x for name, x in run.state_dict().items()}
    distance = max(float((found[name] - x).abs().max()) for name, x in model.state_dict().items())
    print(f"distance from one process: {distance:.2g}")
    assert distance <= 1e-6
    assert run.versions()["loss"][-1] == pytest.approx(task.evaluate(model)["loss"].item(), 1e-5)
    updates = run.updates()
    for client, count in enumerate(ranks):
        own = updates["client"] == client
        assert set(updates["samples"][own]) == {STEPS * task.BATCH}
        assert updates["loss"][own][versions - 1] == pytest.approx(losses[client], 1e-5)
        for saved in folder.glob(f"saved-{client}-*"):
            is_sharded, shards = torch.load(saved)
            for shard, whole in zip(shards, found.values(), strict=True):
                first = int(saved.name[-1]) * -(-len(whole) // count)
                assert torch.equal(shard, whole[first:][: len(shard)] if is_sharded else whole)
        # A step that a crash has interrupted is taken again. Its last attempt counts.
        logs = [(folder / f"batches-{client}-{rank}").read_text() for rank in range(count)]
        lines = [[list(map(int, line.split())) for line in log.splitlines()] for log in logs]
        attempts = [{step: indices for step, *indices in log} for log in lines]
        for step in range(versions * STEPS):
            used = [index for attempt in attempts for index in attempt[step]]
            assert sorted(used) == sorted(batch_indices(step)), f"client {client}, step {step}"
    return run.summary["model_digest"]
