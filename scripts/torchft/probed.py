"""Runs examples/gpt-shakespeare/sites.py unchanged, with the probe. compare.py starts it."""

import os
import runpy

import setting
from probe import Probe

import weir
from weir.distributed import DistributedModule
from weir.wire import Wire

run = weir.join()
probe = Probe(run.client, int(os.environ["RANK"]))
send, load, attach = Wire.send, DistributedModule.load, run.attach


def send_and_record(wire, state=b"", **message):
    if message["op"] == "done":
        probe.record_update(round=run._round)
    send(wire, state, **message)


def load_and_record(module, slot):
    load(module, slot)
    probe.record_model(module.local_tensors())


def attach_without_evaluation(*arguments, evaluate, **options):
    attach(*arguments, **options)  # compare.py evaluates the models of both systems


Wire.send, DistributedModule.load = send_and_record, load_and_record
weir.join, run.attach = lambda: run, attach_without_evaluation
runpy.run_path(str(setting.EXAMPLE / "sites.py"))
