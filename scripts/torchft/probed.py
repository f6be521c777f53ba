"""Runs examples/gpt-shakespeare/sites.py unchanged, with the probe. compare.py starts it."""

import os
import runpy
from typing import Any

import setting
import torch
from probe import Probe

import weir
from weir._protocol.wire import Wire
from weir._torch.distributed import DistributedModule

run = weir.join()
probe = Probe(run.client, int(os.environ["RANK"]))
send, load, attach = Wire.send, DistributedModule.load, run.attach


def send_and_record(wire: Wire, state: bytes = b"", **message: Any) -> None:
    if message["op"] == "done" and run._rounds is not None:
        probe.record_update(round=run._rounds.number)
    send(wire, state, **message)


def load_and_record(module: DistributedModule, slot: list[torch.Tensor]) -> None:
    load(module, slot)
    probe.record_model(module.local_tensors())


def attach_without_evaluation(*arguments: Any, evaluate: object, **options: Any) -> None:
    attach(*arguments, **options)  # compare.py evaluates the models of both systems


Wire.send = send_and_record  # type: ignore[method-assign, assignment]
DistributedModule.load = load_and_record  # type: ignore[method-assign, assignment]
run.attach = attach_without_evaluation  # type: ignore[method-assign, assignment]
weir.join = lambda: run
runpy.run_path(str(setting.EXAMPLE / "sites.py"))
