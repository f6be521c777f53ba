"""The ranks of a run, and the store in which they meet."""

from __future__ import annotations

import functools
import itertools
import json
import os
import socket
from datetime import timedelta
from pathlib import Path
from typing import Any

import torch.distributed as dist

from weir._protocol.launch import refuse

_CONNECT_TIMEOUT = timedelta(minutes=30)  # as torch's own, since a script may first prepare data


class RankJob:
    """What the launcher has told this rank. The script may change torchrun's variables."""

    def __init__(self) -> None:
        job = json.loads(os.environ["WEIR_JOB"])
        self.mode: str = job["mode"]
        self.counts: list[int] = job["ranks"]
        """The number of ranks on each machine."""
        self.is_simulated: bool = job["simulated"]
        self.bits_per_second: float = job["bits_per_second"]
        self.rank, self.machine = int(os.environ["WEIR_RANK"]), int(os.environ["WEIR_MACHINE"])
        self.folder = Path(os.environ["WEIR_RANKS_FOLDER"])
        """Private to the ranks of this machine."""
        ends = itertools.accumulate(self.counts, initial=0)
        self.machines = [list(range(*bounds)) for bounds in itertools.pairwise(ends)]
        """The ranks of each machine."""
        self.size = sum(self.counts)
        self.host, self.port = os.environ["MASTER_ADDR"], int(os.environ["MASTER_PORT"])
        self._server: Any = None

    @property
    def is_leader(self) -> bool:
        """Whether this is the first rank of its machine, which talks to weir."""
        return self.rank == self.machines[self.machine][0]

    def serve_store(self) -> None:
        """Starts the store, on rank 0. torch's own would listen on all addresses."""
        if self._server is not None:
            return
        address = os.environ["WEIR_ADDRESS"]
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        try:
            listener = socket.create_server((address, self.port), family=family)
        except OSError as error:
            refuse(
                f"the ranks cannot meet at port {self.port} ({os.strerror(error.errno or 0)}): "
                "choose other ports with --port N"
            )
        self._server = dist.TCPStore(
            address,
            self.port,
            is_master=True,
            wait_for_workers=False,
            master_listen_fd=listener.detach(),
        )

    @functools.cached_property
    def store(self) -> Any:
        """A connection that is weir's own, since the script may block its connection."""
        if self.rank == 0:
            self.serve_store()
        return dist.PrefixStore(
            "weir", dist.TCPStore(self.host, self.port, timeout=_CONNECT_TIMEOUT)
        )
