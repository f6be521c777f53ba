"""The trainer of the write-back cases of `weir bench trainer`. A round times one write-back."""

import time

import numpy as np
import torch

import weir
from weir._torch.binding import Module

MAX_TENSOR_SIZE = 1 << 22


class WriteBack(weir.Trainer):
    def setup(self, run):
        torch.set_num_threads(1)
        self.source = torch.randn(run.args["n"])
        parts = self.source.to(getattr(torch, run.args["dtype"]), copy=True).split(MAX_TENSOR_SIZE)
        self.module = Module(torch.nn.ParameterList(parts), "mean", "float32")
        self.vector = np.ones(self.module.layout.dim, np.float32)
        self.slot = self.module.slot(self.vector)

    def start(self):
        return {"x": np.zeros(1)}

    def work(self, client, model, round):
        began = time.process_time()
        torch.from_numpy(self.vector)[: len(self.source)].copy_(self.source)
        copied = time.process_time()
        self.module.store(self.slot)
        return model, weir.Report(0, 1, copy=copied - began, store=time.process_time() - copied)


weir.serve(WriteBack)
