"""weir bench trainer, with this Python."""

import json
import subprocess
import sys

import pytest
from tiers import full

from weir.running import binary


@full
def test_rounds_of_torch_trainers():
    pytest.importorskip("torch")
    try:
        command = [binary(), "bench", "trainer", "--json", "--n=1000", "--reps=1"]
    except FileNotFoundError as error:
        pytest.skip(str(error))
    out = subprocess.run(
        [*command, f"--python={sys.executable}"], check=True, stdout=subprocess.PIPE
    ).stdout
    results = {(r["n"], r["name"]): r for r in json.loads(out)}
    assert results[1000, "hand-over"]["of_memcpy"] > 0
    for dtype in "float32", "bfloat16":
        assert results[1000, f"torch write-back, {dtype}"]["of_memcpy"] > 0
    for size in 7850, 159018:
        assert results[size, "torch, one process"]["of_bare"] > 0
        assert results[size, "torch, one process, simulated"]["cpu_of_bare"] > 0
        assert results[size, "torch, two processes"]["of_one"] > 0
