"""Machines of clients, from the device traces of FedScale (Lai et al. 2022).

python -m weir.devices client_device_capacity client_behave_trace --clients 100 > machines.yaml
weir sim config.yaml --set clients.file=machines.yaml
"""

from __future__ import annotations

import argparse
import pickle
import random
import sys
from collections.abc import Iterator, Mapping
from typing import IO, Any

# A device's `computation` is the time of one sample's forward pass, in ms. Training takes about
# three times as long, which is the factor that FedScale uses.
TRAINING = 3

# Samples in the reference round of a machine profile. Other rounds scale in proportion.
SAMPLES = 100


class _TraceUnpickler(pickle.Unpickler):
    """An unpickler restricted to numbers, because arbitrary pickles can run code."""

    def find_class(self, module: str, name: str) -> Any:
        if (module.split(".")[0], name) in {("numpy", "dtype"), ("numpy", "scalar")}:
            return super().find_class(module, name)
        raise pickle.UnpicklingError(f"{module}.{name} does not belong into a device trace")


def load(file: IO[bytes]) -> dict[Any, Mapping[str, Any]]:
    """Reads a trace: a pickled dictionary with an entry for each device.

    Args:
        file: The trace, opened in binary mode.

    """
    trace = _TraceUnpickler(file).load()
    if not isinstance(trace, dict) or not trace:
        raise ValueError("not a device trace: want a dictionary with an entry for each device")
    return trace


def outages(behaviour: Mapping[str, Any], seconds: float) -> Iterator[tuple[float, float]]:
    """Yields the intervals in which a device is not available, up to the given time.

    The trace repeats after `finish_time`. Within it, the device is available from `active[i]` to
    `inactive[i]`.

    Args:
        behaviour: One device's entry in the availability trace.
        seconds: Length of the run.

    """
    away = start = 0.0
    while start < seconds:
        for begin, end in zip(behaviour["active"], behaviour["inactive"], strict=True):
            if start + begin > away:
                yield away, start + begin
            away = start + end
        start += behaviour["finish_time"]
    if away < seconds:
        yield away, seconds


def machines(
    capacity: Mapping[Any, Mapping[str, Any]],
    behaviour: Mapping[Any, Mapping[str, Any]] | None = None,
    clients: int = 100,
    seconds: float = 86400,
    seed: int = 1,
) -> str:
    """Returns the content of `clients.file` for randomly chosen devices.

    Args:
        capacity: The trace of compute and link speeds, by device.
        behaviour: The availability trace, by device; None for no outages.
        clients: Number of devices to sample.
        seconds: Length of the run, for which outages are generated.
        seed: The random seed.

    """
    devices = sorted(capacity)
    if clients > len(devices):
        raise ValueError(f"{clients} clients: the trace has {len(devices)} devices")
    lines = [f"seed: {seed}", "machines:"]
    chosen = random.Random(seed).sample(devices, clients)
    availability_keys = sorted(behaviour) if behaviour else []
    for number, device in enumerate(chosen):
        work = TRAINING * SAMPLES * float(capacity[device]["computation"]) / 1000
        rate = f"{float(capacity[device]['communication']):.4g}kbit"
        line = f"samples: {SAMPLES}, up: {rate}, down: {rate}, rounds: [[0, {work:.4g}, 0, 0]]"
        if behaviour:
            offline = [
                [round(a, 3), round(b, 3)]
                for a, b in outages(
                    behaviour[availability_keys[number % len(availability_keys)]], seconds
                )
            ]
            line += f", outages: {offline}"
        lines.append(f"- {{{line}}}")
    return "\n".join(lines) + "\n"


def main() -> None:
    """Prints machines for the traces named on the command line."""
    parser = argparse.ArgumentParser(
        prog="python -m weir.devices",
        description="Generate client machine profiles from FedScale device traces.",
    )
    parser.add_argument(
        "capacity",
        type=argparse.FileType("rb"),
        help="client_device_capacity: speeds of devices and links",
    )
    parser.add_argument(
        "behaviour",
        type=argparse.FileType("rb"),
        nargs="?",
        help="client_behave_trace: when devices are available",
    )
    parser.add_argument(
        "--clients", type=int, default=100, help="number of machines (default: %(default)s)"
    )
    parser.add_argument(
        "--seconds",
        type=float,
        default=86400,
        help="length of the run, for outages (default: a day)",
    )
    parser.add_argument(
        "--seed", type=int, default=1, help="seed for sampling devices (default: %(default)s)"
    )
    given = parser.parse_args()
    try:
        behaviour = load(given.behaviour) if given.behaviour else None
        sys.stdout.write(
            machines(load(given.capacity), behaviour, given.clients, given.seconds, given.seed)
        )
    except (ValueError, KeyError, pickle.UnpicklingError) as error:
        sys.exit(f"weir.devices: {error}")


if __name__ == "__main__":
    main()
