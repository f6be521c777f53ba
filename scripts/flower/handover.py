"""Compares the processor time of weir's hand-over with that of Flower's serialisation.

    python scripts/flower/handover.py

It wants torch, the package weir and the program weir, and installs the current Flower into a
temporary folder (200 MB). A model of 25 million float32 in 150 tensors goes to a client and back:

  Flower  bytes to objects to state_dict, and state_dict to objects with their ids to bytes, as its
          client does before gRPC sends them
  weir    shared memory to the module and back, and both copies of the program weir
"""

import json
import subprocess
import sys
import tempfile
import time

import numpy as np
import torch

import weir
from weir._protocol.trainer_runner import Worker
from weir.running import binary

TENSORS, SIDE, REPEATS = 150, 408, 15


class Idle(weir.Trainer):
    """A trainer that does nothing."""

    def setup(self, run):
        """Makes the model."""
        self.model = torch.nn.ParameterList(torch.randn(SIDE, SIDE) for _ in range(TENSORS))

    def work(self, client, round):
        """Leaves the model as it is."""
        return weir.Report(loss=1, samples=1)


def cpu(*actions):
    """Returns the median processor time of each action in milliseconds. They take turns."""
    times = [[] for _ in actions]
    for _ in range(REPEATS):
        for action, took in zip(actions, times, strict=True):
            began = time.process_time()
            action()
            took.append(1e3 * (time.process_time() - began))
    return [sorted(took)[REPEATS // 2] for took in times]


def flower(model):
    """Returns what Flower's client does with a model before it sends it, and after it gets it."""
    from flwr.app import ArrayRecord
    from flwr.supercore.inflatable import inflatable_object as inflatable
    from flwr.supercore.inflatable.inflatable_utils import inflate_object_from_contents
    from flwr.supercore.object_store.in_memory_object_store import InMemoryObjectStore

    def store(tree, contents):  # which checks every object, as the client's does
        objects = InMemoryObjectStore()
        objects.preregister(1, tree)
        for name, content in contents:
            objects.put(name, content)
        return objects

    def send():
        with inflatable.no_object_id_recompute():
            record = ArrayRecord(model.state_dict())
            objects = inflatable.get_all_nested_objects(record)
            tree = inflatable.get_object_tree(record)
            return tree, store(tree, ((name, o.deflate()) for name, o in objects.items()))

    tree, sent = send()
    contents = {t.object_id: sent.get(t.object_id) for t in inflatable.iterate_object_tree(tree)}

    def receive():
        objects = store(tree, contents.items())
        pulled = {name: objects.get(name) for name in contents}
        return inflate_object_from_contents(tree.object_id, pulled).to_torch_state_dict()

    received = receive()
    assert all(torch.equal(received[k], v) for k, v in model.state_dict().items())
    return send, receive


def main():
    """Measures both and prints a table."""
    torch.set_num_threads(1)
    trainer = Idle()
    worker = Worker(trainer, weir.Run(clients=1, seed=1, args={}, local={}))
    vector = np.ones(worker.model.layout.dim, np.float32)
    slot = worker.model.slot(vector)
    round = weir.Round(client=0, number=1, version=0, seed=1, epochs=1, local={})
    with tempfile.TemporaryDirectory() as folder:
        pip = [sys.executable, "-m", "pip", "install", "--quiet", "--target", folder, "flwr"]
        subprocess.run(pip, check=True)
        sys.path.append(folder)  # last: torch and numpy stay as they are
        sending, receiving, client = cpu(
            *flower(trainer.model), lambda: worker.work(slot, round, bytearray())
        )
    # One thread does all of it, so the least time is near the processor time.
    command = [binary(), "bench", "trainer", "--json", "--no-torch", f"--n={len(vector)}"]
    program = json.loads(subprocess.check_output(command))[0]["best_ns"] / 1e6
    other, ours = sending + receiving, client + program
    print(f"Flower: {other:.0f} ms ({receiving:.0f} to the client, {sending:.0f} from it)")
    print(f"weir:   {ours:.0f} ms ({client:.0f} in the trainer, {program:.0f} in weir itself)")
    print(f"ratio:  {other / ours:.1f}; of the clients alone {other / client:.1f}")


if __name__ == "__main__":
    main()
