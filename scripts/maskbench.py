"""Times the masking of ten million values by weir, and by the functions of Flower's SecAgg+.

Run it in the repository's root, on a quiet machine, with Go and flwr installed.
"""

import os
import re
import statistics
import subprocess
import time

import numpy as np
from flwr.common.secure_aggregation import ndarrays_arithmetic as arithmetic
from flwr.common.secure_aggregation.quantization import quantize
from flwr.common.secure_aggregation.secaggplus_utils import pseudo_rand_gen

REPEATS = 5


def time_flower(update: np.ndarray, members: int) -> float:
    """Returns the milliseconds of a client's masking, at Flower's default ranges."""
    began = time.perf_counter()
    words = quantize(arithmetic.parameters_multiply([update], 0.7), 8.0, 1 << 22)
    for _ in range(members):  # its own mask, and one for each peer
        mask = pseudo_rand_gen(os.urandom(32), 1 << 32, [update.shape])
        words = arithmetic.parameters_addition(words, mask)
    arithmetic.parameters_mod(words, 1 << 32)
    return 1000 * (time.perf_counter() - began)


def time_weir() -> dict[str, float]:
    """Returns the median milliseconds of each case of BenchmarkMask."""
    flags = ["-run=^$", "-bench=^BenchmarkMask$", "-benchtime=3x", f"-count={REPEATS}", "-cpu=1"]
    output = subprocess.check_output(["go", "test", "./compress", *flags], text=True)
    times: dict[str, list[float]] = {}
    for case, nanoseconds in re.findall(r"BenchmarkMask/(\S+)\s+\d+\s+(\d+) ns/op", output):
        times.setdefault(case, []).append(int(nanoseconds) / 1e6)
    return {case: statistics.median(each) for case, each in times.items()}


def print_comparison() -> None:
    """Prints a line for each size of group."""
    weir = time_weir()
    update = (1e-3 * np.random.default_rng(0).standard_normal(10_000_000)).astype(np.float32)
    for members in 3, 10:
        own = weir[f"members={members}"]
        flower = statistics.median(time_flower(update, members) for _ in range(REPEATS))
        print(
            f"{members} members: weir {own:.0f} ms, Flower {flower:.0f} ms, {flower / own:.1f}x; "
            f"{flower / (own + weir['base']):.1f}x with the base's hash, {weir['base']:.0f} ms"
        )


if __name__ == "__main__":
    print_comparison()
